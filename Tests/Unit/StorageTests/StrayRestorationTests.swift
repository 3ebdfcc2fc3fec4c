import Base
import Environment
import LogCore
import Model
import Records
import Storage
import Testing
import VirtualWorld

@Suite struct StrayRestorationTests {
  private let partition: TopicPartition = WriteAheadFixture.partition(0)
  private let stray: String = "/data/t-0.0123456789abcdef-stray"

  /// A stray of 12 records with a gap, and a current log of 3 whose last record is only in the write-ahead log.
  private func conflict(strayTopicID: KafkaUUID = WriteAheadFixture.topicID, seed: UInt64 = 1) throws -> WriteAheadFixture {
    var node = try WriteAheadFixture(count: 0, config: LogConfig(segmentBytes: 600), seed: seed)
    var log = try node.create(0, topicID: strayTopicID)
    for index in 0..<12 {
      let batch = makeBatch(
        values: [[UInt8](repeating: UInt8(index), count: 100)], producerID: 7, producerEpoch: 0, baseSequence: Int32(index),
        baseOffset: Int64(index < 5 ? index : index + 8), leaderEpoch: Int32(index / 4))
      _ = try log.appendAsFollower(batch, now: Timestamp(0))
    }
    try log.closeCleanly()
    try node.store.syncEverything()
    try node.disk.rename("/data/t-0", to: self.stray)
    node.logs = [try node.create(0)]
    for _ in 0..<2 { try node.commit() }
    try node.logs[0].advanceLogStart(to: Offset(1))
    try node.logs[0].checkpoint()
    try node.store.writeCheckpoints()
    try #require(try node.commit() == [true])
    node.disk.losePower(modes: [.all])
    return node
  }

  @discardableResult
  private func restore(on disk: FaultyDisk, leaderEpoch: Int32 = 2, seed: UInt64 = 1) throws -> StrayRestoration.Outcome {
    let store = try WriteAheadFixture.open(disk)
    let restoration = try StrayRestoration([store], on: disk)
    let target = StrayRestoration.Target(
      partition: self.partition, topicID: WriteAheadFixture.topicID, leaderEpoch: LeaderEpoch(leaderEpoch))
    try restoration.prepare(stray: self.stray, for: target)
    var generator = SeededGenerator(seed: seed)
    let outcome = try restoration.restore(
      StoredLog(at: self.stray, on: disk), in: store, as: target, now: Timestamp(0), generator: &generator)
    try store.closeCleanly()
    return outcome
  }

  private func recordCounts(on disk: FaultyDisk) throws -> [Int64] {
    try disk.names(in: "/data").filter { LogFileName.isStrayDirectory($0) }.map { try StoredLog(at: "/data/" + $0, on: disk).recordCount }
  }

  private func batches(_ node: inout WriteAheadFixture) throws -> [BatchHeader] {
    try node.losePower()
    return headers(in: try node.logs[0].readAll())
  }

  private let offsets: [Int64] = Array(0..<5) + Array(13..<20)

  @Test func aGapMayHaveHeldATombstone() throws {
    var node = try self.conflict()
    try self.restore(on: node.disk)
    _ = try self.batches(&node)
    #expect(node.logs[0].compactionMarks?.removedTombstonesEnd == Offset(14))
  }

  @Test(arguments: [false, true])
  func aCrashAtAnyPointLosesNoRecordAndStartsNoEmptyLog(isForeign: Bool) throws {
    var count = 0
    while true {
      var node = try self.conflict(strayTopicID: isForeign ? KafkaUUID(high: 8, low: 9) : WriteAheadFixture.topicID, seed: UInt64(count))
      node.disk.failPower(afterChanges: count)
      _ = try? self.restore(on: node.disk)
      let wasInterrupted = node.disk.isOff
      node.disk.losePower()
      var isRestored = false
      if try node.disk.kind(of: "/data/t-0") == nil {
        node.store = try WriteAheadFixture.open(node.disk)
        let error = #expect(throws: StorageError.self) { _ = try node.create(0) }
        #expect(error?.description.contains("`apus storage restore` was interrupted") == true)
      } else {
        try node.reopen()
        isRestored = node.logs[0].logEndOffset == Offset(20)
        #expect(isRestored || node.logs[0].logEndOffset == Offset(3), "change \(count)")
      }
      node.disk.killProcess()
      if !isRestored { try self.restore(on: node.disk, seed: 2) }
      let found = try self.batches(&node).map { $0.baseOffset.rawValue }
      #expect(found == self.offsets, "change \(count)")
      #expect(try self.recordCounts(on: node.disk).sorted() == (isForeign ? [3, 12] : [3]), "change \(count)")
      if !wasInterrupted { break }
      count += 1
    }
    #expect(count > 30)
  }

  @Test func aCopyForAnotherTopicHasNoLaterEpochAndNoProducers() throws {
    var node = try self.conflict(strayTopicID: KafkaUUID(high: 8, low: 9))
    #expect(try self.restore(on: node.disk, leaderEpoch: 0).wasCopied)
    let epochs = try self.batches(&node).map { $0.partitionLeaderEpoch.rawValue }
    #expect(epochs == [Int32](repeating: 0, count: 12))
    let result = try node.logs[0].append(makeBatch(values: [[1]], producerID: 7, producerEpoch: 0, baseSequence: 0))
    #expect(!result.isDuplicate && result.baseOffset == Offset(20))
  }

  @Test func aCorruptBatchCostsOnlyItsOwnRecords() throws {
    var node = try self.conflict()
    let segment = self.stray + "/" + FaultyLog.segment
    node.disk.corrupt(segment, at: 100)
    let before = node.disk.contents(of: segment)
    #expect(try self.restore(on: node.disk).wasCopied)
    let found = try self.batches(&node).map { $0.baseOffset.rawValue }
    #expect(found == Array(self.offsets.dropFirst()))
    #expect(node.disk.contents(of: segment) == before)
  }

  @Test func aFullDiskChangesNeitherLog() throws {
    var node = try self.conflict(strayTopicID: KafkaUUID(high: 8, low: 9))
    node.disk.setCapacity(node.disk.usedByteCount + 1000)
    let error = #expect(throws: StorageError.self) { try self.restore(on: node.disk) }
    #expect(error?.description.contains("no space left") == true)
    node.disk.makeWell()
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(3))
    #expect(try self.recordCounts(on: node.disk) == [12])
  }

  @Test func onlyAStrayThatIsKnownToAddNothingMayBeDeleted() {
    let own = NodeID(1)
    let assignments: [[NodeID]?] = [nil, [own], [NodeID(2)], [own, NodeID(2)]]
    for bits in 0..<32 {
      for replicas in assignments {
        var facts = StrayState.Facts()
        facts.replicas = replicas
        (facts.hasRecords, facts.isDamaged, facts.hasUnrelatedFiles) = (bits & 1 != 0, bits & 2 != 0, bits & 4 != 0)
        (facts.strayHasMore, facts.currentHasMore) = (bits & 8 != 0, bits & 16 != 0)
        let state = StrayState(facts, on: own)
        let hasUnservedRecords = facts.hasRecords && (facts.strayHasMore || replicas == nil)
        if hasUnservedRecords || facts.isDamaged || facts.hasUnrelatedFiles { #expect(state.mayBeOnlyCopy, "\(facts)") }
        let isSafe = replicas == [own] && facts.strayHasMore && !facts.currentHasMore
        #expect((state == .restorable) == isSafe, "\(facts)")
      }
    }
  }
}
