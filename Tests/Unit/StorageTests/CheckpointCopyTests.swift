import Environment
import LogCore
import Model
import Storage
import Testing
import VirtualWorld

@Suite struct CheckpointCopyTests {
  private static let checkpoint = "/data/" + LogDirectoryFile.logStartOffsets
  private static let copy = "/data/" + LogDirectoryFile.logStartCopy

  /// Ten records in one segment, of which six are deleted.
  private static func shortenedLog() throws -> FaultyLog {
    var faulty = try FaultyLog()
    try faulty.store.noteSynced(since: BrokerEpoch(1))
    for _ in 0..<10 { try faulty.log.append(makeBatch(values: [[1]])) }
    try faulty.log.flush()
    try faulty.log.advanceLogStart(to: Offset(6))
    try faulty.store.writeCheckpoints()
    return faulty
  }

  @Test(arguments: [false, true]) func aDeletionOutlastsItsCheckpoint(isCorrupt: Bool) throws {
    var faulty = try Self.shortenedLog()
    for _ in 0..<2 {
      faulty.disk.losePower(modes: [.all])
      if isCorrupt { faulty.disk.corrupt(Self.checkpoint, at: 0) } else { try faulty.disk.removeFile(Self.checkpoint) }
      try faulty.reopen()
      #expect(faulty.log.logStartOffset == Offset(6))
      #expect(faulty.store.notices.contains { "\($0)".contains("restored from its copy") })
      try faulty.store.writeCheckpoints()
    }
  }

  @Test func theCopyIsLoweredBeforeOffsetsAreUsedAgain() throws {
    var faulty = try Self.shortenedLog()
    try faulty.log.truncateFully(to: Offset(2), now: Timestamp(0))
    for _ in 0..<8 { try faulty.log.append(makeBatch(values: [[2]])) }
    try faulty.log.flush()
    faulty.disk.losePower(modes: [.all])
    try faulty.disk.removeFile(Self.checkpoint)
    try faulty.reopen()
    #expect(faulty.log.logStartOffset == Offset(2) && faulty.log.logEndOffset == Offset(10))
  }

  @Test func theCopyIsDiscardedAfterAnEarlierRelease() throws {
    var faulty = try Self.shortenedLog()
    try faulty.closeCleanly()
    try SmallFile.replace("/data/" + LogDirectoryFile.synced, with: LogDirectoryFile.text(brokerEpoch: BrokerEpoch(2)), on: faulty.disk)
    try faulty.disk.removeFile(Self.checkpoint)
    try faulty.reopen()
    #expect(faulty.log.logStartOffset == .zero && faulty.disk.contents(of: Self.copy) == nil)
  }

  @Test func aFullDiskKeepsNoOutdatedCopy() throws {
    var faulty = try Self.shortenedLog()
    try faulty.log.advanceLogStart(to: Offset(8))
    faulty.disk.inject(DiskFault(.write, .noSpace, pathSuffix: LogDirectoryFile.logStartCopy + ".tmp"))
    try faulty.store.writeCheckpoints()
    #expect(faulty.disk.contents(of: Self.copy) == nil)
    try faulty.closeCleanly()
    try faulty.reopen()
    try faulty.store.writeCheckpoints()
    try faulty.closeCleanly()
    try faulty.disk.removeFile(Self.checkpoint)
    try faulty.reopen()
    #expect(faulty.log.logStartOffset == Offset(8))
  }
}
