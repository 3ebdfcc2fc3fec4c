import Base
import LogCore
import Model
import Testing

@testable import Tiering

private struct Record {
  var offset: Offset
  var key: Int
  var isTombstone: Bool
  var deleteHorizon: Int64?

  static func table(_ records: [Record]) -> [Int: Offset] { records.reduce(into: [:]) { $0[$1.key] = $1.isTombstone ? nil : $1.offset } }
}

@Suite struct OldDiskTests {
  /// The store has offsets 10 to 30 of epoch 1, and the replica has other records there.
  private func forked() -> (Replica, Store) {
    var (lost, store) = (Replica(epochs: [(0, 0), (1, 10)], end: 30), Store())
    lost.tick(&store)
    var old = Replica(epochs: [(0, 0), (1, 10)], end: 31)
    old.foreignUploads = Set(store.manifest?.segments.dropFirst().map(\.id) ?? [])
    return (old, store)
  }

  @Test func aLeaderDoubtsUploadsOfItsOwnEpochEvenAfterAFailedCommit() {
    var (old, store) = self.forked()
    store.refuses = { if case .commit = $0 { true } else { false } }
    for _ in 0..<3 { old.tick(&store) }
    #expect(old.status.uploadedEnd == Offset(10))
    store.refuses = { _ in false }
    for _ in 0..<3 { old.tick(&store) }
    #expect(old.status.uploadedEnd == Offset(30) && old.status.divergedCount == 20)
  }

  @Test func aClaimKeepsWhatIsFromBeforeTheFork() {
    var (old, store) = self.forked()
    store.manifest?.revision.epoch = LeaderEpoch(9)
    old.log.generation = 5
    for _ in 0..<3 { old.tick(&store) }
    #expect(store.manifest?.generation == 5 && old.status.uploadedEnd == Offset(30) && old.status.divergedCount == 20)
  }

  @Test func aFollowerKeepsItsRecordsUntilTheyAreUploaded() {
    var (leader, store) = self.forked()
    var follower = leader
    follower.log.role = .follower
    follower.log.config.tiering?.localBytes = 1
    for _ in 0..<3 { follower.tick(&store) }
    #expect(follower.machine.check.confirmedEnd == Offset(10) && follower.requests.count { $0 != .load } == 3)
    leader.tick(&store)
    follower.tick(&store)
    #expect(follower.machine.check.confirmedEnd == Offset(30))
  }

  @Test func anUncleanLeaderDoesNotTakeOverAnotherHistory() {
    var (old, store) = self.forked()
    old.grow(to: 15)
    old.log.role = .resuming(LeaderEpoch(2))
    old.tick(&store)
    #expect(old.requests.last == .lead(LeaderEpoch(2), truncatingTo: nil))
  }

  @Test(arguments: [TieringFault.Kind.missing, .corrupt, .denied]) func anUnreadableUploadConfirmsNothing(kind: TieringFault.Kind) {
    var (follower, store) = self.forked()
    (follower.log.role, follower.foreignUploads, store.faultKind) = (.follower, [], kind)
    follower.log.config.tiering?.localBytes = 1
    store.refuses = { if case .compare(_, let offsets) = $0 { offsets.lowerBound == Offset(20) } else { false } }
    for _ in 0..<20 { follower.tick(&store) }
    #expect(follower.machine.check.confirmedEnd == Offset(kind == .denied ? 0 : 20))
  }
}

@Suite struct WithdrawnManifestTests {
  @Test(arguments: [false, true]) func objectsStayUntilTheConfigIsConfirmed(isTurnedOnAgain: Bool) {
    var (leader, store) = (Replica(end: 30), Store())
    leader.tick(&store)
    let (tiered, uploads) = (leader.log.config, store.manifest?.segments.map(\.id))
    func objectCount() -> Int { store.names.count { RemoteSegment.baseOffset(objectName: $0) != nil } }
    (leader.log.config.tiering, leader.log.config.deletesRemoteLog, leader.log.configConfirmedAt) = (nil, true, .origin)
    for _ in 0..<3 { leader.tick(&store) }
    #expect(store.manifest?.isWithdrawn == true && objectCount() == 3)
    leader.log.role = .leader(LeaderEpoch(1))
    if isTurnedOnAgain { leader.log.config = tiered } else { leader.log.configConfirmedAt = .distantFuture }
    for _ in 0..<3 { leader.tick(&store) }
    #expect(store.manifest?.isWithdrawn == false)
    #expect(store.manifest?.segments.map(\.id) == (isTurnedOnAgain ? uploads : []) && objectCount() == (isTurnedOnAgain ? 3 : 0))
  }
}

/// Objects by name.
private struct Store {
  var manifest: RemoteManifest?
  var names: Set<String> = []
  var records: [UploadID: [Record]] = [:]
  var faultKind = TieringFault.Kind.denied
  var refuses: (TieringMachine.Request) -> Bool = { _ in false }
}

/// A replica with segments of ten records and 100 bytes. A segment is as old as its base offset says.
private struct Replica {
  var machine: TieringMachine
  var log: LocalLog
  var now = Instant.origin
  var seen: UploadID?
  /// They have other records than this replica.
  var foreignUploads: Set<UploadID> = []
  var requests: [TieringMachine.Request] = []
  /// Only of a compacted log.
  var records: [Record] = []

  init(epochs: [(Int32, Int64)] = [(0, 0)], localStart: Int64 = 0, end: Int64) {
    var (cache, config) = (LeaderEpochCache(), LogConfig(retentionAge: nil))
    for (epoch, start) in epochs { cache.assign(LeaderEpoch(epoch), startOffset: Offset(start)) }
    config.tiering = LogTiering(localBytes: nil, localAge: nil)
    self.machine = TieringMachine(seed: UInt64(end), pageSegmentCount: 4)
    self.log = LocalLog(
      role: .leader(cache.latestEpoch!), lineage: LogLineage(start: .zero, localStart: Offset(localStart), end: .zero, epochs: cache),
      highWatermark: .zero, lastStableOffset: .zero, segments: [], remoteMaxTimestamp: Timestamp(localStart - 10), config: config,
      time: Timestamp(1_000))
    self.grow(to: end)
  }

  mutating func grow(to end: Int64) {
    (self.log.lineage.end, self.log.highWatermark, self.log.lastStableOffset) = (Offset(end), Offset(end), Offset(end))
    self.log.segments = stride(from: self.log.lineage.localStart.rawValue, through: end, by: 10).map {
      SegmentSummary(baseOffset: Offset($0), byteCount: 10 * min(10, end - $0), largestTimestamp: Timestamp($0))
    }
  }

  /// Tombstones stay for 6 s.
  mutating func makeCompacted() {
    (self.log.config.tiering, self.log.config.compaction) = (nil, CompactionConfig(deleteRetention: .seconds(6)))
    self.log.config.backup = LogTiering(localBytes: nil, localAge: nil, uploadInterval: .seconds(2))
  }

  mutating func compact() {
    let (end, time) = (self.log.segments[self.log.segments.count - 1].baseOffset, self.log.time.rawValue)
    let closed = self.records.filter { $0.offset < end }
    if let last = self.records.last(where: { $0.deleteHorizon ?? .max <= time }) {
      self.log.removedTombstonesEnd = max(self.log.removedTombstonesEnd, last.offset + 1)
    }
    self.records.removeAll { old in old.deleteHorizon ?? .max <= time || closed.contains { $0.key == old.key && $0.offset > old.offset } }
    for (index, record) in self.records.enumerated() where record.isTombstone && record.offset < end {
      self.records[index].deleteHorizon = record.deleteHorizon ?? time + 6_000
    }
  }

  var status: TieringStatus { self.machine.status(self.log) }

  /// One task interval, with all the requests that follow.
  mutating func tick(_ store: inout Store, mayWrite: Bool = true) {
    var inputs: [TieringMachine.Input] = [.tick, .retry]
    self.now = self.now + .seconds(1)
    while !inputs.isEmpty {
      var effects: [TieringMachine.Effect] = []
      self.machine.handle(inputs.removeFirst(), self.log, mayWrite: mayWrite, now: self.now, into: &effects)
      for case .advanceLogStart(let offset) in effects {
        (self.log.lineage.start, self.log.lineage.localStart) = (offset, max(offset, self.log.lineage.localStart))
      }
      for case .request(let request) in effects { inputs.append(self.serve(request, &store)) }
    }
  }

  private mutating func serve(_ request: TieringMachine.Request, _ store: inout Store) -> TieringMachine.Input {
    self.requests.append(request)
    if store.refuses(request) { return .failed(TieringFault(store.faultKind, "no")) }
    switch request {
    case .load, .loadSource:
      self.seen = store.manifest?.revision
      return .loaded(store.manifest)
    case .compare(let manifest, let offsets):
      let differs = manifest.segment(holding: offsets.lowerBound).map { self.foreignUploads.contains($0.id) } == true
      return .compared(.init(start: differs ? offsets.lowerBound : offsets.upperBound, hasMatch: !differs, hasDifference: differs))
    case .commit(let manifest, let pages):
      store.names.formUnion(pages.map(\.id.pageName))
      guard self.seen == store.manifest?.revision else { return .failed(TieringFault(.conflict, "late")) }
      (store.manifest, self.seen) = (manifest, manifest.revision)
    case .upload(var segments, _):
      for index in segments.indices {
        let (base, end) = (segments[index].baseOffset, segments[index].endOffset)
        (segments[index].partCount, segments[index].byteCount, segments[index].maxTimestamp) = (
          1, 10 * (end - base), Timestamp(base.rawValue)
        )
        store.names.insert(segments[index].name(ofPart: 0))
        store.records[segments[index].id] = self.records.filter { (base..<end).contains($0.offset) }
      }
      return .uploaded(segments, producers: ProducerTable())
    case .list: return .listed(store.names.sorted() + [RemoteManifest.objectName], nextToken: nil)
    case .delete(let names): store.names.subtract(names)
    case .resume, .lead: self.log.role = .follower
    case .auditSources: return .audited([])
    case .findProducers: return .foundProducers(ProducerTable())
    case .uploadMarkers, .verify, .download: Issue.record("\(request) was not expected")
    }
    return .done
  }
}

@Suite struct TieringMachineTests {
  private func uploaded(end: Int64 = 105) -> (Store, Replica) {
    var (store, leader) = (Store(), Replica(end: end))
    leader.tick(&store)
    return (store, leader)
  }

  @Test func uploadsClosedSegmentsBelowTheLastStableOffsetOnceItMayWrite() {
    var (store, leader) = (Store(), Replica(end: 55))
    leader.log.lastStableOffset = Offset(35)
    leader.tick(&store, mayWrite: false)
    #expect(leader.requests == [.load])
    leader.tick(&store)
    #expect(store.manifest?.endOffset == Offset(30) && leader.status.lagByteCount == 200)
    #expect(leader.status.lagStart == .origin + .seconds(1))
    leader.grow(to: 55)
    leader.tick(&store)
    #expect(store.manifest?.endOffset == Offset(50) && leader.status.lagStart == nil)
  }

  @Test func quietRecordsWaitForTheUploadInterval() {
    var (store, leader) = self.uploaded(end: 0)
    leader.log.config.tiering?.uploadInterval = .seconds(3)
    leader.grow(to: 4)
    let ends = (0..<3).map { _ in
      leader.tick(&store)
      return store.manifest?.endOffset
    }
    #expect(ends == [nil, nil, Offset(4)])
  }

  @Test func noUploadEndsWhereTheLogEndedBeforeATruncation() {
    var (store, leader) = self.uploaded(end: 0)
    leader.log.config.tiering?.uploadInterval = .seconds(30)
    leader.grow(to: 4)
    leader.log.inheritedEnd = Offset(3)
    leader.machine = TieringMachine(seed: 1, pageSegmentCount: 4)
    leader.tick(&store)
    #expect(store.manifest?.endOffset == Offset(4))
  }

  @Test func retentionCountsBothTiersOnceAndShrinksTheManifest() {
    var (store, leader) = self.uploaded()
    #expect(store.manifest?.pages.count == 2 && store.names.count == 12)
    leader.log.lineage.localStart = Offset(80)
    leader.grow(to: 105)
    leader.log.config.retentionBytes = 550
    leader.tick(&store)
    #expect(leader.log.lineage.start == Offset(50) && store.manifest?.pages.count == 1 && store.names.count == 6)
  }

  @Test func withoutAManifestRemoteRecordsExpireOnlyTogether() {
    var (store, leader) = (Store { _ in true }, Replica(localStart: 50, end: 85))
    leader.log.config.retentionAge = .milliseconds(975)
    leader.tick(&store)
    #expect(leader.log.lineage.start == .zero)
    leader.log.config.retentionAge = .milliseconds(945)
    leader.tick(&store)
    #expect(leader.log.lineage.start == Offset(60))
  }

  @Test func aDeposedLeaderChangesNothingAndItsUploadsAreSwept() {
    var (store, old) = self.uploaded()
    var new = Replica(epochs: [(0, 0), (1, 105)], end: 125)
    new.tick(&store)
    let before = store
    old.grow(to: 135)
    old.tick(&store)
    old.log.config.retentionBytes = 0
    for _ in 0..<10 { old.tick(&store) }
    #expect(store.manifest == before.manifest && store.names.isStrictSuperset(of: before.names))
    for _ in 0..<4 { new.tick(&store) }
    #expect(store.names == before.names)
  }

  @Test func anUncleanLeaderKeepsTheObjectsThatItDoesNotServe() throws {
    var (store, _) = self.uploaded()
    var (before, unclean) = (store.names.filter { $0.hasSuffix(".zst") }, Replica(epochs: [(0, 0), (2, 35)], end: 55))
    unclean.tick(&store)
    let manifest = try #require(store.manifest)
    #expect(manifest.segments.map(\.endOffset.rawValue) == [10, 20, 30, 35, 40, 50] && manifest.epochs == unclean.log.lineage.epochs)
    #expect(store.names.isSuperset(of: before))
    unclean.log.config.retentionAge = .zero
    unclean.tick(&store)
    before.formIntersection(store.names)
    #expect(before.isEmpty)
  }

  @Test func anUncleanLeaderTakesOverALongerRemoteLog() {
    var (store, _) = self.uploaded()
    var short = Replica(end: 35)
    short.log.role = .resuming(LeaderEpoch(2))
    short.tick(&store)
    #expect(short.requests.contains { if case .resume(let summary, _, _) = $0 { summary.endOffset == Offset(100) } else { false } })
    var later = Replica(epochs: [(0, 0), (1, 30)], end: 35)
    later.log.role = .resuming(LeaderEpoch(3))
    later.tick(&store)
    #expect(later.requests.last == .lead(LeaderEpoch(3), truncatingTo: nil) && store.manifest?.endOffset == Offset(100))
  }

  @Test func anUncleanLeaderWaitsForTheStoreUnlessUploadsAreDisabled() {
    var (store, replica) = (Store { $0 == .load }, Replica(end: 35))
    replica.log.role = .resuming(LeaderEpoch(2))
    for _ in 0..<3 { replica.tick(&store) }
    #expect(replica.requests.allSatisfy { $0 == .load })
    replica.log.config.tiering?.copies = false
    replica.tick(&store)
    #expect(replica.requests.last == .lead(LeaderEpoch(2), truncatingTo: nil))
  }

  /// Whether the backup always gives the table that the log gave at its end, through compaction, outages and restarts, and catches up.
  private func backupIsRight(seed: UInt64, mutant: TieringMutant? = nil) -> Bool {
    var (store, leader, random, history) = (Store(), Replica(end: 0), SeededGenerator(seed: seed), [Record]())
    leader.makeCompacted()
    for step in 0..<130 {
      for _ in 0..<(step < 120 ? Int.random(in: 0...4, using: &random) : 0) {
        history.append(
          Record(offset: Offset(Int64(history.count)), key: .random(in: 0..<30, using: &random), isTombstone: .random(using: &random)))
        leader.records += history.suffix(1)
      }
      leader.grow(to: Int64(history.count))
      leader.log.time = Timestamp(leader.log.time.rawValue + 1_000)
      if !leader.machine.holdsCompaction { leader.compact() }
      if step % 10 == 0 {
        let outage = step < 120 ? Int.random(in: 0..<5, using: &random) : 4
        store.refuses = {
          if case .upload = $0 { outage < 2 } else if case .commit = $0 { outage == 0 || outage == 2 } else { outage == 0 }
        }
      }
      if step < 120, Int.random(in: 0..<25, using: &random) == 0 {
        leader.machine = TieringMachine(seed: random.next(), pageSegmentCount: 4)
      }
      leader.machine.mutant = mutant
      leader.tick(&store)
      guard let manifest = store.manifest else { continue }
      let stored = manifest.segments.flatMap { store.names.contains($0.name(ofPart: 0)) ? store.records[$0.id] ?? [] : [] }
      if Record.table(stored) != Record.table(history.filter { $0.offset < manifest.endOffset }) { return false }
    }
    return store.manifest?.endOffset == Offset(Int64(history.count))
  }

  @Test func aTopicThatBecomesTieredReplacesABackupThatMissedATombstone() throws {
    var (store, leader) = (Store(), Replica(end: 50))
    let tiering = leader.log.config.tiering
    leader.makeCompacted()
    for _ in 0..<5 { leader.tick(&store) }
    let old = Set(try #require(store.manifest).segments.map(\.id))
    leader.grow(to: 100)
    leader.log.removedTombstonesEnd = Offset(60)
    (leader.log.config.tiering, leader.log.config.backup, leader.log.config.compaction) = (tiering, nil, nil)
    for _ in 0..<5 { leader.tick(&store) }
    let manifest = try #require(store.manifest)
    #expect(!old.isEmpty && old.isDisjoint(with: manifest.segments.map(\.id)))
    #expect(manifest.startOffset == .zero && manifest.endOffset == Offset(100))
  }

  @Test(arguments: [false, true]) func aBackupBecomesTheRemoteLogOnlyIfNothingWasCompacted(wasCompacted: Bool) throws {
    var (store, leader) = (Store(), Replica(end: 50))
    let tiering = leader.log.config.tiering
    leader.makeCompacted()
    for _ in 0..<5 { leader.tick(&store) }
    let backup = try #require(store.manifest)
    if wasCompacted { leader.log.compactedEnd = Offset(40) }
    (leader.log.config.tiering, leader.log.config.backup, leader.log.config.compaction) = (tiering, nil, nil)
    for _ in 0..<5 { leader.tick(&store) }
    let manifest = try #require(store.manifest)
    #expect(!backup.replacesLocalRecords && manifest.replacesLocalRecords && manifest.endOffset == Offset(50))
    #expect(Set(backup.segments.map(\.id)).isDisjoint(with: manifest.segments.map(\.id)) == wasCompacted)
  }

  @Test func aCompactedBackupIsAlwaysATableThatTheLogHad() {
    #expect((0..<200).filter { !self.backupIsRight(seed: $0) } == [])
  }

  #if APUS_MUTANTS
    @Test func aBackupThatMissesTombstonesIsFound() {
      #expect((0..<200).contains { !self.backupIsRight(seed: $0, mutant: .missesTombstones) })
    }
  #endif

  @Test(arguments: [(45, 45, 45), (55, 0, 0), (45, 46, 0)])
  func aCompactedLogThatDivergesOrMissedTombstonesIsDownloadedWhole(end: Int64, removedEnd: Int64, start: Int64) throws {
    var (store, leader, successor) = (Store(), Replica(epochs: [(0, 0), (1, 50)], end: 105), Replica(end: end))
    leader.tick(&store)
    successor.makeCompacted()
    var stored = try #require(store.manifest)
    stored.removedTombstonesEnd = Offset(removedEnd)
    stored.producers = ProducerTable()
    var resumption = Resumption(epoch: LeaderEpoch(2))
    func request() -> TieringMachine.Request? {
      let step = resumption.next(stored, successor.log, markerID: { stored.revision }, mutant: nil)
      return if case .request(let request) = step { request } else { nil }
    }
    if start < end {
      #expect(request() == .verify(stored))
      resumption.noteVerified()
    }
    #expect(request() == .download(stored, from: Offset(start), LeaderEpoch(2)))
  }

  @Test func aBackupWaitsUntilWhatCompactionUsedIsCommitted() {
    var leader = Replica(end: 55)
    leader.makeCompacted()
    (leader.log.lastStableOffset, leader.log.compactedEnd) = (Offset(35), Offset(40))
    var backup = CompactedBackup(epoch: LeaderEpoch(0), RemoteManifest(), leader.log, mutant: nil)
    #expect(backup.next(RemoteManifest(), leader.log, dueEnd: Offset(55)) == nil)
    leader.log.lastStableOffset = Offset(40)
    #expect(backup.next(RemoteManifest(), leader.log, dueEnd: Offset(55)) != nil)
  }

  @Test(arguments: [50, 200], [true, false])
  func anEmptiedLogDeletesUploadsOnlyIfItWasAFormerMember(start: Int64, isUnclean: Bool) throws {
    var (store, successor) = (self.uploaded().0, Replica(end: 10))
    store.manifest?.producers = ProducerTable()
    let stored = try #require(store.manifest)
    successor.log.lineage = LogLineage(start: Offset(start), localStart: Offset(start), end: Offset(start), epochs: LeaderEpochCache())
    successor.log.isUncleanChoice = isUnclean
    switch Resumption(epoch: LeaderEpoch(2)).next(stored, successor.log, markerID: { stored.revision }, mutant: nil) {
    case .commit(let manifest): #expect(!isUnclean && start == 50 && manifest.startOffset == Offset(50))
    case .request(.lead): #expect(!isUnclean && start == 200)
    case .request(let request): #expect(isUnclean && request == .resume(stored.summary, nil, LeaderEpoch(2)))
    }
  }

  @Test(arguments: [false, true])
  func producersThatTheManifestLacksAreReadBeforeItIsContinued(isCompacted: Bool) {
    var (store, successor) = (self.uploaded().0, Replica(epochs: [(0, 0), (1, 105)], end: 155))
    if isCompacted { successor.makeCompacted() }
    store.manifest?.producers = nil
    for _ in 0..<3 { successor.tick(&store) }
    let steps = successor.requests.compactMap { request in
      switch request {
      case .findProducers: "find"
      case .upload: "upload"
      default: nil
      }
    }
    #expect(steps.first == "find" && Set(steps.dropFirst()) == ["upload"])
  }

  @Test func aGapIsReportedAndNothingIsWritten() {
    var (store, leader) = (Store(), Replica(localStart: 50, end: 85))
    leader.tick(&store)
    #expect(leader.status.fault == .missing(Offset(0)..<Offset(50)) && leader.requests == [.load])
  }

  @Test func uploadsGoOnWithoutThePermissionToList() {
    var (store, leader) = (Store { if case .list = $0 { true } else { false } }, Replica(end: 25))
    for _ in 0..<2 { leader.tick(&store) }
    #expect(store.manifest?.endOffset == Offset(20) && leader.status.fault?.kind == .denied)
  }

  @Test func aFollowerAsksOnlyWhenItWantsToDelete() {
    var (store, _) = self.uploaded()
    var follower = Replica(end: 105)
    follower.log.role = .follower
    follower.tick(&store)
    #expect(follower.requests.isEmpty && follower.status.hold == .localRetention)
    follower.log.config.tiering?.localBytes = 1
    for _ in 0..<3 { follower.tick(&store) }
    #expect(follower.requests == store.manifest.map { [.load, .compare($0, Offset(90)..<Offset(100))] })
    #expect(follower.status.hold == .deletionPending)
  }

  @Test func anUnreadableLocalFileIsReported() {
    var replica = Replica(end: 30)
    replica.log.fault = TieringFault(.localDisk, "no time index")
    #expect(replica.status.fault?.kind == .localDisk)
  }
}
