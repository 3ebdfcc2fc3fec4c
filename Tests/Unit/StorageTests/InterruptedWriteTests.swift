import Environment
import LogCore
import Model
import NIOCore
import Storage
import Testing
import VirtualWorld

@Suite("The remains of a failed write at the end of a closed segment")
struct InterruptedWriteTests {
  private let batch: ByteBuffer = makeBatch(values: [[UInt8](repeating: 1, count: 100)])

  @Test("Their removal is synced by the next flush, even if that is for the next segment")
  func removalOfAFailedWriteIsSynced() throws {
    // The seed decides which unsynced changes survive.
    for seed: UInt64 in 1...16 {
      var faulty = try FaultyLog(seed: seed)
      try faulty.log.append(self.batch)
      try faulty.log.flush()
      faulty.disk.setCapacity(faulty.disk.usedByteCount + 50)
      #expect(throws: StorageError.self) { try faulty.log.append(self.batch) }
      faulty.disk.setCapacity(.max)
      try faulty.log.roll(now: Timestamp(0))
      try faulty.log.append(self.batch)
      try faulty.log.flush()
      faulty.disk.losePower(modes: [.torn])
      #expect(faulty.disk.contents(of: faulty.path(FaultyLog.segment))?.count == self.batch.readableBytes, "seed \(seed)")
    }
  }

  @Test("Recovery removes them just below the recovery point, and keeps the next segment")
  func recoveryRemovesAFailedWrite() throws {
    var faulty = try FaultyLog()
    try faulty.log.append(self.batch)
    try faulty.log.roll(now: Timestamp(0))
    try faulty.log.flush()
    try faulty.log.checkpoint()
    try faulty.store.writeCheckpoints()
    try faulty.log.append(self.batch)
    try faulty.log.flush()
    faulty.disk.killProcess()
    let path = faulty.path(FaultyLog.segment)
    let intact = try #require(faulty.disk.contents(of: path))
    try SmallFile.replace(path, with: intact + intact.prefix(50), on: faulty.disk)
    try faulty.reopen()
    #expect(faulty.report.recoveryPoint == Offset(1) && faulty.log.logEndOffset == Offset(2))
    #expect(faulty.disk.contents(of: path) == intact)
  }
}
