import Base
import Environment
import Metadata
import Model
import NIOCore
import Transactions
import Wire

typealias TransactionReply = @Sendable (TransactionAnswer) -> Void
/// The coordinator of the transactions of one partition of `__transaction_state`.
typealias TransactionCoordinator = Coordinator<TransactionMachine<TransactionReply>>

extension TransactionMachine: CoordinatorMachine {
  mutating func replay(key: ByteBuffer, value: ByteBuffer?, writtenAt time: Timestamp, producer: ProducerID?) throws {
    if let id = try StoredTransaction.id(ofKey: key) { self.replay(id, try value.map { try StoredTransaction(value: $0) }) }
  }
  // Nobody writes here in a transaction.
  mutating func transactionEnded(_ producer: ProducerID, isCommitted: Bool) {}
  // Transactions have their time, whether or not anybody could be asked.
  mutating func writableAgain(now: Instant) {}
}

extension Coordinator where Machine == TransactionMachine<TransactionReply> {
  func handle(_ request: TransactionRequest, _ reply: @escaping TransactionReply) {
    let error = self.step(mayWrite: request.mayWrite) { machine, now, time, effects in
      machine.handle(request, reply, now: now, time: time, into: &effects)
    }
    if let error { reply(request.refusal(error)) }
  }

  func markAgain(_ outcome: TransactionOutcome) {
    self.postpone { machine, now, time, effects in machine.markAgain(outcome, now: now, time: time, into: &effects) }
  }

  /// The partitions know how the transaction ended.
  func marked(_ outcome: TransactionOutcome, _ partitions: [TopicPartition]) {
    self.postpone { machine, now, time, effects in machine.marked(outcome, partitions, now: now, time: time, into: &effects) }
  }
}
