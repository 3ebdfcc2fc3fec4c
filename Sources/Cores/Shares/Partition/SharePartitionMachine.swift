import Base
import Model

/// Consecutive records that go to the dead-letter topic for the same reason.
public struct DeadLetters: Equatable, Sendable {
  public var range: Range<Offset>
  public var deliveryCount: Int16
  /// Otherwise they reached the delivery limit.
  public var isRejected: Bool
}

/// One share partition on its leader, for one leader epoch: keeps the in-flight records and the share coordinator's copy in step.
///
/// - A change counts in memory at once, so deliveries do not wait for the disk. An acknowledgement is confirmed only when it is stored.
/// - One request to the coordinator is under way at a time. It carries all changes since the last, whichever members made them.
/// - A failed write is repeated until it succeeds or is fenced. An error therefore means that the outcome is unknown.
/// - A reset of the group's offsets does not reach the leader. So it reads the stored state again before it serves a new session.
public struct SharePartitionMachine: Sendable {
  /// Names an acknowledgement that waits for its confirmation.
  public typealias Token = UInt64

  public enum Input: Sendable {
    /// A share session has added the partition.
    case sessionJoined
    case sessionClosed(member: String)
    case acknowledge([Acknowledgement], member: String, Token)
    case logStartAdvanced(to: Offset)
    case settingsChanged(DeliverySettings)
    case coordinatorResponded(ShareStateResult)
    case startOffsetFound(Result<Offset, ApiError>)
    /// The ranges that are now in the dead-letter topic. They may be fewer than were asked for.
    case deadLettersWritten(Result<[Range<Offset>], ApiError>)
    case timerFired
    /// The machine is not used afterwards.
    case resigned
  }

  /// The driver responds to each of the first three with exactly one input.
  public enum Effect: Equatable, Sendable {
    case callCoordinator(ShareStateRequest)
    case findStartOffset
    case writeDeadLetters([DeadLetters])
    case respond(Token, ApiError?)
  }

  private enum Call: Sendable {
    case read
    case findStartOffset(ShareState)
    case write(ShareState, [Token])
  }

  /// A failure, and when to try again.
  private struct Setback: Sendable {
    var error: ApiError
    var retryAt: Instant?
  }

  public let leaderEpoch: LeaderEpoch
  private var settings: DeliverySettings
  /// Nil until the stored state has been read.
  private var records: InFlightRecords?
  /// What the coordinator has returned or confirmed.
  private var stored: ShareState = ShareState()
  private var needsRead: Bool = true
  private var call: Call?
  /// Acknowledgements that the next write confirms.
  private var waiting: [Token] = []
  private var isWritingDeadLetters: Bool = false
  private var stateSetback: Setback?
  private var deadLetterSetback: Setback?
  private let mutant: ShareMutant?

  public init(leaderEpoch: LeaderEpoch, settings: DeliverySettings, mutant: ShareMutant? = nil) {
    (self.leaderEpoch, self.settings, self.mutant) = (leaderEpoch, settings, mutant)
  }

  /// Why the state cannot be read or stored. Nothing is delivered meanwhile, since it could not be acknowledged.
  public var stateError: ApiError? { self.stateSetback?.error }
  public var deadLetterError: ApiError? { self.deadLetterSetback?.error }

  /// Where the next fetch should read the log. Nil if it has to wait.
  public var fetchOffset: Offset? { self.isDelivering ? self.records?.fetchOffset : nil }

  /// The first start offset is stored before any delivery: another leader would choose a later one.
  private var isDelivering: Bool {
    if case .read? = self.call { return false }
    return !self.needsRead && self.stateSetback == nil && self.stored.startOffset != .unknown
  }

  public var nextDeadline: Instant? {
    [self.records?.nextLockEnd, self.stateSetback?.retryAt, self.deadLetterSetback?.retryAt].lazy.compactMap { $0 }.min()
  }

  /// Whether dropping the machine loses nothing.
  public var isSettled: Bool { self.records == nil || self.call == nil && !self.isWritingDeadLetters && self.nextDeadline == nil }

  /// The offsets that members can hold.
  public var inFlight: Range<Offset> { self.records.map { $0.startOffset..<$0.endOffset } ?? Offset.zero..<Offset.zero }

  public func head(now: Instant) -> QueueHead? { self.records?.head(now: now) }

  /// The outcomes since the last call.
  public mutating func takeCounts() -> DeliveryCounts {
    defer { self.records?.counts = DeliveryCounts() }
    return self.records?.counts ?? DeliveryCounts()
  }

  /// Locks available records among `batches`, which a read of the log from `offset` returned.
  public mutating func acquire(
    _ request: AcquireRequest, from offset: Offset, _ batches: [LogBatch], now: Instant, into effects: inout [Effect]
  ) -> [StateBatch] {
    guard self.isDelivering else { return [] }
    defer { self.proceed(&effects) }
    return self.records?.acquire(request, from: offset, batches, now: now) ?? []
  }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .sessionJoined: (self.needsRead, self.stateSetback) = (true, self.records == nil ? nil : self.stateSetback)
    case .sessionClosed(let member): self.records?.releaseAll(of: member, now: now)
    case .acknowledge(let acknowledgements, let member, let token): self.acknowledge(acknowledgements, member, token, now, &effects)
    case .logStartAdvanced(let offset): self.records?.skip(.zero..<offset)
    case .settingsChanged(let settings):
      self.settings = settings
      self.records?.settings = settings
    case .coordinatorResponded(let result): self.coordinatorResponded(result, now, &effects)
    case .startOffsetFound(let result):
      guard case .findStartOffset(let state)? = self.call.take() else { break }
      switch result {
      case .success(let start): self.load(state, start: start)
      case .failure(let error): self.unload(error, now, &effects)
      }
    case .deadLettersWritten(.success(let ranges)):
      (self.isWritingDeadLetters, self.deadLetterSetback) = (false, nil)
      for range in ranges {
        self.records?.archive(range)
        self.records?.counts.deadLettered += range.length
      }
    case .deadLettersWritten(.failure(let error)): (self.isWritingDeadLetters, self.deadLetterSetback) = (false, Self.setback(error, now))
    case .timerFired:
      self.records?.expireLocks(now: now)
      if self.stateSetback?.retryAt ?? now <= now { self.stateSetback?.retryAt = nil }
      if self.deadLetterSetback?.retryAt ?? now <= now { self.deadLetterSetback?.retryAt = nil }
    case .resigned:
      if case .write(_, let tokens)? = self.call.take() { self.waiting += tokens }
      return self.unload(ApiError(.notLeaderOrFollower), now, &effects)
    }
    self.proceed(&effects)
  }

  private mutating func acknowledge(_ list: [Acknowledgement], _ member: String, _ token: Token, _ now: Instant, _ effects: inout [Effect])
  {
    do throws(ApiError) {
      if self.records == nil { throw ApiError(.invalidRecordState, "This leader has not delivered these records.") }
      try self.records?.acknowledge(list, by: member, now: now)
    } catch { return effects.append(.respond(token, error)) }
    if list.allSatisfy({ $0.kind == .renew }) || self.mutant.is(.confirmsUnstoredAcknowledgements) {
      return effects.append(.respond(token, nil))
    }
    self.waiting.append(token)
  }

  private mutating func coordinatorResponded(_ result: ShareStateResult, _ now: Instant, _ effects: inout [Effect]) {
    let call: Call? = self.call.take()
    self.stateSetback = nil
    switch (call, result) {
    case (.write(let update, let tokens), .success):
      self.stored.merge(update)
      effects += tokens.map { .respond($0, nil) }
    case (_, .success(let state)):
      if self.records != nil, state.continues(self.stored) { return }
      self.failWaiting(ApiError(.invalidRecordState, "The group's offsets were reset."), &effects)
      self.records = nil
      guard state.startOffset == .unknown else { return self.load(state, start: state.startOffset) }
      self.call = .findStartOffset(state)
      effects.append(.findStartOffset)
    case (_, .failure(let error)):
      if case .write(let update, let tokens)? = call {
        self.records?.restoreUnsaved(update)
        self.waiting = tokens + self.waiting
      } else {
        self.needsRead = true
      }
      guard error.code == .coordinatorNotAvailable else { return self.unload(error, now, &effects) }
      self.stateSetback = Self.setback(error, now)
      self.failWaiting(error, &effects)
    }
  }

  private mutating func load(_ state: ShareState, start: Offset) {
    self.stored = state
    self.records = InFlightRecords(state, start: start, settings: self.settings, mutant: self.mutant)
  }

  /// What is in memory is outdated: another leader has taken over, or the state was reset or deleted.
  private mutating func unload(_ error: ApiError, _ now: Instant, _ effects: inout [Effect]) {
    (self.records, self.needsRead, self.stateSetback, self.deadLetterSetback) = (nil, true, Self.setback(error, now), nil)
    self.failWaiting(ApiError(.notLeaderOrFollower, error.message), &effects)
  }

  private static func setback(_ error: ApiError, _ now: Instant) -> Setback {
    Setback(error: error, retryAt: now + .milliseconds(error.code.isRetriable ? 100 : 1000))
  }

  private mutating func failWaiting(_ error: ApiError, _ effects: inout [Effect]) {
    effects += exchange(&self.waiting, with: []).map { .respond($0, error) }
  }

  /// Starts whatever is due.
  private mutating func proceed(_ effects: inout [Effect]) {
    self.startDeadLetters(&effects)
    guard self.call == nil, self.stateSetback?.retryAt == nil else { return }
    // Acknowledgements that changed nothing have now waited for the write that made them redundant.
    if self.records?.unsaved == nil { effects += exchange(&self.waiting, with: []).map { .respond($0, nil) } }
    // After a failed write, it is not known what a read should find.
    if self.needsRead, self.stateSetback == nil || self.records?.unsaved == nil, self.stored.startOffset != .unknown || self.records == nil
    {
      (self.call, self.needsRead) = (.read, false)
      effects.append(.callCoordinator(.read(self.leaderEpoch)))
    } else if var update = self.records?.takeUnsaved() {
      (update.stateEpoch, update.resetID, update.leaderEpoch) = (self.stored.stateEpoch, self.stored.resetID, self.leaderEpoch)
      self.call = .write(update, exchange(&self.waiting, with: []))
      effects.append(.callCoordinator(.write(update)))
    }
  }

  private mutating func startDeadLetters(_ effects: inout [Effect]) {
    if self.settings.areOutdated { return }
    guard !self.isWritingDeadLetters, self.deadLetterSetback?.retryAt == nil, let letters = self.records?.deadLetters else { return }
    guard self.settings.hasDeadLetterTopic, !letters.isEmpty else {
      self.deadLetterSetback = nil
      for each in letters { self.records?.archive(each.range) }
      return
    }
    self.isWritingDeadLetters = true
    effects.append(.writeDeadLetters(letters))
  }
}
