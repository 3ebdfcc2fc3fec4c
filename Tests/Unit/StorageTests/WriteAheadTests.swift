import Base
import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import Testing
import VirtualWorld

@Suite struct WriteAheadTests {
  private let segment = "/data/t-0/" + FaultyLog.segment

  @Test func oneSyncMakesManyPartitionsDurable() throws {
    var node = try WriteAheadFixture(count: 5)
    let before = node.disk.syncCount
    #expect(try node.commit() == [Bool](repeating: true, count: 5))
    #expect(node.disk.syncCount == before + 1 && node.disk.durableContents(of: self.segment) == [])
    let written = try node.logs[4].readAll()
    try node.losePower()
    try node.losePower()
    for index in 0..<5 { #expect(try node.logs[index].readAll() == written) }
  }

  @Test(arguments: [false, true]) func afterAShutdownTheSegmentsHoldEverything(isOffline: Bool) throws {
    var node = try WriteAheadFixture()
    try node.commit()
    let written = try node.logs[0].readAll()
    if isOffline { node.logs[0].takeOffline("too many open files") } else { try node.logs[0].closeCleanly() }
    try node.store.closeCleanly()
    node.disk.losePower(modes: [.all])
    #expect(node.disk.contents(of: self.segment) == written)
    #expect(!node.disk.names(in: "/data").contains { $0.hasSuffix(".wal") })
  }

  @Test(arguments: [WriteAheadFixture.topicID, KafkaUUID(high: 3, low: 4)])
  func aRecreatedPartitionGetsNoOldRecords(topicID: KafkaUUID) throws {
    var node = try WriteAheadFixture()
    try node.commit()
    try node.logs[0].delete(id: topicID).mark()
    node.logs[0] = try node.create(0, topicID: topicID)
    try node.losePower()
    #expect(node.logs[0].logEndOffset == .zero)
  }

  @Test func aCompactedSegmentIsNotOverwrittenEvenIfItsRecoveryPointIsLost() throws {
    var node = try WriteAheadFixture(config: LogConfig(compaction: CompactionConfig()))
    for value in 0..<5 {
      var builder = RecordBatchBuilder()
      try builder.append(timestamp: Timestamp(1), key: ByteBuffer(string: "k"), value: ByteBuffer(string: "\(value)"))
      try node.commit(try builder.finish(using: Compressor()))
    }
    let original = try node.logs[0].readAll()
    try node.logs[0].roll(now: Timestamp(0))
    try node.logs[0].flush()
    try node.logs[0].checkpoint()
    let candidate = try #require(try node.logs[0].compactionCandidate(highWatermark: Offset(5), now: Timestamp(0)))
    let rewrite = try #require(try node.logs[0].beginCompaction(candidate, memory: 1 << 16, loadFactor: 0.9, now: Timestamp(0)))
    _ = try node.logs[0].complete(rewrite)
    let compacted = try node.logs[0].readAll()
    node.disk.corrupt("/data/" + LogDirectoryFile.recoveryPoints, at: 0)
    try node.losePower()
    #expect(try node.logs[0].readAll() == compacted && compacted.count < original.count)
  }

  @Test func aFullFileTakesNoRecordsUntilACheckpoint() throws {
    var node = try WriteAheadFixture()
    let batch = makeBatch(values: [[UInt8](repeating: 7, count: 1000)])
    for _ in 0..<3 { #expect(try node.commit(batch) == [true]) }
    #expect(try node.commit(batch) == [false])
    try node.checkpoint()
    #expect(node.store.writeAhead.isEmpty)
    #expect(try node.commit(batch) == [true])
  }

  @Test func aFullDiskLeavesTheFlushToTheSegment() throws {
    var node = try WriteAheadFixture()
    node.disk.setCapacity(node.disk.usedByteCount + 100)
    #expect(try node.commit() == [false])
    try node.logs[0].flush()
    node.disk.makeWell()
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(1))
  }

  @Test func atMostHalfOfTheOpenFilesAreHeld() throws {
    var node = try WriteAheadFixture(count: 20)
    #expect(try node.commit().count { $0 } == 12)
  }

  @Test func aFailedSegmentSyncKeepsTheEntries() throws {
    var node = try WriteAheadFixture()
    try node.commit()
    node.disk.inject(DiskFault(.sync, .io, pathSuffix: ".log"))
    for _ in 0..<2 { #expect(throws: DiskError.self) { try node.checkpoint() } }
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(1))
  }

  @Test(arguments: [LogDirectoryFile.synced, LogDirectoryFile.cleanShutdown])
  func entriesAreDiscardedIfAnOlderReleaseRanSince(marker: String) throws {
    var node = try WriteAheadFixture()
    try node.commit()
    node.disk.losePower(modes: [.all])
    try SmallFile.replace("/data/" + marker, with: LogDirectoryFile.text(brokerEpoch: BrokerEpoch(9)), on: node.disk)
    try node.reopen()
    #expect(node.logs[0].logEndOffset == .zero && node.store.notices == [.writeAheadDiscarded(path: "/data")])
    // That release's marker does not count against new entries.
    try node.checkpoint()
    #expect(try node.commit() == [true])
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(1))
    #expect(node.store.syncedBrokerEpoch == (marker == LogDirectoryFile.synced ? BrokerEpoch(9) : nil))
  }

  @Test func aDamagedOrShortFileGivesItsIntactEntries() throws {
    var node = try WriteAheadFixture()
    for _ in 0..<3 { try node.commit() }
    let file = try #require(node.disk.contents(of: "/data/apus-0.wal"))
    let all = try #require(WriteAheadFormat.decode([file])?.entries)
    let blockByteCount = 76 + all[0].bytes.readableBytes
    for position in file.indices {
      var damaged = file
      damaged[position] ^= 0x80
      let block = max(0, position - 20) / blockByteCount
      #expect(WriteAheadFormat.decode([Array(file[..<position])])?.entries == Array(all.prefix(block)))
      let contents = try #require(WriteAheadFormat.decode([damaged]))
      #expect(contents.entries == all.indices.filter { position >= 20 && $0 != block }.map { all[$0] })
      #expect(contents.isDamaged == ((4..<8).contains(position) || position >= 20 && block < 2))
    }
  }

  @Test func aCorruptBlockEndsTheClaimToBeComplete() throws {
    var node = try WriteAheadFixture()
    try node.store.noteSynced(since: BrokerEpoch(9))
    for _ in 0..<2 { try node.commit() }
    node.disk.corrupt("/data/apus-0.wal", at: 100)
    try node.losePower()
    #expect(node.store.notices == [.writeAheadDamaged(path: "/data")] && node.store.syncedBrokerEpoch == nil)
    try node.losePower()
    #expect(node.store.syncedBrokerEpoch == nil)
  }

  @Test(arguments: [1, 2]) func aSegmentThatCannotBeWrittenKeepsItsEntries(failedStarts: Int) throws {
    var node = try WriteAheadFixture(count: 2)
    try node.commit()
    for _ in 0..<failedStarts {
      node.disk.losePower(modes: [.all])
      node.disk.inject(DiskFault(.open, .permissionDenied, pathSuffix: self.segment))
      node.store = try WriteAheadFixture.open(node.disk)
      #expect(node.disk.contents(of: self.segment) == [] && node.disk.contents(of: "/data/t-1/" + FaultyLog.segment)?.isEmpty == false)
    }
    let opened = try PartitionLog.open(
      in: node.store, topicPartition: WriteAheadFixture.partition(0), config: node.config, now: Timestamp(0))
    #expect(opened.log.logEndOffset == Offset(1) && !node.disk.names(in: "/data").contains { $0.hasSuffix(".wal") })
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(1))
  }

  /// Leaves one record in the pending file.
  private func withoutTopicID() throws -> WriteAheadFixture {
    var node = try WriteAheadFixture()
    try node.store.noteSynced(since: BrokerEpoch(9))
    try node.commit()
    node.disk.losePower(modes: [.all])
    try node.disk.removeFile("/data/t-0/" + LogFileName.partitionMetadata)
    node.store = try WriteAheadFixture.open(node.disk)
    try #require(node.disk.names(in: "/data").contains(LogDirectoryFile.pendingWriteAhead))
    return node
  }

  @Test func entriesWaitForAMissingTopicID() throws {
    var node = try self.withoutTopicID()
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(1))
  }

  @Test func entriesWaitForADirectoryThatWasMovedAway() throws {
    var node = try WriteAheadFixture()
    try node.commit()
    node.store.noteHighWatermark(Offset(1), of: WriteAheadFixture.partition(0))
    try node.store.writeCheckpoints()
    node.disk.losePower(modes: [.all])
    try node.disk.rename("/data/t-0", to: "/data/moved")
    node.store = try WriteAheadFixture.open(node.disk)
    try node.disk.rename("/data/moved", to: "/data/t-0")
    try node.disk.syncDirectory("/data")
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(1))
  }

  @Test func entriesWaitForSegmentsThatWereMovedAway() throws {
    var node = try WriteAheadFixture()
    try node.commit()
    node.store.noteHighWatermark(Offset(1), of: WriteAheadFixture.partition(0))
    try node.store.writeCheckpoints()
    node.disk.losePower(modes: [.all])
    try node.disk.rename(self.segment, to: "/data/t-0/moved")
    node.store = try WriteAheadFixture.open(node.disk)
    var report = RecoveryReport(topicPartition: WriteAheadFixture.partition(0), wasClean: true, recoveryPoint: .zero)
    #expect(throws: StorageError.incomplete(path: "/data/t-0", logEndOffset: .zero, syncedOffset: Offset(1))) {
      _ = try PartitionLog.open(
        in: node.store, topicPartition: WriteAheadFixture.partition(0), config: node.config, now: Timestamp(0), mustBeComplete: true,
        report: &report)
    }
    try node.disk.rename("/data/t-0/moved", to: self.segment)
    try node.disk.syncDirectory("/data/t-0")
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(1))
  }

  @Test func aCorruptPendingFileEndsTheClaimToBeComplete() throws {
    var node = try self.withoutTopicID()
    node.disk.corrupt("/data/" + LogDirectoryFile.pendingWriteAhead, at: 100)
    try node.losePower()
    #expect(node.store.notices == [.writeAheadDamaged(path: "/data")] && node.store.syncedBrokerEpoch == nil)
  }

  @Test func pendingEntriesOfADeletedPartitionEndWithACleanShutdown() throws {
    let node = try self.withoutTopicID()
    try node.disk.removeTree("/data/t-0")
    try node.store.closeCleanly()
    let store = try WriteAheadFixture.open(node.disk)
    #expect(store.wasClosedCleanly && store.notices == [])
  }

  @Test func aNewerFormatStopsTheStart() throws {
    let node = try WriteAheadFixture()
    var header = ByteBuffer(bytes: try #require(node.disk.contents(of: "/data/apus-0.wal")))
    header.setInteger(UInt32(2), at: 8)
    header.setInteger(Array(header.readableBytesView[4...]).withUnsafeBytes { CRC32C.checksum($0) }, at: 0)
    try SmallFile.replace("/data/apus-0.wal", with: Array(header.readableBytesView), on: node.disk)
    node.disk.killProcess()
    let error = #expect(throws: StorageError.self) { try WriteAheadFixture.open(node.disk) }
    #expect(error?.description.contains("the write-ahead log has an unknown format") == true)
  }

  @Test func onlySmallFlushesOfASmallGroupAreCopied() {
    let config = WriteAheadConfig(byteCount: 1 << 20, entryByteCountMax: 100)
    #expect(config.select([100, nil, 101, 1], canSyncFileSystem: true) == [0, 3])
    let many = [Int?](repeating: 100, count: 70)
    #expect(config.select(many, canSyncFileSystem: true) == [])
    #expect(config.select(many, canSyncFileSystem: false) == Array(0..<64))
  }
}
