import Model
import Records
import Synchronization
import VirtualWorld
import Wire

/// An idempotent producer that keeps its ID, its sequences and its unacknowledged batch when the bootstrap name moves.
final class MovingProducer: Sendable {
  private let client: ApplicationClient
  private let id: Mutex<ProducerID?> = Mutex(nil)
  private let sequences: Mutex<[TopicPartition: Int32]> = Mutex([:])

  init(_ client: ApplicationClient) { self.client = client }

  func takeTurn(_ done: @escaping @Sendable () -> Void) {
    if let id = self.id.withLock({ $0 }) { return self.write(as: id, done) }
    self.client.insist(InitProducerIdRequest(transactionalId: nil), for: "id") { response in
      guard let response, response.errorCode == .none else { return false }
      self.id.withLock { $0 = ProducerID(response.producerId) }
      done()
      return true
    }
  }

  private func write(as id: ProducerID, _ done: @escaping @Sendable () -> Void) {
    let application: Application = self.client.application
    let name: TopicPartition = application.partitions[Int(application.world.draw(0...Int64(application.partitions.count - 1)))]
    let (number, era): (Int, Int) = (application.ledger.withLock { $0.nextNumber() }, application.era)
    // A key is overwritten for a while, and then its last value must stay.
    let key: Int? = name == Application.table ? number / 16 - Int(application.world.draw(0...2)) : nil
    let request: ProduceRequest = self.client.produce(
      [(key.map { Array("\($0)".utf8) }, Application.value(number))], to: name,
      as: .init(producerID: id, producerEpoch: ProducerEpoch(0), baseSequence: self.sequences.withLock { $0[name] ?? 0 }))
    self.client.insist(request, version: 12, for: "\(name)") { response in
      guard let result = response?.responses[0].partitionResponses[0] else { return false }
      if result.errorCode != .none {
        if !result.errorCode.isRetriable {
          application.board.violate(.recovery, "\(name) rejected \(self.client.name): \(result.errorCode) \(result.errorMessage ?? "")")
        }
        return false
      }
      self.sequences.withLock { $0[name, default: 0] += 1 }
      application.ledger.withLock { $0.add(.init(number: number, offset: result.baseOffset, key: key), to: name) }
      application.board.count(era == application.era ? .acknowledged : .retriedAcrossSites)
      application.board.record(.note("record \(number) is in \(name) at \(result.baseOffset)"), .client(self.client.name))
      done()
      return true
    }
  }
}
