import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import Testing
import VirtualWorld

/// Committed records go in a resync, after an unclean election, and in a power loss with `flush.policy=os`.
@Suite struct GivenUpRecordsTests {
  /// One segment for each key.
  private func committedLog(keys: String, config: LogConfig = LogConfig()) throws -> FaultyLog {
    var faulty = try FaultyLog(config)
    for key in keys {
      var builder = RecordBatchBuilder()
      try builder.append(timestamp: Timestamp(1), key: ByteBuffer(string: "\(key)"), value: ByteBuffer(string: "value"))
      try faulty.log.roll(now: Timestamp(0))
      try faulty.log.append(try builder.finish(using: Compressor()))
    }
    try faulty.log.flush()
    faulty.store.noteHighWatermark(faulty.log.logEndOffset, of: faulty.partition)
    try faulty.store.writeCheckpoints()
    return faulty
  }

  private func highWatermarkAfterNewRecords(_ faulty: inout FaultyLog) throws -> Offset? {
    try faulty.log.append(makeBatch(values: [[1], [2], [3]]))
    try faulty.log.flush()
    faulty.disk.losePower(modes: [.all])
    try faulty.reopen()
    return faulty.store.checkpointedHighWatermark(of: faulty.partition)
  }

  @Test func aSliceThatWasCutNeverShowsLaterRecords() throws {
    var faulty = try FaultyLog(LogConfig())
    for value in UInt8(1)...3 { try faulty.log.append(makeBatch(values: [[value]])) }
    let slice = try faulty.log.read(from: Offset(1), maxBytes: 1 << 20, upTo: Offset(3), minOneBatch: true)
    // The second cut takes the segment that has followed the first.
    for _ in 0..<2 {
      try faulty.log.truncate(to: Offset(1), now: Timestamp(0))
      for value in UInt8(4)...5 { try faulty.log.append(makeBatch(values: [[value]])) }
      #expect(try slice.file?.byteCount() == slice.position)
    }
    try faulty.log.flush()
    faulty.disk.losePower(modes: [.all])
    try faulty.reopen()
    #expect(faulty.log.logEndOffset == Offset(3))
  }

  @Test(arguments: [Offset(0), Offset(1)]) func recordsAfterATruncationDoNotPassForCommitted(end: Offset) throws {
    var faulty = try self.committedLog(keys: "abc")
    try faulty.log.truncate(to: end, now: Timestamp(0))
    #expect(try self.highWatermarkAfterNewRecords(&faulty) == end)
  }

  @Test func recordsAfterALostTailDoNotPassForCommitted() throws {
    var faulty = try self.committedLog(keys: "a")
    try faulty.log.append(makeBatch(values: [[1], [2]]))
    faulty.store.noteHighWatermark(Offset(3), of: faulty.partition)
    try faulty.store.writeCheckpoints()
    faulty.disk.losePower(modes: [.all])
    try faulty.reopen()
    try faulty.store.writeLoweredHighWatermarks()
    #expect(try self.highWatermarkAfterNewRecords(&faulty) == Offset(1))
  }

  private func compactedLog() throws -> FaultyLog {
    var faulty = try self.committedLog(keys: "abac", config: LogConfig(compaction: CompactionConfig()))
    try faulty.log.checkpoint()
    let candidate = try #require(try faulty.log.compactionCandidate(highWatermark: Offset(4), now: Timestamp(9)))
    let rewrite = try #require(try faulty.log.beginCompaction(candidate, memory: 1 << 16, loadFactor: 0.9, now: Timestamp(9)))
    _ = try faulty.log.complete(rewrite)
    faulty.disk.losePower(modes: [.all])
    try faulty.reopen()
    return faulty
  }

  @Test(arguments: [(2, 0), (3, 3)]) func aLogIsEmptiedOnlyIfCompactionHasUsedTheRecords(offset: Int64, end: Int64) throws {
    var faulty = try self.compactedLog()
    try faulty.log.giveUpRecords(from: Offset(offset), now: Timestamp(9))
    #expect(faulty.log.logEndOffset == Offset(end))
  }

  @Test(arguments: [false, true]) func aCrashWhileItRestartsAtItsEndKeepsThatEnd(losesPower: Bool) throws {
    for changeCount in 0..<200 {
      var faulty = try self.committedLog(keys: "abc")
      faulty.disk.failPower(afterChanges: changeCount)
      if (try? faulty.log.restart(at: Offset(3), now: Timestamp(9))) != nil { return #expect(changeCount > 5) }
      if losesPower { faulty.disk.losePower(modes: [.all]) } else { faulty.disk.killProcess() }
      try faulty.reopen()
      #expect(faulty.log.logEndOffset == Offset(3) && [0, 3].contains(faulty.log.logStartOffset.rawValue), "after \(changeCount) changes")
    }
    Issue.record("it was never emptied")
  }

  @Test func aCrashWhileACompactedLogRestartsLeavesNoPartOfIt() throws {
    for changeCount in 0..<200 {
      var faulty = try self.compactedLog()
      faulty.disk.failPower(afterChanges: changeCount)
      if (try? faulty.log.restart(at: .zero, now: Timestamp(9))) != nil { return #expect(changeCount > 5) }
      faulty.disk.killProcess()
      try faulty.reopen()
      #expect([0, 4].contains(faulty.log.logEndOffset.rawValue), "after \(changeCount) changes")
    }
    Issue.record("it was never emptied")
  }

  @Test func aLogThatHasNoRoomToRestartStaysAsItWas() throws {
    var faulty = try self.committedLog(keys: "abc")
    faulty.disk.setCapacity(faulty.disk.usedByteCount)
    #expect(throws: StorageError.self) { try faulty.log.restart(at: Offset(3), now: Timestamp(9)) }
    #expect(faulty.log.state == .online && faulty.log.logStartOffset == .zero)
  }

  @Test(arguments: [false, true]) func aCrashWhileItIsEmptiedLeavesNoPartOfIt(losesPower: Bool) throws {
    for changeCount in 0..<200 {
      var faulty = try self.compactedLog()
      faulty.disk.failPower(afterChanges: changeCount)
      if (try? faulty.log.giveUpRecords(from: Offset(2), now: Timestamp(9))) != nil { return #expect(changeCount > 5) }
      if losesPower { faulty.disk.losePower(modes: [.all]) } else { faulty.disk.killProcess() }
      try faulty.reopen()
      if faulty.log.logEndOffset > Offset(2) { try faulty.log.giveUpRecords(from: Offset(2), now: Timestamp(9)) }
      #expect(faulty.log.logEndOffset == .zero, "after \(changeCount) changes")
      try faulty.log.append(makeBatch(values: [[1]]))
      faulty.disk.killProcess()
      try faulty.reopen()
      #expect(faulty.log.logEndOffset == Offset(1), "after \(changeCount) changes")
    }
    Issue.record("it was never emptied")
  }
}
