import Base
import Controller
import JSON
import Metadata
import MetadataRecords
import Model

/// The real time that one operation of the controller took.
struct StepTiming {
  private var total: Duration = .zero
  private var longest: Duration = .zero
  var records: Int = 0

  /// - Parameter isStep: false for the work of another thread, which delays no heartbeat.
  mutating func add(since start: ContinuousClock.Instant, isStep: Bool = true) {
    let elapsed = ContinuousClock.now - start
    self.total += elapsed
    if isStep { self.longest = max(self.longest, elapsed) }
  }

  var json: JSONValue {
    .object([
      ("total_ms", .number(self.total / .milliseconds(1))), ("longest_ms", .number(self.longest / .milliseconds(1))),
      ("records", .integer(Int64(self.records))),
    ])
  }
}

/// Runs the controller core turn by turn as `ControllerDriver` does, and times each turn. Records are committed at once.
struct TimedController {
  var machine: ControllerMachine
  var policy: LeaderPolicy
  var now: Instant = .origin
  private var queue: DecisionQueue = DecisionQueue()
  /// The state before a large deletion, which `DeferredRelease` frees on another thread.
  private var retired: ControllerMachine?

  init(_ machine: ControllerMachine, _ policy: LeaderPolicy) { (self.machine, self.policy) = (machine, policy) }

  private var nextOffset: Offset { self.machine.image.offset + 1 }

  /// Decides the request, or stops after `turnsMax` turns.
  mutating func run(_ request: some ControllerRequest, turnsMax: Int = .max, _ timing: inout StepTiming) throws {
    var start = ContinuousClock.now
    try self.queue.add(QueuedRequest(request, on: self.machine) { _ in }, on: self.machine)
    var turns = 0
    while self.queue.hasRequests, turns < turnsMax {
      self.queue.beginTurn()
      while let step = self.queue.next(on: self.machine, nextOffset: self.nextOffset, uncommitted: 0) {
        try self.carryOut(step, &start, &timing)
      }
      timing.add(since: start)
      start = .now
      self.retired = nil
      timing.add(since: start, isStep: false)
      (start, turns) = (.now, turns + 1)
    }
  }

  /// Drops the request in progress and the sessions, as a new controller would not have them.
  mutating func failOver(_ timing: inout StepTiming) throws {
    let start = ContinuousClock.now
    var effects: [BrokerSessions.Effect] = []
    self.queue = DecisionQueue()
    self.machine.forgetSessions()
    self.machine.sessions.handle(.activated(self.machine.image.brokers), now: self.now, into: &effects)
    timing.add(since: start)
    try self.run(ElectOfflineLeaders(), &timing)
  }

  /// Encodes and replays one batch.
  mutating func append(_ records: [MetadataChange], replayed: OffloadedRequest.Replayed? = nil) {
    if records.isEmpty { return }
    // A running controller keeps the committed state, so changes must copy what they touch.
    let committed = self.machine
    defer { withExtendedLifetime(committed) {} }
    if replayed == nil { withExtendedLifetime(records.map { $0.encoded }) {} }
    let delta = if let replayed { self.machine.adopt(replayed) } else { self.machine.replay(decided: records, at: self.nextOffset) }
    self.policy.changed(delta, on: self.machine, now: self.now)
    if delta.removedPartitionCount > self.machine.settings.sliceSize { self.retired = committed }
  }

  private mutating func carryOut(_ step: DecisionQueue.Step, _ start: inout ContinuousClock.Instant, _ timing: inout StepTiming) throws {
    switch step {
    case .write(let slice):
      self.append(slice.part.records, replayed: slice.replayed)
      timing.records += slice.part.records.count
    case .reject(_, let error): throw error
    case .offload(let request):
      timing.add(since: start)
      start = .now
      let outcome = request.run()
      withExtendedLifetime(outcome.replayedRecords.map { $0.encoded }) {}
      timing.add(since: start, isStep: false)
      start = .now
      if let step = self.queue.finish(outcome, on: self.machine, nextOffset: self.nextOffset) { try self.carryOut(step, &start, &timing) }
    }
  }
}
