import Model

/// Orders the active controller's requests and divides their work into short turns, between which the driver serves Raft and heartbeats.
///
/// One request is in progress at a time, so no other records come between its slices. Only a fencing interrupts it. That leaves the same
/// prefix in the log as a controller failover would, and the request is decided again afterwards.
public struct DecisionQueue: Sendable {
  /// What the driver has to do.
  public enum Step: Sendable {
    /// Append and replay the records before asking for the next step. If that fails, call `abandon`.
    case write(Slice)
    case reject(QueuedRequest, ApiError)
    /// Run it on another thread, and pass the outcome to `finish`.
    case offload(OffloadedRequest)
  }

  /// The records of one step.
  public struct Slice: Sendable {
    public var request: QueuedRequest
    public var part: Decision<Void>
    public var isFirst: Bool
    /// In the first slice: the records that will have to be one batch at the end.
    public var tail: ArraySlice<MetadataChange> = []
    /// Only the last slice has one.
    public var completion: QueuedRequest.Completion?
    public var replayed: OffloadedRequest.Replayed?
  }

  private struct Current: Sendable {
    var request: QueuedRequest
    /// Nil while another thread decides.
    var decision: Decision<QueuedRequest.Completion>?
    var hasBegun: Bool = false
    var awaitsCommit: Bool = false

    var brokers: [NodeID] { (self.request.schedule.broker.map { [$0] } ?? []) + (self.decision?.fencedBrokers ?? []) }
  }

  /// For each priority. Fencings need no limit: there is at most one per broker and second.
  static var waitingCountMax: Int { 10_000 }
  static var stepsPerTurnMax: Int { 100 }
  /// Slices wait while this many records are uncommitted. That bounds the work of publishing one commit.
  static var uncommittedMax: Int { 5_000 }
  /// A fencing is committed after everything before it in the log, so admin requests wait earlier.
  static var adminUncommittedMax: Int { 2_000 }

  /// By priority.
  private var waiting: [[QueuedRequest]] = RequestSchedule.Priority.allCases.map { _ in [] }
  private var current: Current?
  private var offloadCount: UInt64 = 0
  /// The work of this turn, in partitions.
  private var spent: Int = 0
  private var isTurnOver: Bool = false
  /// For each broker of an unfinished request, the end of the records that it wrote.
  private var abandoned: [NodeID: Offset] = [:]

  public init() {}

  public var hasRequests: Bool { self.current != nil || self.nextPriority != nil }
  /// Whether a new request would be decided at once, if the log has room.
  public var isIdle: Bool { !self.hasRequests && !self.isTurnOver }

  /// Whether the driver should let other work run and then call `beginTurn`.
  public func wantsTurn(uncommitted: Int) -> Bool { self.isTurnOver || self.canProceed(uncommitted) }

  public mutating func beginTurn() { (self.spent, self.isTurnOver) = (0, false) }

  /// Whether the broker's heartbeat must queue, however routine it is. A response would overtake its earlier heartbeats, or renew the
  /// lease of a broker whose partitions are being taken away.
  public func holdsHeartbeats(of broker: NodeID, committed: Offset) -> Bool {
    self.current?.brokers.contains(broker) == true || self.abandoned[broker].map { $0 > committed } == true
      || self.waiting[RequestSchedule.Priority.membership.rawValue].contains { $0.schedule.broker == broker }
  }

  /// - Throws: if too many requests of its priority are waiting.
  public mutating func add(_ request: QueuedRequest, on state: ControllerMachine) throws(ApiError) {
    let priority = request.schedule.priority
    if priority != .fencing, self.waiting[priority.rawValue].count >= Self.waitingCountMax {
      throw ApiError(.throttlingQuotaExceeded, "The controller is overloaded: \(Self.waitingCountMax) requests are waiting.")
    }
    if priority == .fencing, let current = self.current {
      let isCovered = current.decision?.fencedBrokers.contains { $0 == request.schedule.broker } == true
      if !isCovered { self.interrupt(current, on: state) }
    }
    self.waiting[priority.rawValue].append(request)
  }

  /// Nil if there is nothing to do in this turn.
  ///
  /// - Parameter uncommitted: the number of records in the log that are not committed.
  public mutating func next(on state: ControllerMachine, nextOffset: Offset, uncommitted: Int) -> Step? {
    let beginsFencing = self.current == nil && self.nextPriority == .fencing
    guard self.canProceed(uncommitted), !self.isTurnOver || beginsFencing else { return nil }
    if let current = self.current.take() { return self.slice(of: current, on: state) }
    guard let priority = self.nextPriority else { return nil }
    let request = self.waiting[priority.rawValue].removeFirst()
    if request.schedule.size > state.settings.sliceSize {
      self.current = Current(request: request)
      self.offloadCount += 1
      return .offload(OffloadedRequest(number: self.offloadCount, request: request, state: state, nextOffset: nextOffset))
    }
    return self.begin(request, request.decide(state, nextOffset), on: state)
  }

  /// Nil if the outcome is outdated. The request is then decided again.
  public mutating func finish(_ outcome: OffloadedRequest.Outcome, on state: ControllerMachine, nextOffset: Offset) -> Step? {
    guard let current = self.current, current.decision == nil, outcome.number == self.offloadCount else { return nil }
    // The quorum writes records of its own when the voters change.
    guard outcome.nextOffset == nextOffset else {
      self.interrupt(current, on: state)
      return nil
    }
    self.current = nil
    let step = self.begin(current.request, outcome.result, on: state)
    guard case .write(var slice) = step else { return step }
    slice.replayed = outcome.replayed
    return .write(slice)
  }

  /// Ends the request in progress without a response.
  public mutating func abandon(on state: ControllerMachine) {
    guard let current = self.current.take(), current.hasBegun else { return }
    for broker in current.brokers { self.abandoned[broker] = state.image.offset + 1 }
  }

  /// The requests whose last slice was not handed out.
  public var unfinished: [QueuedRequest] { (self.current.map { [$0.request] } ?? []) + self.waiting.joined() }

  private var nextPriority: RequestSchedule.Priority? {
    self.waiting.firstIndex { !$0.isEmpty }.flatMap { RequestSchedule.Priority(rawValue: $0) }
  }

  private func canProceed(_ uncommitted: Int) -> Bool {
    if let current = self.current { return current.decision != nil && uncommitted < (current.awaitsCommit ? 1 : Self.uncommittedMax) }
    switch self.nextPriority {
    case nil: return false
    case .fencing, .membership: return true
    case .partitions: return uncommitted < Self.uncommittedMax
    case .admin: return uncommitted < Self.adminUncommittedMax
    }
  }

  private mutating func interrupt(_ current: Current, on state: ControllerMachine) {
    self.abandon(on: state)
    self.waiting[current.request.schedule.priority.rawValue].insert(current.request, at: 0)
    // Decided again, an unfencing would not elect the remaining leaders, and a fencing ends if its broker is heard meanwhile.
    guard current.hasBegun, current.request.schedule.broker != nil else { return }
    let elections = QueuedRequest(ElectOfflineLeaders(), on: state) { _ in }
    self.waiting[elections.schedule.priority.rawValue].insert(elections, at: 0)
  }

  private mutating func begin(
    _ request: QueuedRequest, _ result: Result<Decision<QueuedRequest.Completion>, ApiError>, on state: ControllerMachine
  ) -> Step {
    switch result {
    case .success(let decision): return self.slice(of: Current(request: request, decision: decision), on: state)
    case .failure(let error):
      self.spend(request.schedule.size, on: state)
      return .reject(request, error)
    }
  }

  private mutating func slice(of current: Current, on state: ControllerMachine) -> Step {
    guard var decision = current.decision else { preconditionFailure("the request is not decided yet") }
    let tail = current.hasBegun ? [] : decision.tail
    var slice = Slice(request: current.request, part: decision.takeSlice(on: state), isFirst: !current.hasBegun, tail: tail)
    if decision.isEmpty {
      slice.completion = decision.response
    } else {
      let awaitsCommit: Bool = slice.isFirst && decision.commitsFirstSliceAlone
      self.current = Current(request: current.request, decision: decision, hasBegun: true, awaitsCommit: awaitsCommit)
    }
    // A slice can visit many partitions and change none.
    let isFull = current.hasBegun || !decision.isEmpty
    self.spend(isFull ? state.settings.sliceSize : max(slice.part.records.count, current.request.schedule.size), on: state)
    return .write(slice)
  }

  /// A lone request without records costs nothing, so routine heartbeats end no turn.
  private mutating func spend(_ size: Int, on state: ControllerMachine) {
    if size == 0, self.nextPriority == nil { return }
    self.spent += max(size, state.settings.sliceSize / Self.stepsPerTurnMax, 1)
    if self.spent >= state.settings.sliceSize { self.isTurnOver = true }
  }
}
