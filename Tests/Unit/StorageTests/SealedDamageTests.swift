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
  private func log(damagedAt place: (Int) -> Int) throws -> (log: PartitionLog, bytes: [UInt8]) {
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

  @Test("A cut within it is known to fail, and a cut at its start succeeds", arguments: [false, true])
  func cutWithin(hasFailedBefore: Bool) throws {
    var faulty = try FaultyLog(LogConfig(sealing: SealingConfig(lag: .zero, segmentByteCountMin: 1)))
    for _ in 0..<2 {
      for _ in 0..<10 { try faulty.log.append(makeBatch(values: [[UInt8](repeating: 1, count: 500)])) }
      try faulty.log.roll(now: Timestamp(0))
    }
    try faulty.log.append(makeBatch(values: [[2]]))
    try faulty.log.flush()
    try faulty.log.checkpoint()
    for _ in 0..<2 { _ = try faulty.log.sealNext(now: Timestamp(1 << 50)) }
    let bytes = try faulty.log.readAll()
    try faulty.closeCleanly()
    faulty.disk.corrupt(faulty.path(LogFileName.name(Offset(10), .sealedLog)), at: 30)
    try faulty.reopen()
    if hasFailedBefore {
      #expect(throws: StorageError.self) { try faulty.log.truncate(to: Offset(15), now: Timestamp(0)) }
      faulty.disk.killProcess()
      try faulty.reopen()
    }
    let blocked = [5, 10, 15, 20].map { faulty.log.corruption(blockingCutAt: Offset($0))?.baseOffset }
    #expect(blocked == [nil, nil, Offset(10), nil])
    try faulty.log.giveUpRecords(from: Offset(10), now: Timestamp(0))
    let kept = try faulty.log.readAll()
    #expect(kept.count > 5000 && bytes.starts(with: kept))
    #expect(try faulty.log.append(makeBatch(values: [[3]])).baseOffset == Offset(10))
  }

  /// From the file's end: the highest byte of the frame's size in the seek table, and of the segment's in front of that.
  @Test("A size that has become huge is not believed", arguments: [26, 42])
  func size(fromEnd: Int) throws {
    let damaged = try self.log(damagedAt: { $0 - fromEnd })
    var log = damaged.log
    #expect(log.byteCount == Int64(damaged.bytes.count))
    #expect(try log.readAll() == damaged.bytes)
  }

  @Test("Producer state is rebuilt from a snapshot in the middle of it")
  func snapshotInsideADamagedSegment() throws {
    var faulty = try FaultyLog(LogConfig(sealing: SealingConfig(lag: .zero, segmentByteCountMin: 1)))
    let snapshot = faulty.path(LogFileName.name(Offset(5), .producerSnapshot))
    func write(_ sequences: Range<Int32>, producer: Int64) throws {
      for sequence in sequences {
        let value = [UInt8](repeating: 1, count: 500)
        try faulty.log.append(makeBatch(values: [value], producerID: producer, producerEpoch: 0, baseSequence: sequence))
      }
      try faulty.log.flush()
      try faulty.log.checkpoint()
    }
    try write(0..<5, producer: 7)
    let contents = try #require(faulty.disk.contents(of: snapshot))
    try write(0..<5, producer: 8)
    try faulty.log.roll(now: Timestamp(0))
    try write(0..<1, producer: 9)
    let isSealed = try faulty.log.sealNext(now: Timestamp(1 << 50))
    try #require(isSealed)
    faulty.disk.killProcess()
    for name in faulty.disk.names(in: "/data/t-0") where LogFileName.parse(name)?.kind == .producerSnapshot {
      try faulty.disk.removeFile(faulty.path(name))
    }
    try SmallFile.replace(snapshot, with: contents, on: faulty.disk)
    faulty.disk.corrupt(Self.path, at: 30)
    try faulty.reopen()
    // One is known from the snapshot, the other from the segment after the damage.
    for (producer, sequence) in [(7, 4), (9, 0)] as [(Int64, Int32)] {
      #expect(try faulty.log.append(makeBatch(values: [[1]], producerID: producer, producerEpoch: 0, baseSequence: sequence)).isDuplicate)
    }
  }
}
