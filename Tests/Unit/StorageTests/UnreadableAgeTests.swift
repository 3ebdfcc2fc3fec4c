import Compression
import Environment
import LogCore
import Model
import Storage
import Testing
import VirtualWorld

/// Retention must not take a segment for older than it is because its newest batch cannot be read. Another replica may have that batch.
@Suite struct UnreadableAgeTests {
  private static let timeIndex = "00000000000000000000.timeindex"
  private static let config = LogConfig(indexIntervalBytes: 300, retentionAge: .seconds(10))

  /// A closed segment of 50 batches, written at 5 s. All are dated 1 s, except for `newest`, which is dated 49 s and expires at 59 s.
  private func closedSegment(newest: Int) throws -> (log: FaultyLog, position: Int) {
    var faulty = try FaultyLog(Self.config)
    for index in 0..<50 {
      try faulty.log.append(makeBatch(values: [[UInt8](repeating: 1, count: 100)], baseTimestamp: index == newest ? 49_000 : 1_000))
    }
    try faulty.log.roll(now: Timestamp(5_000))
    try faulty.log.flush()
    try faulty.log.checkpoint()
    return (faulty, try faulty.log.readAll().count / 50 * newest)
  }

  /// The first pass may fail on the corrupt batch.
  private func deletes(_ faulty: inout FaultyLog, at now: Int64) throws -> Bool {
    _ = try? faulty.log.beginRetention(highWatermark: Offset(50), now: Timestamp(now))
    return try faulty.log.beginRetention(highWatermark: Offset(50), now: Timestamp(now)) != nil
  }

  private func restart(_ faulty: inout FaultyLog, at now: Int64, _ config: LogConfig = Self.config, mutant: EngineMutant? = nil) throws {
    faulty.store = try FaultyLog.directory(faulty.disk, mutant: mutant)
    (faulty.log, faulty.report) = try PartitionLog.open(
      in: faulty.store, topicPartition: faulty.partition, config: config, now: Timestamp(now))
  }

  private func scrub(_ faulty: inout FaultyLog) throws {
    let scrub = try #require(try faulty.log.beginScrub(from: .zero, now: Timestamp(5_000)))
    while case .working = try scrub.step(byteCount: 1 << 20) {}
    try faulty.log.endScrub(scrub)
  }

  private func lookUpOffset(_ faulty: inout FaultyLog) {
    _ = try? faulty.log.read(from: Offset(7), maxBytes: 1, upTo: Offset(50), minOneBatch: true)
  }

  @Test func aDiskThatCannotBeReadForAMoment() throws {
    var (faulty, _) = try self.closedSegment(newest: 49)
    for suffix in [".index"] + Array(repeating: ".log", count: 50) { faulty.disk.inject(DiskFault(.read, .io, pathSuffix: suffix)) }
    self.lookUpOffset(&faulty)
    #expect(faulty.log.takeNotices().contains { if case .indexRebuilt = $0 { true } else { false } })
    faulty.disk.makeWell()
    #expect(try !self.deletes(&faulty, at: 59_000))
    #expect(try self.deletes(&faulty, at: 59_001))
  }

  @Test(arguments: [false, true]) func aRebuiltIndexKeepsTheLargestTimestamp(readsFirst: Bool) throws {
    var (faulty, position) = try self.closedSegment(newest: 20)
    try faulty.closeCleanly()
    faulty.disk.corrupt(faulty.path(FaultyLog.segment), at: position + 16)
    try faulty.disk.removeFile(faulty.path(FaultyLog.index))
    for _ in 0..<2 {
      try self.restart(&faulty, at: 5_000)
      if readsFirst { self.lookUpOffset(&faulty) }
      #expect(try !self.deletes(&faulty, at: 59_000))
      try faulty.closeCleanly()
    }
  }

  #if APUS_MUTANTS
    @Test(arguments: [EngineMutant?.none, .forgetsUnreadableTimes]) func aRebuildThatForgetsTimesIsFound(mutant: EngineMutant?) throws {
      var (faulty, position) = try self.closedSegment(newest: 20)
      try faulty.closeCleanly()
      faulty.disk.corrupt(faulty.path(FaultyLog.segment), at: position + 16)
      try faulty.disk.removeFile(faulty.path(FaultyLog.index))
      try self.restart(&faulty, at: 5_000, mutant: mutant)
      self.lookUpOffset(&faulty)
      #expect(try self.deletes(&faulty, at: 59_000) == (mutant != nil))
    }
  #endif

  /// Nothing tells the batch's timestamp any more. It can be an hour ahead of the last write.
  @Test func aLostTimeIndexAndACorruptLastHeader() throws {
    var (faulty, position) = try self.closedSegment(newest: 49)
    try faulty.closeCleanly()
    faulty.disk.corrupt(faulty.path(FaultyLog.segment), at: position + 16)
    try faulty.disk.removeFile(faulty.path(Self.timeIndex))
    for _ in 0..<2 {
      try self.restart(&faulty, at: 5_000)
      #expect(try !self.deletes(&faulty, at: 3_615_000))
      #expect(try self.deletes(&faulty, at: 3_615_001))
      try faulty.closeCleanly()
    }
  }

  /// The bytes are the magic, a byte of the largest timestamp and a byte of a record.
  @Test(arguments: [16, 41, 80], [false, true]) func aCorruptBatchInTheMiddleAcrossRestarts(corruptByte: Int, crashes: Bool) throws {
    var (faulty, position) = try self.closedSegment(newest: 20)
    try faulty.store.writeCheckpoints()
    if crashes { faulty.disk.killProcess() } else { try faulty.closeCleanly() }
    faulty.disk.corrupt(faulty.path(FaultyLog.segment), at: position + corruptByte)
    try faulty.disk.removeFile(faulty.path(Self.timeIndex))
    for _ in 0..<3 {
      try self.restart(&faulty, at: 5_000)
      #expect(faulty.log.logEndOffset == Offset(50))
      #expect(try !self.deletes(&faulty, at: 3_615_000))
      try faulty.closeCleanly()
    }
    try self.restart(&faulty, at: 5_000)
    #expect(try faulty.log.offset(forTimestamp: Timestamp(1_000), upTo: Offset(50), using: .init())?.offset == .zero)
    #expect(try self.deletes(&faulty, at: 3_615_001))
  }

  @Test func aTopicWithoutALimitOnTimestampsKeepsTheSegmentUntilItIsScrubbedWhole() throws {
    var (faulty, position) = try self.closedSegment(newest: 20)
    var config = Self.config
    config.timestampAfterMaxMs = .max
    try faulty.closeCleanly()
    faulty.disk.corrupt(faulty.path(FaultyLog.segment), at: position + 80)
    try faulty.disk.removeFile(faulty.path(Self.timeIndex))
    try self.restart(&faulty, at: 5_000, config)
    try self.scrub(&faulty)
    #expect(try !self.deletes(&faulty, at: 1 << 60))
    try faulty.closeCleanly()
    // The same bits flip back.
    faulty.disk.corrupt(faulty.path(FaultyLog.segment), at: position + 80)
    try self.restart(&faulty, at: 5_000, config)
    #expect(try !self.deletes(&faulty, at: 1 << 60))
    try self.scrub(&faulty)
    #expect(try !self.deletes(&faulty, at: 59_000))
    #expect(try self.deletes(&faulty, at: 59_001))
  }

  @Test(arguments: [16, 80]) func aRecoveryThatPassesOverTheLastBatch(corruptByte: Int) throws {
    var (faulty, position) = try self.closedSegment(newest: 49)
    try faulty.store.writeCheckpoints()
    faulty.disk.killProcess()
    faulty.disk.corrupt(faulty.path(FaultyLog.segment), at: position + corruptByte)
    try self.restart(&faulty, at: 5_000)
    #expect(faulty.report.notices.contains { if case .syncedDataDamaged = $0 { true } else { false } })
    #expect(try !self.deletes(&faulty, at: 59_000))
    #expect(try self.deletes(&faulty, at: 3_615_001))
  }
}
