import Base
import Model
import Shares

func offsets(_ range: Range<Int64>) -> Range<Offset> { Offset(range.lowerBound)..<Offset(range.upperBound) }

/// A share partition and its coordinator, over a log of batches of ten records. Calls wait until `settle`.
final class QueueStory {
  static let key = SharePartitionKey(group: "g", TopicIDPartition(KafkaUUID(high: 1, low: 2), PartitionID(0)))

  var now = Instant.origin
  var settings = DeliverySettings()
  var log = (0..<30).map { LogBatch(offsets($0 * 10..<$0 * 10 + 10)) }
  var leader: SharePartitionMachine
  var coordinator = ShareStateMachine<Int>(pruneInterval: .seconds(300))
  var records: [ShareStateRecord] = []
  var calls: [SharePartitionMachine.Effect] = []
  var letters: [DeadLetters] = []
  var responses: [UInt64: ErrorCode] = [:]
  private var token: UInt64 = 0

  init(_ configure: (inout DeliverySettings) -> Void = { _ in }) {
    configure(&self.settings)
    self.leader = SharePartitionMachine(leaderEpoch: LeaderEpoch(0), settings: self.settings)
    _ = self.ask(.initialize(stateEpoch: 1, startOffset: .unknown))
    self.failOver()
  }

  var start: Int64? { try? self.ask(.summary).get().startOffset.rawValue }

  func ask(_ request: ShareStateRequest) -> ShareStateResult {
    var (effects, result): ([ShareStateMachine<Int>.Effect], ShareStateResult?) = ([], nil)
    let count = self.records.count
    self.coordinator.timerFired(now: self.now, time: Timestamp(0), into: &effects)
    self.coordinator.handle(request, Self.key, 0, now: self.now, time: Timestamp(0), into: &effects)
    for effect in effects {
      switch effect {
      case .write(let record): self.records.append(record)
      case .respond(_, let response): result = response
      case .prune: self.records.removeFirst(count)
      }
    }
    return result!
  }

  /// Replaces both the leader and the coordinator.
  func failOver() {
    self.coordinator = ShareStateMachine(pruneInterval: .seconds(300))
    for record in self.records { self.coordinator.replay(record) }
    self.leader = SharePartitionMachine(leaderEpoch: LeaderEpoch(self.leader.leaderEpoch.rawValue + 1), settings: self.settings)
    self.calls = []
    self.send(.sessionJoined)
    self.settle()
  }

  func send(_ input: SharePartitionMachine.Input) {
    var effects: [SharePartitionMachine.Effect] = []
    self.leader.handle(input, now: self.now, into: &effects)
    for effect in effects {
      switch effect {
      case .respond(let token, let error): self.responses[token] = error?.code ?? ErrorCode.none
      case .writeDeadLetters(let letters): self.letters = letters
      default: self.calls.append(effect)
      }
    }
  }

  func settle() {
    while let call = self.calls.popLast() {
      if case .callCoordinator(let request) = call {
        self.send(.coordinatorResponded(self.ask(request)))
      } else {
        self.send(.startOffsetFound(.success(.zero)))
      }
    }
  }

  func pass(seconds: Int) {
    self.now = self.now + .seconds(seconds)
    self.send(.timerFired)
    self.settle()
  }

  /// As `first-last×count`.
  @discardableResult
  func fetch(_ member: String, _ count: Int64 = 10, strict: Bool = false, batchSize: Int64 = .max) -> String {
    guard let offset = self.leader.fetchOffset else { return "" }
    let request = AcquireRequest(member: member, maxRecords: count, isStrict: strict, batchSize: batchSize)
    let acquired = self.leader.acquire(
      request, from: offset, self.log.filter { $0.range.upperBound > offset }, now: self.now, into: &self.calls)
    return acquired.map { "\($0.range.lowerBound)-\($0.range.upperBound.rawValue - 1)×\($0.deliveryCount)" }.joined(separator: " ")
  }

  func begin(_ member: String, _ list: [(Range<Int64>, Acknowledgement.Kind)]) -> UInt64 {
    self.token += 1
    self.send(.acknowledge(list.map { Acknowledgement(offsets($0), $1) }, member: member, self.token))
    return self.token
  }

  @discardableResult
  func acknowledge(_ member: String, _ list: (Range<Int64>, Acknowledgement.Kind)...) -> ErrorCode {
    let token = self.begin(member, list)
    self.settle()
    return self.responses[token] ?? .requestTimedOut
  }
}
