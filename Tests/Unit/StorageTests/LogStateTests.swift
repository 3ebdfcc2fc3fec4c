import Environment
import LogCore
import Model
import NIOCore
import Records
import Testing
import VirtualWorld

@testable import Storage

/// The parts of a `PartitionLog`, each by itself.
@Suite struct LogStateTests {
  // MARK: Start offsets

  @Test func startOffsetsAdvanceTogetherAndFallOnlyToTheEnd() {
    var start = LogStartOffsets(Offset(5))
    let advances = [3, 5, 9].map { start.advance(to: Offset($0)) }
    #expect(advances == [false, false, true])
    #expect(start.readable == Offset(9) && start.local == Offset(9))
    let truncations = [12, 9, 7].map { start.truncate(to: Offset($0)) }
    #expect(truncations == [false, false, true])
    #expect(start.readable == Offset(7) && start.local == Offset(7))
  }

  @Test func theLocalStartFollowsEveryChangeOfTheLogStart() throws {
    var faulty = try FaultyLog()
    func starts() -> [Offset] { [faulty.log.logStartOffset, faulty.log.localLogStartOffset] }
    for _ in 0..<4 { try faulty.log.append(makeBatch(values: [[1]])) }
    try faulty.log.advanceLogStart(to: Offset(3))
    #expect(starts() == [Offset(3), Offset(3)])
    try faulty.closeCleanly()
    try faulty.reopen()
    #expect(starts() == [Offset(3), Offset(3)])
    try faulty.log.truncate(to: Offset(2), now: Timestamp(0))
    #expect(starts() == [Offset(2), Offset(2)])
    try faulty.log.truncateFully(to: Offset(50), now: Timestamp(0))
    #expect(starts() == [Offset(50), Offset(50)])
  }

  // MARK: Durability

  @Test func aNameAddedDuringAFlushNeedsAnotherFlush() {
    var durability = LogDurability(endOffset: .zero, topicID: nil)
    #expect(!durability.needsFlush(upTo: .zero))
    durability.requireSync(of: "/data/t-0", in: "/data")
    let begunAt = durability.directoryVersion
    durability.requireSync(of: "/data/t-0")
    durability.completeFlush(upTo: Offset(4), directoryVersion: begunAt, logEndOffset: Offset(4))
    #expect(durability.unsyncedDirectories == ["/data/t-0", "/data"])
    #expect(durability.needsFlush(upTo: Offset(4)))
    durability.completeFlush(upTo: Offset(4), directoryVersion: durability.directoryVersion, logEndOffset: Offset(4))
    #expect(!durability.needsFlush(upTo: Offset(4)))
  }

  @Test func theWriteAheadLogNeedsATopicIDDurableNamesAndTheSameFileSystem() {
    let id = KafkaUUID(high: 1, low: 2)
    #expect(LogDurability(endOffset: .zero, topicID: nil).writeAheadTopicID == nil)
    let plain = LogDurability(endOffset: .zero, topicID: id)
    #expect(plain.writeAheadTopicID == id)
    var (rolled, external) = (plain, plain)
    rolled.requireSync(of: "/data/t-0")
    external.noteExternal()
    #expect(rolled.writeAheadTopicID == nil)
    #expect(external.writeAheadTopicID == nil)
  }

  @Test func theRecoveryPointStaysAtOrBelowTheFlushedOffset() {
    var durability = LogDurability(endOffset: .zero, topicID: nil)
    func offsets() -> [Int64] { [durability.recoveryPoint.rawValue, durability.flushedOffset.rawValue] }
    durability.completeFlush(upTo: Offset(10), directoryVersion: 0, logEndOffset: Offset(8))
    #expect(offsets() == [0, 8])
    let moves = [5, 4].map { durability.completeCheckpoint(upTo: Offset($0), logEndOffset: Offset(20)) }
    #expect(moves == [true, false])
    #expect(offsets() == [5, 8])
    durability.noteLogStart(Offset(15))
    #expect(offsets() == [8, 8])
    durability.truncate(to: Offset(3))
    #expect(offsets() == [3, 3])
  }

  // MARK: Leader epochs

  @Test func epochsThatChangedDuringACheckpointStayUnwritten() {
    var epochs = LeaderEpochHistory()
    #expect(epochs.unwrittenText == nil)
    epochs.begin(LeaderEpoch(1), at: .zero)
    let written = epochs.unwrittenText
    epochs.begin(LeaderEpoch(2), at: Offset(5))
    epochs.noteWritten(written)
    #expect(epochs.isUnwritten)
    epochs.noteWritten(epochs.unwrittenText)
    #expect(!epochs.isUnwritten)
    // None of these changes anything.
    epochs.noteBatch(of: LeaderEpoch(2), at: Offset(5), logEndOffset: Offset(5))
    epochs.truncate(toEnd: Offset(6))
    epochs.truncate(toStart: .zero)
    #expect(!epochs.isUnwritten)
  }

  // MARK: Replacements

  @Test func oneReplacementIsUnderWayAtATime() {
    var replacement = PendingReplacement()
    let begun = ["a", "b"].map { replacement.begin(markerPath: $0) }
    #expect(begun == [true, false])
    #expect(replacement.isUnderWay(markerPath: "a"))
    #expect(!replacement.isUnderWay(markerPath: "b"))
    replacement.end()
    #expect(!replacement.isUnderWay)
  }

  // MARK: Producer snapshots

  @Test func aCheckpointKeepsTheTwoNewestSnapshotsAndThoseAtSegmentStarts() throws {
    let faulty = try FaultyLog()
    var snapshots = ProducerSnapshots(stored: [Offset(10), Offset(20), Offset(30), Offset(40)], in: "/data/t-0", of: faulty.store)
    snapshots.add(.init(offset: Offset(50), bytes: []))
    let obsolete = snapshots.obsolete(segmentBaseOffsets: [.zero, Offset(20)])
    #expect(obsolete == [Offset(10), Offset(30)])
    // A roll comes while the checkpoint runs.
    snapshots.add(.init(offset: Offset(60), bytes: []))
    snapshots.completeCheckpoint(written: [Offset(50)], removed: obsolete)
    #expect(snapshots.newestStored == Offset(50) && snapshots.newest == Offset(60))
    let paths = snapshots.takeFiles(below: Offset(50))
    #expect(paths == [20, 40].map { faulty.path(LogFileName.name(Offset($0), .producerSnapshot)) })
  }

  @Test func aDamagedSnapshotIsRemovedAndTheOneBeforeItIsUsed() throws {
    let faulty = try FaultyLog()
    var snapshots = ProducerSnapshots(stored: [], in: "/data/t-0", of: faulty.store)
    snapshots.add(.init(offset: Offset(10), bytes: ProducerSnapshot.encode(ProducerTable(endOffset: Offset(10)))))
    snapshots.add(.init(offset: Offset(20), bytes: [1, 2, 3]))
    try snapshots.writePending()
    snapshots.completeCheckpoint(written: [Offset(10), Offset(20)], removed: [])
    var notices: [StorageNotice] = []
    let table = try snapshots.loadNewest(from: .zero, through: Offset(20)) { notices.append($0) }
    #expect(table?.endOffset == Offset(10))
    #expect(notices.count == 1)
    #expect(faulty.disk.contents(of: faulty.path(LogFileName.name(Offset(20), .producerSnapshot))) == nil)
    let tooOld = try snapshots.loadNewest(from: Offset(11), through: Offset(20)) { notices.append($0) }
    #expect(tooOld == nil)
  }

  // MARK: Segments

  /// Segments at 0, 4 and 8, each with two batches of two records.
  private func threeSegments() throws -> FaultyLog {
    var faulty = try FaultyLog()
    for index in 0..<6 {
      if index == 2 || index == 4 { try faulty.log.roll(now: Timestamp(0)) }
      try faulty.log.append(makeBatch(values: [[1], [2]]))
    }
    return faulty
  }

  @Test func segmentsAreFoundByOffsetAndOnlyClosedOnesHaveAPlace() throws {
    let segments = try self.threeSegments().log.segments
    #expect([0, 3, 4, 8, 99].map { segments.index(for: Offset($0)) } == [0, 0, 1, 2, 2])
    #expect([4, 5].map { segments.index(ofBaseOffset: Offset($0)) } == [1, nil])
    #expect([0, 1, 2].map { segments.endOffset(of: $0) } == [Offset(4), Offset(8), Offset(12)])
    #expect(segments.place(of: [.zero, Offset(4)], from: .zero, upTo: Offset(8)) == 0..<2)
    #expect(segments.place(of: [.zero], from: .zero, upTo: Offset(8)) == nil)
    #expect(segments.place(of: [Offset(8)], from: Offset(8), upTo: Offset(12)) == nil)
  }

  @Test func aCutFallsOnABatchBoundaryAndLeavesNoEmptySegment() throws {
    let faulty = try self.threeSegments()
    var segments = faulty.log.segments
    let batchByteCount = Int64(makeBatch(values: [[1], [2]]).readableBytes)
    let inside = try segments.cutPoint(for: Offset(7))
    #expect(inside.index == 1 && inside.position == batchByteCount && inside.endOffset == Offset(6))
    let atStart = try segments.cutPoint(for: Offset(9))
    #expect(atStart.index == 1 && atStart.position == 2 * batchByteCount && atStart.endOffset == Offset(8))
  }

  // MARK: Format

  @Test func onlyTheEpochRuleOutlastsAMigration() {
    func rules(keepsKafkaFormat: Bool, hasKafkaOrigin: Bool) -> [Bool] {
      let format = LogFormat(keepsKafkaFormat: keepsKafkaFormat, hasKafkaOrigin: hasKafkaOrigin)
      return [
        format.epochsMatchCompactedBatches, format.allowsWriteAhead, format.allowsSealing, format.toleratesTornFiles,
        format.cleanShutdownCoversMetadataLog, !format.usesSwapFiles, !format.createsIndexesWithSegment, !format.completesIndexesOnClose,
        !format.storesEpochsOnTruncation,
      ]
    }
    #expect(!rules(keepsKafkaFormat: false, hasKafkaOrigin: false).contains(false))
    #expect(!rules(keepsKafkaFormat: true, hasKafkaOrigin: true).contains(true))
    let finalized = rules(keepsKafkaFormat: false, hasKafkaOrigin: true)
    #expect(finalized.lastIndex(of: false) == 0)
  }
}
