import Model
import Testing
import Wire

@testable import Broker

/// Responses in another order than their requests, as Kafka sends them.
@Suite struct PeerResponseTests {
  private let partitions: [TopicPartition] = (0..<3).map { TopicPartition("t", PartitionID($0)) }

  @Test func markers() {
    var topic = WriteTxnMarkersResponse.WritableTxnMarkerTopicResult(name: "t")
    topic.partitions = [.init(partitionIndex: 1, errorCode: .none), .init(partitionIndex: 0, errorCode: .notLeaderOrFollower)]
    let response = WriteTxnMarkersResponse(markers: [.init(producerId: 7, topics: [topic])])
    #expect(response.codes(for: self.partitions.map { (ProducerID(7), $0) }) == [.notLeaderOrFollower, .none, .networkException])
    #expect(response.codes(for: [(ProducerID(8), self.partitions[1])]) == [.networkException])
    #expect(ErrorCode.coordinatorLoadInProgress.forMarkerResponse == .notLeaderOrFollower)
    #expect(ErrorCode.invalidProducerEpoch.forMarkerResponse == .invalidProducerEpoch)
  }

  @Test func verifications() {
    func verify(_ codes: ErrorCode...) -> (error: ErrorCode, missing: [TopicPartition]) {
      var topic = AddPartitionsToTxnResponse.AddPartitionsToTxnTopicResult(name: "t")
      topic.resultsByPartition = codes.indices.reversed().map { .init(partitionIndex: Int32($0), partitionErrorCode: codes[$0]) }
      return AddPartitionsToTxnResponse(resultsByTransaction: [.init(topicResults: [topic])]).verification(of: self.partitions)
    }
    #expect(verify(.transactionAbortable, .none, .none).missing == [self.partitions[0]])
    #expect(verify(.operationNotAttempted, .unknownTopicOrPartition, .operationNotAttempted).error == .unknownTopicOrPartition)
    #expect(verify(.none, .none).error == .networkException)
  }

  @Test(arguments: [true, false]) func relayedProduces(_ usesIDs: Bool) {
    var (request, response) = (ProduceRequest(), ProduceResponse())
    for number in [1, 2] as [Int64] {
      let (name, id) = ("t\(number)", KafkaUUID(high: 1, low: UInt64(number)))
      request.topicData.append(.init(name: name, topicId: id, partitionData: [.init(index: 0)]))
      response.responses.insert(
        .init(name: usesIDs ? "" : name, topicId: usesIDs ? id : .zero, partitionResponses: [.init(index: 0, baseOffset: number)]), at: 0)
    }
    #expect(response.results(inOrderOf: request).map(\.baseOffset) == [1, 2])
  }
}
