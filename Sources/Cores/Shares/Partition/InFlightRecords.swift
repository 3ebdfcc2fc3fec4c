import AccessControl
import Base
import Model

/// The records of one share partition between its start offset and the last batch that was read: their states, holders and locks.
///
/// Memory grows with the number of ranges in different states, which `recordLocksMax` bounds, and not with the backlog.
struct InFlightRecords: Sendable {
  private struct Record: Equatable, Sendable {
    var state: RecordState = .available
    var deliveryCount: Int16 = 0
    var holder: ExactName?
    var lockEnd: Instant = .distantFuture
    /// For a dead letter. Not stored: after a failover, a record that was rejected on its last delivery counts as exhausted.
    var isRejected: Bool = false
  }
  private typealias Run = OffsetRuns<Record>.Run

  var settings: DeliverySettings
  var counts: DeliveryCounts = DeliveryCounts()
  private(set) var startOffset: Offset
  /// The changes that have not been given to the share coordinator.
  private(set) var unsaved: ShareState?
  /// Without holes, from `startOffset` on.
  private var records: OffsetRuns<Record> = OffsetRuns()
  private let mutant: ShareMutant?

  /// - Parameter start: for a state that has no start offset yet.
  init(_ stored: ShareState, start: Offset, settings: DeliverySettings, mutant: ShareMutant?) {
    (self.settings, self.mutant, self.startOffset) = (settings, mutant, stored.startOffset == .unknown ? start : stored.startOffset)
    if stored.startOffset == .unknown { self.unsaved = ShareState() }
    for batch in stored.batches where !mutant.is(.forgetsFinishedRecords) {
      self.extend(to: batch.range.upperBound)
      self.records.update(batch.range.clamped(to: self.startOffset..<self.endOffset)) { _ in
        Record(state: batch.state, deliveryCount: batch.deliveryCount, isRejected: batch.deliveryCount < settings.deliveryLimit)
      }
    }
    self.advance()
  }

  var endOffset: Offset { self.records.runs.last?.range.upperBound ?? self.startOffset }
  private var freeLocks: Int64 { self.settings.recordLocksMax - (self.endOffset - self.startOffset) }

  /// Where the next fetch should read the log. Nil if no record can be acquired before others are acknowledged.
  var fetchOffset: Offset? {
    self.records.runs.first { $0.value.state == .available }?.range.lowerBound ?? (self.freeLocks > 0 ? self.endOffset : nil)
  }

  var nextLockEnd: Instant? {
    let end: Instant = self.records.runs.reduce(.distantFuture) { min($0, $1.value.lockEnd) }
    return end == .distantFuture ? nil : end
  }

  var deadLetters: [DeadLetters] {
    self.records.runs.compactMap {
      $0.value.state == .archiving
        ? DeadLetters(range: $0.range, deliveryCount: $0.value.deliveryCount, isRejected: $0.value.isRejected) : nil
    }
  }

  func head(now: Instant) -> QueueHead {
    let first: Record = self.records.runs.first?.value ?? Record()
    return QueueHead(
      offset: self.startOffset, state: first.state, deliveryCount: first.deliveryCount, holder: first.holder?.text ?? "",
      lockRemaining: first.holder == nil ? .zero : max(.zero, first.lockEnd - now), acquiredCount: self.count { $0 == .acquired })
  }

  private func count(where matches: (RecordState) -> Bool) -> Int64 {
    self.records.runs.reduce(0) { $0 + (matches($1.value.state) ? $1.range.length : 0) }
  }

  // MARK: - Acquiring

  /// Locks available records of `batches`, which a read from `offset` returned. Offsets that the read passed over have no records.
  mutating func acquire(_ request: AcquireRequest, from offset: Offset, _ batches: [LogBatch], now: Instant) -> [StateBatch] {
    var acquired: [StateBatch] = []
    var (next, wanted): (Offset, Int64) = (offset, request.maxRecords)
    for batch in batches where wanted > 0 {
      if next > self.endOffset { break }
      self.skip(next..<max(next, batch.isDeliverable ? batch.range.lowerBound : batch.range.upperBound))
      next = batch.range.upperBound
      if self.freeLocks > 0 {
        // In strict mode the limit on locks is exact, too.
        self.extend(to: request.isStrict ? min(batch.range.upperBound, self.endOffset + self.freeLocks) : batch.range.upperBound)
      }
      for run in self.records.runs(in: batch.range) where batch.isDeliverable && run.value.state == .available {
        let suspects: Int64? = self.suspectLimit(run)
        if suspects != nil, !acquired.isEmpty { return acquired }
        let length: Int64 = min(run.range.length, request.isStrict ? wanted : .max, suspects ?? .max)
        var range: Range<Offset> = run.range.lowerBound..<run.range.lowerBound + length
        let count: Int16 = Int16(clamping: Int(run.value.deliveryCount) + 1)
        self.lock(range, for: request.member, deliveryCount: count, now: now)
        self.counts.delivered += length
        wanted -= length
        if let last = acquired.last, last.range.upperBound == range.lowerBound, last.deliveryCount == count,
          request.isStrict || last.range.length < request.batchSize
        {
          range = acquired.removeLast().range.lowerBound..<range.upperBound
        }
        acquired.append(StateBatch(range, .acquired, deliveryCount: count))
        if suspects != nil || request.isStrict && wanted == 0 { return acquired }
      }
    }
    return acquired
  }

  /// From half the delivery limit on, records go out in ever smaller numbers, and alone at the end. A record that crashes its worker then
  /// takes no others with it. Nil for records below that count.
  private func suspectLimit(_ run: Run) -> Int64? {
    guard run.value.deliveryCount >= (self.settings.deliveryLimit + 1) / 2 else { return nil }
    return run.value.deliveryCount >= self.settings.deliveryLimit - 1 ? 1 : max(1, run.range.length / 2)
  }

  private mutating func lock(_ range: Range<Offset>, for member: String, deliveryCount: Int16, now: Instant) {
    let end: Instant = now + (self.mutant.is(.endsLocksEarly) ? self.settings.lockDuration / 10 : self.settings.lockDuration)
    self.records.update(range) { _ in Record(state: .acquired, deliveryCount: deliveryCount, holder: ExactName(member), lockEnd: end) }
  }

  /// Archives the available offsets of `range`, which have nothing to deliver. Members keep what they hold.
  mutating func skip(_ range: Range<Offset>) {
    if range.isEmpty { return }
    self.extend(to: range.upperBound)
    for run in self.records.runs(in: range) where run.value.state == .available { self.set(run, .archived) }
    self.advance()
  }

  private mutating func extend(to end: Offset) { self.records.update(self.endOffset..<max(end, self.endOffset)) { _ in Record() } }

  // MARK: - Acknowledging

  /// Applies all acknowledgements, or none. Those before the start offset are ignored, as in Kafka.
  mutating func acknowledge(_ acknowledgements: [Acknowledgement], by member: String, now: Instant) throws(ApiError) {
    var previousEnd: Offset = .zero
    for acknowledgement in acknowledgements where acknowledgement.range.upperBound > self.startOffset {
      if acknowledgement.range.lowerBound < previousEnd {
        throw ApiError(.invalidRecordState, "Offset \(acknowledgement.range.lowerBound) is acknowledged twice.")
      }
      try self.check(acknowledgement, by: ExactName(member))
      previousEnd = acknowledgement.range.upperBound
    }
    for acknowledgement in acknowledgements {
      for run in self.records.runs(in: acknowledgement.range) {
        switch acknowledgement.kind {
        case .gap: self.set(run, .archived)
        case .renew: self.lock(run.range, for: member, deliveryCount: run.value.deliveryCount, now: now)
        case .accept:
          self.counts.accepted += run.range.length
          self.set(run, .acknowledged)
        case .release:
          self.counts.released += run.range.length
          self.release(run, now: now)
        case .reject:
          self.counts.rejected += run.range.length
          self.set(run, self.discardedState, isRejected: true)
        }
      }
    }
    self.advance()
  }

  private func check(_ acknowledgement: Acknowledgement, by member: ExactName) throws(ApiError) {
    if acknowledgement.kind == .renew, !self.settings.allowsRenewal {
      throw ApiError(.invalidRecordState, "The group does not allow renewals (share.renew.acknowledge.enable).")
    }
    if acknowledgement.kind == .reject, self.settings.areOutdated, !self.settings.clusterAllowsDeadLetters {
      throw ApiError(.coordinatorNotAvailable, "The broker has yet to read a config change, which may name a dead-letter topic.")
    }
    if acknowledgement.range.upperBound > self.endOffset {
      let offset: Offset = max(self.endOffset, acknowledgement.range.lowerBound)
      throw ApiError(self.records.runs.isEmpty ? .invalidRecordState : .invalidRequest, "This leader has not delivered offset \(offset).")
    }
    if let run = self.records.runs(in: acknowledgement.range).first(where: { $0.value.holder != member }) {
      throw ApiError(.invalidRecordState, "The member does not hold offset \(run.range.lowerBound). Its lock may have expired.")
    }
  }

  mutating func releaseAll(of member: String, now: Instant) {
    for run in self.records.runs where run.value.holder == ExactName(member) {
      self.counts.released += run.range.length
      self.release(run, now: now)
    }
    self.advance()
  }

  mutating func expireLocks(now: Instant) {
    for run in self.records.runs where run.value.lockEnd <= now {
      if run.value.holder != nil { self.counts.expired += run.range.length }
      if self.mutant.is(.dropsExpiredRecords) { self.set(run, .archived) } else { self.release(run, now: now) }
    }
    self.advance()
  }

  /// The dead letters of `range` are written, or not wanted any more.
  mutating func archive(_ range: Range<Offset>) {
    for run in self.records.runs(in: range) where run.value.state == .archiving { self.set(run, .archived) }
    self.advance()
  }

  private var discardedState: RecordState {
    (self.settings.hasDeadLetterTopic || self.settings.areOutdated) && !self.mutant.is(.skipsDeadLetters) ? .archiving : .archived
  }

  private mutating func release(_ run: Run, now: Instant) {
    guard run.value.deliveryCount >= self.settings.deliveryLimit else { return self.set(run, .available) }
    if self.settings.areOutdated {
      // The limit may be higher by now. The records stay locked, by nobody, until that is known.
      let waiting: Record = Record(state: .acquired, deliveryCount: run.value.deliveryCount, lockEnd: now + .milliseconds(100))
      return self.records.update(run.range) { _ in waiting }
    }
    self.counts.exhausted += run.range.length
    self.set(run, self.discardedState)
  }

  private mutating func set(_ run: Run, _ state: RecordState, isRejected: Bool = false) {
    self.records.update(run.range) { _ in Record(state: state, deliveryCount: run.value.deliveryCount, isRejected: isRejected) }
    if self.unsaved == nil { self.unsaved = ShareState() }
    self.unsaved?.add(StateBatch(run.range, state, deliveryCount: run.value.deliveryCount))
  }

  private mutating func advance() {
    self.startOffset = self.records.runs.first { !$0.value.state.isFinished }?.range.lowerBound ?? self.endOffset
    self.records.remove(before: self.startOffset)
    self.unsaved?.advance(to: self.startOffset)
  }

  // MARK: - Saving

  mutating func takeUnsaved() -> ShareState? {
    guard var update = self.unsaved.take() else { return nil }
    update.finishedCount = Int32(clamping: self.count { $0.isFinished })
    return update
  }

  /// Takes back an update that may not have been stored.
  mutating func restoreUnsaved(_ update: ShareState) {
    if self.unsaved == nil { self.unsaved = update } else { self.unsaved?.merge(update) }
  }
}
