import Base
import LogCore
import Model

/// Keeps one replica's remote log: what to upload, what to delete, and what the manifest says. It has one request open at a time.
///
/// ```
/// leader:   load -> compare -> commit (claim) -> { upload -> commit | commit -> delete | list -> delete }
/// follower: load, when a reader or local retention needs more than it knows; compare, before local retention
/// ```
/// - **Objects are written before the manifest names them, and deleted after it has stopped to.**
/// - **Each commit replaces exactly the version that this replica read or wrote.** A leader commits once before anything else, and again
///   after a commit with an unknown outcome. No earlier write can succeed after that, so what its manifest lacks of the uploads up to its
///   own epoch is garbage for good. A deposed leader therefore deletes nothing that its successor needs.
/// - **Total retention only moves the log start offset,** and does not wait for the store.
public struct TieringMachine: Sendable {
  public enum Input: Sendable {
    /// A task interval has passed.
    case tick
    /// The backoff after a failure is over.
    case retry
    /// The replica, or its permission to write, has changed.
    case changed
    /// A reader needs a newer manifest.
    case manifestWanted
    /// Answers `load` and `loadSource`. Nil if there is no manifest.
    case loaded(RemoteManifest?)
    /// The first of the requested segments, at least one. The last may end early.
    case uploaded([RemoteSegment], producers: ProducerTable? = nil)
    case foundProducers(ProducerTable)
    case compared(UploadCheck.Finding)
    /// Answers `auditSources`: the restored segments that lack an object.
    case audited([RemoteSegment])
    case listed([String], nextToken: String?)
    /// Answers the other requests.
    case done
    case failed(TieringFault)
  }

  public enum Request: Equatable, Sendable {
    case load
    case loadSource(String)
    /// Compare the last batches of these offsets with the local ones.
    case compare(RemoteManifest, Range<Offset>)
    /// Write the pages, and then the manifest.
    case commit(RemoteManifest, newPages: [RemoteManifest.Page])
    case upload([RemoteSegment], epochs: LeaderEpochCache)
    case list(token: String?)
    case delete([String])
    case auditSources(RemoteManifest)
    /// Read the last segments to learn the producers at the end.
    case findProducers(RemoteManifest)
    /// Upload a segment with the markers of the transactions that are open at the end.
    case uploadMarkers(RemoteManifest, UploadID)
    /// Read all records, before a download replaces local ones.
    case verify(RemoteManifest)
    /// Replace the local records from this offset on with the rest of the segment that holds it.
    case download(RemoteManifest, from: Offset, LeaderEpoch)
    /// Replace the log with one that continues after these records, and lead.
    case resume(RemoteLogSummary, ProducerTable?, LeaderEpoch)
    case lead(LeaderEpoch, truncatingTo: Offset?)
  }

  public enum Effect: Equatable, Sendable {
    case request(Request)
    case advanceLogStart(to: Offset)
    case applyLocalRetention
    case retry(after: Duration)
    /// These uploaded records are not in the leader's log.
    case diverged(Range<Offset>)
  }

  /// As last read or written. Empty if the store has none.
  public private(set) var manifest: RemoteManifest?
  public private(set) var check: UploadCheck = UploadCheck()
  /// `manifest` takes account of the config changes up to this offset.
  public private(set) var configOffset: Offset = .unknown
  public var mutant: TieringMutant?

  private var isStored: Bool = false
  /// The leader epoch in which `manifest` is known to be current.
  private var loadedEpoch: LeaderEpoch?
  private var hasClaimed: Bool = false
  private var localStartAtLoad: Offset = .zero
  private var generation: Int64 = 0
  private var unconfirmedStart: (localStart: Offset, at: Instant)?
  private var expiry: PendingExpiry = PendingExpiry()
  /// When the revision of `manifest` was first read or written.
  private var manifestAt: Instant = .origin
  private var wantsLoad: Bool = false
  /// With the leader epoch in which it was made.
  private var pending: (request: Request, epoch: LeaderEpoch?)?
  private var schedule: UploadSchedule?
  private var resumption: Resumption?
  private var backup: CompactedBackup?
  private var garbage: [String] = []
  private var audit: ObjectAudit?
  private var sweeps: SweepSchedule = SweepSchedule()
  /// Uploads then go first, so that a missing permission to list or delete does not stop them.
  private var hasCleanupFailed: Bool = false
  /// Records whose objects the last audit did not find.
  private var lost: Range<Offset>?
  private var lostAtSource: (end: Offset, fault: TieringFault)?
  private var isSourceAuditDue: Bool = false
  private var fault: TieringFault?
  private var backoff: Duration = .zero
  private var isBackingOff: Bool = false
  private var generator: SeededGenerator
  private let pageSegmentCount: Int

  private static var uploadCountMax: Int { 32 }
  /// A sweep finds the rest.
  private static var garbageCountMax: Int { 10_000 }
  private static var deletionCountMax: Int { 1_000 }

  public init(seed: UInt64, pageSegmentCount: Int) {
    (self.generator, self.pageSegmentCount) = (SeededGenerator(seed: seed), pageSegmentCount)
  }

  public func status(_ log: LocalLog) -> TieringStatus {
    let loss: TieringFault? = self.lost.flatMap { $0.upperBound > log.lineage.start && log.role != .follower ? .missing($0) : nil }
    let sourceLoss: TieringFault? = self.lostAtSource.flatMap { $0.end > log.lineage.start && log.role != .follower ? $0.fault : nil }
    return TieringStatus(log, self.manifest, self.schedule, fault: self.fault ?? loss ?? sourceLoss ?? log.fault)
  }

  /// No compaction may begin.
  public var holdsCompaction: Bool { self.backup?.pass != nil }
  /// The producers before the records that are being uploaded.
  public var uploadedProducers: ProducerTable { (self.backup?.pass?.manifest ?? self.manifest)?.producers ?? ProducerTable() }

  /// - Parameter mayWrite: the store's catalog belongs to this cluster and lists the topic.
  public mutating func handle(_ input: Input, _ current: LocalLog, mayWrite: Bool, now: Instant, into effects: inout [Effect]) {
    var log: LocalLog = current
    if log.generation != PrefixGeneration.unclaimed { self.generation = log.generation }
    let revision: UploadID? = self.manifest?.revision
    switch input {
    case .tick: self.tick(&log, now, &effects)
    case .retry: self.isBackingOff = false
    case .changed: break
    case .manifestWanted: self.wantsLoad = true
    case .loaded, .compared, .uploaded, .foundProducers, .audited, .listed, .done, .failed: self.conclude(input, log, &effects)
    }
    if self.manifest?.revision != revision { self.manifestAt = now }
    self.noteConfigChange(log)
    let uploadedEnd: Offset = self.uploadedEnd(log)
    self.schedule?.noteUploaded(upTo: uploadedEnd, log)
    if self.pending == nil, !self.uploadsInPasses(log) || self.backup?.epoch != log.role.epoch || !mayWrite { self.backup = nil }
    guard self.pending == nil, !self.isBackingOff else { return }
    do throws(TieringFault) {
      guard let request = try self.nextRequest(&log, mayWrite: mayWrite, &effects) else {
        (self.fault, self.backoff) = (nil, .zero)
        return
      }
      self.send(request, log, &effects)
    } catch {
      self.loadedEpoch = nil
      self.backOff(error, &effects)
    }
  }

  /// A topic that has become tiered first replaces an outdated backup. One commit does that, because followers may rely on the old one.
  private func uploadsInPasses(_ log: LocalLog) -> Bool {
    if log.config.backup != nil { return true }
    guard log.config.tiering != nil, !log.config.deletesRemoteLog, let stored = self.manifest else { return false }
    return stored.missesTombstones(of: log.lineage, removedBelow: log.removedTombstonesEnd)
      || stored.usableEnd(for: log.lineage) < stored.matchingEnd(of: log.lineage) || stored.mayHaveReplacedValues(of: log)
  }

  /// Tiering may have been turned off and on again in changes that a follower read together, perhaps with its election. Its manifest
  /// then names deleted objects.
  private mutating func noteConfigChange(_ log: LocalLog) {
    guard let offset = log.configOffset, offset != self.configOffset else { return }
    let isOwn: Bool = log.role.epoch.map { $0 == self.loadedEpoch || $0 == self.manifest?.revision.epoch } ?? false
    guard isOwn || self.pending == nil else { return }
    self.configOffset = offset
    guard !isOwn, self.manifest != nil else { return }
    (self.manifest, self.loadedEpoch, self.check, self.wantsLoad) = (nil, nil, UploadCheck(), log.localRetentionEnd > .zero)
  }

  private mutating func tick(_ log: inout LocalLog, _ now: Instant, _ effects: inout [Effect]) {
    self.sweeps.tick()
    var expiry: PendingExpiry = exchange(&self.expiry, with: PendingExpiry())
    if log.config.deletesRemoteLog {
      // A follower must not rely on it if tiering is enabled again.
      if log.role == .follower { (self.manifest, self.loadedEpoch, self.check) = (nil, nil, UploadCheck()) }
      // The local start may come from a leader that knows a newer config, so the config has to be confirmed after it.
      let seen: (localStart: Offset, at: Instant) = self.unconfirmedStart ?? (log.lineage.localStart, now)
      let isConfirmed: Bool = log.configOffset != nil && log.configConfirmedAt > seen.at
      self.unconfirmedStart = isConfirmed ? nil : seen
      if isConfirmed { Self.advanceStart(of: &log, to: min(seen.localStart, log.lineage.localStart), &effects) }
      return
    }
    self.unconfirmedStart = nil
    if case .leader(let epoch) = log.role {
      if log.config.backup == nil {
        var end: Offset = log.retentionEnd(self.manifest)
        // Its local records expire by `CompactedSizeLimit`.
        if log.config.compaction != nil { end = min(end, log.lineage.localStart) }
        let start: Offset = expiry.confirm(upTo: end, logStart: log.lineage.start, confirmedAt: log.configConfirmedAt, now: now)
        Self.advanceStart(of: &log, to: start, &effects)
        self.expiry = expiry
      }
      if self.schedule?.epoch != epoch { self.schedule = UploadSchedule(epoch: epoch, log, now: now) }
      let uploadedEnd: Offset = self.uploadedEnd(log)
      self.schedule?.update(log, uploadedEnd: uploadedEnd, now: now)
    }
    if log.localRetentionEnd > .zero { effects.append(.applyLocalRetention) }
    if log.role == .follower, log.localRetentionEnd > self.deletableEnd(log) || self.mayBeOfAnotherHistory(log) { self.wantsLoad = true }
  }

  /// A follower that has skipped records cannot compare them.
  private func mayBeOfAnotherHistory(_ log: LocalLog) -> Bool {
    guard self.isStored, let stored = self.manifest else { return false }
    let hasSkipped: Bool = log.lineage.localStart > max(log.lineage.start, self.localStartAtLoad, self.check.confirmedEnd)
    return hasSkipped || stored.trustedEnd != nil || stored.generation < log.generation
  }

  private func deletableEnd(_ log: LocalLog) -> Offset {
    if self.manifest?.replacesLocalRecords == false { return log.lineage.localStart }
    return min(self.uploadedEnd(log), max(log.lineage.localStart, self.check.confirmedEnd))
  }

  private func uploadedEnd(_ log: LocalLog) -> Offset { self.manifest?.usableEnd(for: log.lineage) ?? log.lineage.localStart }

  private static func advanceStart(of log: inout LocalLog, to offset: Offset, _ effects: inout [Effect]) {
    guard offset > log.lineage.start else { return }
    (log.lineage.start, log.lineage.localStart) = (offset, max(offset, log.lineage.localStart))
    effects.append(.advanceLogStart(to: offset))
  }

  // MARK: - Requests

  private mutating func send(_ request: Request, _ log: LocalLog, _ effects: inout [Effect]) {
    self.pending = (request, log.role.epoch)
    effects.append(.request(request))
  }

  private mutating func nextRequest(_ log: inout LocalLog, mayWrite: Bool, _ effects: inout [Effect]) throws(TieringFault) -> Request? {
    guard let epoch = log.role.epoch else {
      return self.wantsLoad ? .load : log.localRetentionEnd > self.deletableEnd(log) ? self.comparison(log, &effects) : nil
    }
    if log.role == .resuming(epoch), self.leadsWithoutStore(log) { return .lead(epoch, truncatingTo: log.truncationOffset) }
    // A resuming replica does not compare what it downloads.
    let compares: Bool = log.role == .leader(epoch) || !self.hasClaimed && !log.isPartial
    if self.loadedEpoch == epoch, compares, let next = self.comparison(log, &effects) { return next }
    guard self.loadedEpoch == epoch, let stored = self.manifest else { return .load }
    if stored.generation < self.generation { self.hasClaimed = false }
    guard stored.revision.epoch <= epoch || stored.generation < log.generation else {
      throw TieringFault(.conflict, "the manifest was written in leader epoch \(stored.revision.epoch), and this leader has epoch \(epoch)")
    }
    // The topic may have stopped being backed up during the download.
    let isOnlyReading: Bool = log.isPartial && log.config.uploads == nil
    if log.role == .resuming(epoch) { return mayWrite || isOnlyReading ? self.resume(stored, log, epoch) : nil }
    if mayWrite, let wanted = stored.setAsideIfUnrelated(to: log) { return self.commit(wanted, epoch) }
    if self.uploadsInPasses(log) { return mayWrite && !self.mutant.is(.skipsCompactedBackup) ? self.backUp(stored, log, epoch) : nil }

    if log.config.deletesRemoteLog, log.configOffset == nil { return nil }
    let wanted: RemoteManifest = try self.reconciled(stored, &log, &effects)
    let stableEnd: Offset = self.mutant.is(.uploadsOpenTransactions) ? log.highWatermark : log.lastStableOffset
    let schedule: UploadSchedule? = self.schedule?.epoch == epoch ? self.schedule : nil
    let due: [Range<Offset>] = schedule?.ranges(from: wanted.endOffset, upTo: stableEnd, log, countMax: Self.uploadCountMax) ?? []
    guard mayWrite, self.isStored || !due.isEmpty || !log.config.deletesRemoteLog && wanted != stored else { return nil }
    if !self.hasClaimed || wanted != stored { return self.commit(wanted, epoch) }
    if due.isEmpty || !self.hasCleanupFailed || self.audit != nil, let cleanup = self.cleanup(of: stored) { return cleanup }
    if due.isEmpty { return nil }
    if stored.lacksProducers { return .findProducers(stored) }
    return .upload(due.map { RemoteSegment(id: self.newID(epoch), offsets: $0) }, epochs: log.lineage.epochs)
  }

  private mutating func comparison(_ log: LocalLog, _ effects: inout [Effect]) -> Request? {
    self.check.noteStable(upTo: log.decidedEnd)
    guard let stored = self.manifest, !log.config.deletesRemoteLog, self.check.isDue(stored, log.lineage) else { return nil }
    if let offsets = self.check.next(stored, log.lineage) { return .compare(stored, offsets) }
    self.manifest?.trustedEnd = self.check.trustedEnd
    if log.localRetentionEnd > .zero { effects.append(.applyLocalRetention) }
    return nil
  }

  /// `remote.log.copy.disable` is the operator's way out when an unclean election waits for a store that is down.
  private func leadsWithoutStore(_ log: LocalLog) -> Bool {
    if log.isPartial { return false }
    guard let uploads = log.config.uploads else { return true }
    let needsStore: Bool = log.config.backup != nil ? log.restoreSource != nil : log.lineage.end == .zero || log.truncationOffset != nil
    return !uploads.copies && self.fault != nil && !needsStore
  }

  private mutating func resume(_ stored: RemoteManifest, _ log: LocalLog, _ epoch: LeaderEpoch) -> Request {
    if !self.isStored, log.lineage.end == .zero, let source = log.restoreSource { return .loadSource(source) }
    if !self.hasClaimed, log.config.uploads != nil { return self.commit(stored, epoch) }
    let resumption: Resumption = self.resumption.flatMap { $0.epoch == epoch ? $0 : nil } ?? Resumption(epoch: epoch)
    self.resumption = resumption
    switch resumption.next(stored, log, markerID: { self.newID(epoch) }, mutant: self.mutant) {
    case .request(let request): return request
    case .commit(let manifest): return self.commit(manifest, epoch)
    }
  }

  /// Nothing is listed or deleted during a pass, because no manifest names its objects yet.
  private mutating func backUp(_ stored: RemoteManifest, _ log: LocalLog, _ epoch: LeaderEpoch) -> Request? {
    guard self.isStored || log.lineage.end > .zero && log.config.backup?.copies == true else { return nil }
    var marked: RemoteManifest = stored
    if log.config.backup != nil { marked.isBackup = true }
    if !self.hasClaimed || marked.isBackup != stored.isBackup && !self.holdsCompaction { return self.commit(marked, epoch) }
    if self.backup == nil {
      self.backup = CompactedBackup(epoch: epoch, stored, log, mutant: self.mutant)
      if self.check.hasDoubt { self.backup?.noteMissingObjects() }
    }
    if !self.holdsCompaction, !self.hasCleanupFailed || self.audit != nil, let cleanup = self.cleanup(of: stored) { return cleanup }
    if !self.holdsCompaction, stored.lacksProducers, log.config.uploads?.copies == true { return .findProducers(stored) }
    let dueEnd: Offset = self.schedule.flatMap { $0.epoch == epoch ? $0.dueEnd(log) : nil } ?? .zero
    switch self.backup?.next(stored, log, dueEnd: dueEnd) {
    case .upload(let offsets): return .upload([RemoteSegment(id: self.newID(epoch), offsets: offsets)], epochs: log.lineage.epochs)
    case .commit(let manifest): return self.commit(manifest, epoch)
    case nil: return self.cleanup(of: stored)
    }
  }

  /// The manifest without what the leader's log has deleted or never had.
  private func reconciled(_ stored: RemoteManifest, _ log: inout LocalLog, _ effects: inout [Effect]) throws(TieringFault) -> RemoteManifest
  {
    var wanted: RemoteManifest = stored
    (wanted.trustedEnd, wanted.isWithdrawn) = (nil, false)
    // A topic can be neither backed up nor tiered for a while. Its old backup has yet to be replaced then.
    if log.config.tiering != nil, !log.config.deletesRemoteLog { wanted.isBackup = false }
    if log.config.deletesRemoteLog {
      Self.advanceStart(of: &log, to: log.lineage.localStart, &effects)
      // If tiering is on again, replicas may have dropped their copies until the mark was stored. A heartbeat after that rules it out.
      wanted.isWithdrawn = !stored.isEmpty && !(stored.isWithdrawn && log.configConfirmedAt > self.manifestAt)
      if wanted.isWithdrawn { return wanted }
      if !stored.isEmpty { wanted.startOffset = log.lineage.start }
      (wanted.producers, wanted.isBackup) = (nil, false)
      (wanted.pages, wanted.recent, wanted.diverged, wanted.epochs) = ([], [], [], LeaderEpochCache())
      return wanted
    }
    // This replica was down while tiering was turned off, and `remote.log.delete.on.disable` has been cleared since.
    if log.config.uploads == nil, log.configOffset != nil, self.isStored, stored.isEmpty {
      Self.advanceStart(of: &log, to: log.lineage.localStart, &effects)
    }
    // An earlier leader deleted records, and this one has not heard of it.
    let sharesStart: Bool = stored.matchingEnd(of: log.lineage) > stored.startOffset
    Self.advanceStart(of: &log, to: min(stored.startOffset, sharesStart ? log.highWatermark : log.lineage.localStart), &effects)
    let end: Offset = stored.matchingEnd(of: log.lineage)
    if end < log.lineage.localStart { throw .missing(end..<log.lineage.localStart) }

    wanted.advanceStart(to: log.lineage.start)
    if !wanted.isEmpty, end < wanted.endOffset, !self.mutant.is(.ignoresRemoteDivergence) {
      let removed: [RemoteSegment] = wanted.truncate(to: end)
      wanted.diverged += removed.filter { !$0.isRestored }
    }
    if wanted.isEmpty { wanted.startOffset = log.lineage.start }
    let oldest: Int64 = log.config.retentionAge.map { log.time.rawValue - $0.wholeMilliseconds } ?? .min
    wanted.diverged.removeAll { segment in
      let time: Timestamp = log.config.retainsFromArrival ? max(segment.retentionTime, segment.uploadTime) : segment.retentionTime
      return segment.endOffset <= log.lineage.start && stored.startOffset < log.lineage.start || time.rawValue < oldest
    }
    return wanted
  }

  private mutating func commit(_ wanted: RemoteManifest, _ epoch: LeaderEpoch) -> Request {
    var next: RemoteManifest = wanted
    next.revision = self.newID(epoch)
    next.generation = max(next.generation, self.generation)
    next.paginate(segmentCount: self.pageSegmentCount) { self.newID(epoch) }
    // It was made for the manifest before.
    self.audit = nil
    let written: Set<UploadID> = Set(self.manifest?.pages.map { $0.id } ?? [])
    return .commit(next, newPages: next.pages.filter { !written.contains($0.id) })
  }

  private mutating func cleanup(of stored: RemoteManifest) -> Request? {
    if !self.garbage.isEmpty {
      defer { self.garbage = Array(self.garbage.dropFirst(Self.deletionCountMax)) }
      return .delete(Array(self.garbage.prefix(Self.deletionCountMax)))
    }
    if exchange(&self.isSourceAuditDue, with: false) { return .auditSources(stored) }
    guard self.sweeps.isDue, !self.mutant.is(.keepsOrphans) else { return nil }
    if self.audit == nil { self.audit = ObjectAudit(stored) }
    return .list(token: self.audit?.token)
  }

  private mutating func newID(_ epoch: LeaderEpoch) -> UploadID { UploadID(epoch: epoch, nonce: self.generator.next()) }

  // MARK: - Responses

  private mutating func conclude(_ input: Input, _ log: LocalLog, _ effects: inout [Effect]) {
    guard let (request, epoch) = self.pending.take() else { return invariant(false, "a response without a request") }
    // Nil if the replica has lost the role in which it asked.
    let leading: LeaderEpoch? = epoch == log.role.epoch && epoch == self.loadedEpoch ? epoch : nil
    switch (request, input) {
    case (.compare(_, let offsets), .compared(let finding)):
      self.check.note(
        self.mutant.is(.trustsReusedEpochs) ? .init(start: offsets.upperBound, hasMatch: true, hasDifference: false) : finding)
    case (.compare(_, let offsets), .failed(let fault)):
      let isResuming: Bool = log.role.epoch.map { .resuming($0) } == log.role
      if !self.check.skips(offsets, after: fault, isResuming: isResuming) { self.fail(request, fault, &effects) }
    case (_, .failed(let fault)): self.fail(request, fault, &effects)
    case (.load, .loaded(let found)):
      // A leader puts back a manifest that was deleted under it. The audit then finds what else is gone.
      let own: RemoteManifest? = self.manifest?.revision.epoch == epoch ? self.manifest : nil
      var loaded: RemoteManifest = found ?? own ?? RemoteManifest()
      self.check.noteLoad(of: loaded, after: self.manifest)
      loaded.trustedEnd = self.check.trustedEnd
      (self.manifest, self.isStored, self.localStartAtLoad) = (loaded, found != nil || own != nil, log.lineage.localStart)
      (self.loadedEpoch, self.hasClaimed, self.wantsLoad, self.audit, self.backup) = (epoch, false, false, nil, nil)
      if log.localRetentionEnd > .zero { effects.append(.applyLocalRetention) }
    case (.loadSource(let source), .loaded(let found)):
      if let leading { self.send(self.commit((found ?? RemoteManifest()).restored(from: source), leading), log, &effects) }
    case (.upload(_, let epochs), .uploaded(let segments, let producers)) where self.holdsCompaction:
      self.backup?.noteUploaded(segments, epochs: epochs, producers: producers)
    case (.upload(_, let epochs), .uploaded(let segments, let producers)):
      self.extend(by: segments, epochs, producers, leading, log, &effects)
    case (.uploadMarkers(let stored, let id), .uploaded(let segments, let producers)):
      var epochs: LeaderEpochCache = LeaderEpochCache()
      epochs.assign(id.epoch, startOffset: stored.endOffset)
      self.extend(by: segments, epochs, producers, leading, log, &effects)
    case (.findProducers(let scanned), .foundProducers(let producers)):
      self.resumption?.noteProducers(producers, at: scanned.endOffset)
      if scanned == self.manifest { self.manifest?.append([], epochs: LeaderEpochCache(), producers: producers) }
    case (.verify, .done): self.resumption?.noteVerified()
    case (.download(let stored, let offset, _), .done): self.resumption?.noteDownload(upTo: stored.segment(holding: offset)?.endOffset)
    case (.auditSources(let stored), .audited(let missing)): self.noteMissing(missing, of: stored)
    case (.commit(let next, _), .done): self.committed(next, log, &effects)
    case (.list, .listed(let names, let token)):
      guard let leading, var audit = self.audit.take() else {
        self.audit = nil
        return
      }
      self.garbage += audit.orphans(among: names, upTo: self.mutant.is(.sweepsLaterEpochs) ? LeaderEpoch(.max) : leading)
      audit.token = token
      if token == nil { self.finish(audit, leading, log, &effects) } else { self.audit = audit }
    case (.delete, .done): self.hasCleanupFailed = false
    case (.resume, .done), (.lead, .done): self.resumption = nil
    default: invariant(false, "\(input) does not answer \(request)")
    }
  }

  private mutating func extend(
    by segments: [RemoteSegment], _ epochs: LeaderEpochCache, _ producers: ProducerTable?, _ leading: LeaderEpoch?, _ log: LocalLog,
    _ effects: inout [Effect]
  ) {
    guard let leading, var next = self.manifest else {
      self.sweeps = SweepSchedule()
      return
    }
    next.append(segments, epochs: epochs, producers: producers)
    self.send(self.commit(next, leading), log, &effects)
  }

  private mutating func noteMissing(_ restored: [RemoteSegment], of manifest: RemoteManifest) {
    self.lostAtSource = restored.last.map { last in
      var fault: TieringFault = .missing(restored[0].baseOffset..<last.endOffset)
      fault.message = "restored objects are gone from \(manifest.source(of: last) ?? ""): \(fault.message)"
      return (last.endOffset, fault)
    }
    if restored.isEmpty { return }
    self.sweeps = SweepSchedule()
    self.sweeps.noteSwept()
  }

  private mutating func committed(_ next: RemoteManifest, _ log: LocalLog, _ effects: inout [Effect]) {
    let old: RemoteManifest = self.manifest ?? RemoteManifest()
    if !next.isEmpty, next.endOffset > old.endOffset {
      if !self.hasCleanupFailed { (self.fault, self.backoff) = (nil, .zero) }
      if log.localRetentionEnd > .zero { effects.append(.applyLocalRetention) }
    }
    if next.isEmpty || next.endOffset <= old.endOffset || self.backup != nil {
      self.garbage += old.objectNames(droppedBy: next, countMax: Self.garbageCountMax - self.garbage.count)
    }
    if let first = next.diverged.dropFirst(old.diverged.count).first {
      let start: Offset = next.isEmpty ? max(old.startOffset, first.baseOffset) : next.endOffset
      if start < old.endOffset { effects.append(.diverged(start..<old.endOffset)) }
    }
    if !self.hasClaimed || self.garbage.count >= Self.garbageCountMax { self.sweeps = SweepSchedule() }
    self.check.noteCommit(of: next, after: old)
    (self.manifest, self.isStored, self.hasClaimed) = (next, true, true)
  }

  /// Writes again what is missing and still known here, and reports the rest.
  private mutating func finish(_ audit: ObjectAudit, _ epoch: LeaderEpoch, _ log: LocalLog, _ effects: inout [Effect]) {
    guard var next = self.manifest else { return }
    self.sweeps.noteSwept()
    if self.garbage.isEmpty { self.hasCleanupFailed = false }
    let missing: [RemoteSegment] = next.segments.filter { !$0.isRestored && audit.isMissing($0.id) }
    self.isSourceAuditDue = !next.sources.isEmpty && log.config.backup == nil
    if log.config.backup != nil {
      if !missing.isEmpty || !audit.hasSeenManifest || next.pages.contains(where: { audit.isMissing($0.id) }) {
        self.backup?.noteMissingObjects()
      }
      return
    }
    let localStart: Offset = log.config.tiering?.copies == true ? log.lineage.localStart : log.lineage.end
    self.lost = missing.last { $0.baseOffset < localStart }.map { missing[0].baseOffset..<min($0.endOffset, localStart) }
    // The report has to end soon after the objects are back.
    if self.lost != nil {
      self.sweeps = SweepSchedule()
      self.sweeps.noteSwept()
    }
    if let first = missing.first(where: { $0.endOffset > localStart }) { _ = next.truncate(to: max(first.baseOffset, localStart)) }
    for index in next.pages.indices where audit.isMissing(next.pages[index].id) { next.pages[index].id = self.newID(epoch) }
    if next != self.manifest || !audit.hasSeenManifest { self.send(self.commit(next, epoch), log, &effects) }
  }

  private mutating func fail(_ request: Request, _ fault: TieringFault, _ effects: inout [Effect]) {
    switch request {
    case .commit: if !self.mutant.is(.trustsFailedCommit) { self.loadedEpoch = nil }
    case .list, .delete, .auditSources: (self.hasCleanupFailed, self.garbage, self.audit) = (true, [], nil)
    case .upload:
      self.hasCleanupFailed = false
      if self.backoff > .seconds(5) { self.backup?.abandonPass() }
    case .download: self.resumption?.noteDownload(upTo: nil)
    case .load, .loadSource, .compare, .findProducers, .uploadMarkers, .verify, .resume, .lead: break
    }
    self.sweeps = SweepSchedule()
    self.backOff(fault, &effects)
  }

  private mutating func backOff(_ fault: TieringFault, _ effects: inout [Effect]) {
    self.backoff = max(ExponentialBackoff.doubled(self.backoff, upTo: .seconds(10)), .milliseconds(100))
    // One conflict is part of a leader change.
    if fault.kind != .conflict || self.backoff > .seconds(1) { self.fault = fault }
    self.isBackingOff = true
    effects.append(.retry(after: self.backoff * Int.random(in: 50...100, using: &self.generator) / 100))
  }
}
