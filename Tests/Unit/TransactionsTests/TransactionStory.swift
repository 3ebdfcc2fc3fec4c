import Base
import Model
import Testing
import Transactions

/// A coordinator with a clock that only moves when told to, its producers, and the partitions that it has told.
final class TransactionStory {
  var machine: TransactionMachine<Int>
  private(set) var now = Instant.origin + .seconds(1_000)
  private var time: Timestamp { Timestamp(self.now.nanoseconds / 1_000_000) }
  private var answers: [Int: TransactionAnswer] = [:]
  /// What the log says of each id.
  private(set) var stored: [String: StoredTransaction] = [:]
  /// Decisions of which partitions have not been told.
  private(set) var outcomes: [TransactionOutcome] = []
  private(set) var events: [TransactionEvent] = []
  private var count = 0
  private var nextID: Int64 = 100
  /// Partitions are told at once.
  var marksAtOnce = true

  init(_ settings: TransactionSettings = TransactionSettings()) {
    self.machine = TransactionMachine(settings: settings, seed: 1, now: self.now)
    self.carryOut { machine, now, time, effects in machine.begin(now: now, time: time, into: &effects) }
  }

  private func carryOut(
    _ body: (inout TransactionMachine<Int>, Instant, Timestamp, inout [TransactionEffect<Int>]) -> Void
  ) {
    var effects: [TransactionEffect<Int>] = []
    body(&self.machine, self.now, self.time, &effects)
    var marks: [TransactionOutcome] = []
    for effect in effects {
      switch effect {
      case .write(let id, let stored): self.stored[id] = stored
      case .tell(let event): self.events.append(event)
      case .mark(let outcome): marks.append(outcome)
      case .answer(let token, let answer):
        #expect(self.answers[token] == nil, "\(token) is answered twice")
        self.answers[token] = answer
      }
    }
    self.outcomes += marks
    if self.marksAtOnce { for outcome in marks { self.tell(outcome) } }
  }

  /// The partitions of a decided transaction have their markers.
  func tell(_ outcome: TransactionOutcome, _ partitions: [TopicPartition]? = nil) {
    self.outcomes.removeAll { $0 == outcome && partitions == nil }
    self.carryOut { machine, now, time, effects in
      machine.marked(outcome, partitions ?? outcome.partitions, now: now, time: time, into: &effects)
    }
  }

  /// Sends a request. Returns its number.
  func send(_ request: TransactionRequest) -> Int {
    self.count += 1
    let token = self.count
    self.carryOut { machine, now, time, effects in machine.handle(request, token, now: now, time: time, into: &effects) }
    return token
  }

  /// Nil: it waits.
  func producer(_ token: Int) -> ProducerAnswer? { if case .producer(let answer)? = self.answers[token] { answer } else { nil } }
  func error(_ token: Int) -> ErrorCode? {
    switch self.answers[token] {
    case .producer(let answer): answer.error
    case .partitions(let error, _): error
    default: nil
    }
  }

  func pass(_ duration: Duration) {
    let end = self.now + duration
    while let next = self.machine.nextDeadline, next <= end {
      self.now = max(self.now, next)
      self.carryOut { machine, now, time, effects in machine.timerFired(now: now, time: time, into: &effects) }
    }
    self.now = end
  }

  /// Another coordinator reads what this one has written.
  func failOver(clockLead: Duration? = .zero) {
    self.carryOut { machine, _, _, effects in machine.resign(.notCoordinator, into: &effects) }
    self.outcomes = []
    self.machine = TransactionMachine(settings: TransactionSettings(), seed: UInt64(self.count) << 20, now: self.now)
    self.machine.clockLead = clockLead
    for (id, stored) in self.stored.sorted(by: { $0.key < $1.key }) { self.machine.replay(id, stored) }
    self.carryOut { machine, now, time, effects in machine.begin(now: now, time: time, into: &effects) }
  }

  // MARK: What producers do

  func begin(_ id: String = "t", from expected: ProducerClaim? = nil, timeout: Duration = .seconds(60)) -> Int {
    self.nextID += 1
    return self.send(
      .begin(
        BeginProducer(
          transactionalID: id, timeout: timeout, expected: expected.map { ($0.producerID, $0.epoch) }, freshID: ProducerID(self.nextID))))
  }

  /// A producer that has its identity.
  func producer(_ id: String = "t") throws -> ProducerClaim { try self.claim(self.begin(id), id) }

  func claim(_ token: Int, _ id: String = "t") throws -> ProducerClaim {
    let answer = try #require(self.producer(token))
    #expect(answer.error == .none)
    return ProducerClaim(transactionalID: id, producerID: answer.producerID, epoch: answer.epoch)
  }

  func add(_ claim: ProducerClaim, _ partitions: Int32..., version: Int16 = 0) -> Int {
    self.send(.addPartitions(claim, partitions.map { Self.partition($0) }, version: version))
  }

  func end(_ claim: ProducerClaim, isCommit: Bool = true, bumpsEpoch: Bool = false) -> Int {
    self.nextID += 1
    return self.send(.end(EndTransaction(claim: claim, isCommit: isCommit, bumpsEpoch: bumpsEpoch, freshID: ProducerID(self.nextID))))
  }

  static func partition(_ number: Int32) -> TopicPartition { TopicPartition("p", PartitionID(number)) }
}
