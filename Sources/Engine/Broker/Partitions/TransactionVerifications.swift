import Base
import Model

/// Why a batch of a transaction may begin the transaction here.
enum TransactionProof: Hashable, Sendable {
  /// The request names no transaction: the batch is let in only where the transaction is open already.
  case none
  /// There was nothing to ask when the request came: the transaction was open here, or another led.
  /// - adds: the batch is of transaction version 2.
  case unasked(adds: Bool)
  /// Nobody asks (`transaction.partition.verification.enable`).
  case waived
  /// The coordinator knows that the partition is part of the transaction.
  case verified(TransactionVerification)
}

/// A question to the coordinator whether a partition is part of a producer's transaction, or the answer to it (KIP-890).
struct TransactionVerification: Hashable, Sendable {
  /// The leader that asked.
  var leaderEpoch: LeaderEpoch
  var number: UInt64
  /// Of the producer's last marker in the partition. An earlier coordinator could still take that transaction for open.
  var coordinatorEpoch: Int32 = -1
  /// The coordinator is asked to add the partition.
  var adds: Bool = false
}

/// The producers for which a partition's leader has asked their coordinator. What ends a transaction ends the question, too: an answer that
/// comes after the marker would let a late batch open a transaction that nobody ends.
struct TransactionVerifications: Sendable {
  private struct Question: Sendable {
    var number: UInt64
    /// When it was last asked.
    var time: Instant
  }
  /// Longer than any answer is waited for.
  private static var lifetime: Duration { .seconds(60) }

  private var questions: [ProducerID: Question] = [:]
  private var next: UInt64 = 0
  /// With so many of them those are looked for to which nothing came of the answer: a producer may call itself what it likes.
  private var countToSweepAt = 1_000

  /// The question that stands for the producer, or a new one.
  mutating func begin(_ producer: ProducerID, now: Instant) -> UInt64 {
    if let number = self.questions[producer]?.number {
      self.questions[producer]!.time = now
      return number
    }
    if self.questions.count >= self.countToSweepAt {
      self.questions = self.questions.filter { now - $0.value.time < Self.lifetime }
      self.countToSweepAt = max(1_000, self.questions.count * 2)
    }
    self.next += 1
    self.questions[producer] = Question(number: self.next, time: now)
    return self.next
  }

  func stands(_ number: UInt64, for producer: ProducerID) -> Bool { self.questions[producer]?.number == number }

  mutating func end(_ producer: ProducerID) { if !self.questions.isEmpty { self.questions[producer] = nil } }
}
