import Model
import Testing
import Transactions

struct MarkerOrderTests {
  @Test func aReplacedCoordinatorIsRejectedAmongManyProducers() {
    var order = MarkerOrder()
    func admits(_ producer: Int64, _ epoch: Int32) -> Bool { order.admits(coordinatorEpoch: epoch, of: ProducerID(producer)) }
    #expect([admits(0, 4), admits(0, 4), admits(1, 2), admits(0, 3)] == [true, true, true, false])
    for producer in Int64(2)...1_500 { #expect(admits(producer, 1)) }
    #expect([admits(0, 3), admits(0, 5)] == [false, true])
  }

  @Test func aMarkerThatWasOvertakenIsRejected() {
    var order = MarkerOrder()
    func admits(_ sender: UInt64, _ sequence: Int64, epoch: Int32 = 4, topic: UInt64 = 1) -> Bool {
      let attempt = MarkerAttempt(
        sender: KafkaUUID(high: 1, low: sender), sequence: sequence, topicID: KafkaUUID(high: 2, low: topic),
        leaderEpoch: LeaderEpoch(epoch))
      return order.admits(attempt, for: KafkaUUID(high: 2, low: 1), in: LeaderEpoch(4))
    }
    #expect([admits(1, 7), admits(1, 7), admits(2, 1), admits(1, 6), admits(1, 8, epoch: 3)] == [true, true, true, false, false])
    #expect([admits(1, 8, epoch: 5), admits(1, 8, topic: 2), admits(1, 8)] == [false, false, true])
  }
}
