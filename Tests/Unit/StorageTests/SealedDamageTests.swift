import LogCore
import Model
import Storage
import Testing
import VirtualWorld

@Suite("A sealed segment with a bit that is wrong")
struct SealedDamageTests {
  private static let path = "/data/t-0/00000000000000000000.log.zst"

  /// Ten records in one sealed frame, and one behind them.
  /// - Parameter place: of the byte that changes, given the file's size.
  private func log(damagedAt place: (Int) -> Int) throws -> (log: PartitionLog<FaultyDisk>, bytes: [UInt8]) {
    var faulty = try FaultyLog(LogConfig(sealing: SealingConfig(lag: .zero, segmentByteCountMin: 1)))
    for _ in 0..<10 { try faulty.log.append(makeBatch(values: [[UInt8](repeating: 1, count: 500)])) }
    try faulty.log.roll(now: Timestamp(0))
    try faulty.log.append(makeBatch(values: [[2]]))
    try faulty.log.flush()
    try faulty.log.checkpoint()
    let isSealed = try faulty.log.sealNext(now: Timestamp(1 << 50))
    try #require(isSealed)
    let bytes = try faulty.log.readAll()
    try faulty.closeCleanly()
    faulty.disk.corrupt(Self.path, at: place(try #require(faulty.disk.contents(of: Self.path)).count))
    try faulty.reopen()
    return (faulty.log, bytes)
  }

  @Test("A cut that ends where it ends does not read it")
  func cutBehind() throws {
    var log = try self.log(damagedAt: { _ in 30 }).log
    try log.truncate(to: Offset(10), now: Timestamp(0))
    #expect(try log.append(makeBatch(values: [[3]])).baseOffset == Offset(10))
  }

  /// From the file's end: the highest byte of the frame's size in the seek table, and of the segment's in front of that.
  @Test("A size that has become huge is not believed", arguments: [26, 42])
  func size(fromEnd: Int) throws {
    let damaged = try self.log(damagedAt: { $0 - fromEnd })
    var log = damaged.log
    #expect(log.byteCount == Int64(damaged.bytes.count))
    #expect(try log.readAll() == damaged.bytes)
  }
}
