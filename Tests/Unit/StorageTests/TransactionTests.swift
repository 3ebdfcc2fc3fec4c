import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import Testing
import VirtualWorld

@Suite("Transactions in a log")
struct TransactionTests {
  private func send(_ log: inout PartitionLog, _ producer: Int64, _ sequence: Int32, epoch: Int16 = 0) throws {
    var builder = RecordBatchBuilder(
      .init(producerID: ProducerID(producer), producerEpoch: ProducerEpoch(epoch), baseSequence: sequence, isTransactional: true))
    try builder.append(timestamp: Timestamp(1), key: nil, value: ByteBuffer(string: "value"))
    try log.append(try builder.finish(using: Compressor()))
  }

  private func end(
    _ log: inout PartitionLog, _ producer: Int64, epoch: Int16 = 0, isCommit: Bool, coordinatorEpoch: Int32 = 0
  ) throws {
    let batch = try EndTransactionMarker(isCommit: isCommit, coordinatorEpoch: coordinatorEpoch).batch(
      producerID: ProducerID(producer), producerEpoch: ProducerEpoch(epoch), timestamp: Timestamp(1), using: RecordWorkspace())
    _ = try log.append(header(of: batch), batch: batch, leaderEpoch: LeaderEpoch(0), origin: .coordinator, now: Timestamp(1))
  }

  @Test("A transaction is undecided until its marker is below the high watermark")
  func undecided() throws {
    var log = try FaultyLog().log
    try self.send(&log, 1, 0)
    try self.send(&log, 2, 0)
    #expect(try log.firstUnstableOffset(highWatermark: Offset(2)) == Offset(0))
    try self.end(&log, 1, isCommit: true)
    #expect(try log.firstUnstableOffset(highWatermark: Offset(2)) == Offset(0))
    #expect(try log.firstUnstableOffset(highWatermark: Offset(3)) == Offset(1))
    try self.end(&log, 2, isCommit: false)
    #expect(try log.firstUnstableOffset(highWatermark: Offset(4)) == nil)
    #expect(!log.hasRecentEnds)
  }

  @Test("A marker ends what came before it, and its epoch fences the producer")
  func fencing() throws {
    var log = try FaultyLog().log
    try self.send(&log, 1, 0)
    try self.end(&log, 1, epoch: 1, isCommit: false, coordinatorEpoch: 4)
    #expect(throws: StorageError.producer(.invalidProducerEpoch(ProducerID(1), got: ProducerEpoch(0), current: ProducerEpoch(1)))) {
      try self.send(&log, 1, 1)
    }
    // The next transaction, which a coordinator that has been replaced cannot end.
    try self.send(&log, 1, 0, epoch: 1)
    #expect(throws: StorageError.producer(.coordinatorFenced(ProducerID(1), got: 3, current: 4))) {
      try self.end(&log, 1, epoch: 1, isCommit: true, coordinatorEpoch: 3)
    }
    #expect(try log.firstUnstableOffset(highWatermark: log.logEndOffset) == Offset(2))
  }

  @Test("Kafka's file lists the aborted transactions, and there is none where nothing was aborted")
  func files() throws {
    var faulty = try FaultyLog()
    try self.send(&faulty.log, 7, 0)
    try self.end(&faulty.log, 7, isCommit: true)
    try faulty.checkpointAll()
    let path = faulty.path("00000000000000000000.txnindex")
    #expect(faulty.disk.contents(of: path) == nil)
    try self.send(&faulty.log, 7, 1)
    try self.end(&faulty.log, 7, isCommit: false)
    try faulty.checkpointAll()
    // Producer, first offset, last offset, last stable offset, behind a version that Kafka accepts: none above 0.
    let expected: [UInt8] = [7, 2, 3, 4].flatMap { [0, 0, 0, 0, 0, 0, 0, $0] }
    let written = try #require(faulty.disk.contents(of: path))
    #expect(written.dropFirst(2) == expected[...] && written[0] >= 0x80)
    // As Kafka writes it.
    #expect(AbortedTransaction.isWhole([0, 0] + expected, at: 0))
  }

  @Test("What was aborted stays so after a cut in the middle of a checkpoint, and a crash")
  func cutDuringCheckpoint() throws {
    var faulty = try FaultyLog()
    try self.send(&faulty.log, 7, 0)
    try self.end(&faulty.log, 7, isCommit: false)
    try faulty.log.flush()
    try faulty.log.beginCheckpoint()?.run()
    try self.send(&faulty.log, 7, 1)
    try faulty.log.truncate(to: Offset(2), now: Timestamp(1))
    faulty.disk.killProcess()
    try faulty.reopen()
    #expect(try faulty.log.abortedTransactions(from: .zero, upTo: Offset(2)).count == 1)
  }

  /// Three segments, each of them with transactions that were aborted, some of which began in the one before it.
  private func abortedLog() throws -> FaultyLog {
    var faulty = try FaultyLog(LogConfig(segmentBytes: 900, indexIntervalBytes: 200))
    for round in Int32(0)..<9 {
      for producer in Int64(1)...3 { try self.send(&faulty.log, producer, round) }
      try self.end(&faulty.log, 1 + Int64(round) % 3, isCommit: round % 4 == 3)
      if round % 4 == 1 { try faulty.checkpointAll() }
    }
    try faulty.closeCleanly()
    faulty.disk.killProcess()
    try faulty.reopen()
    return faulty
  }

  private func scrub(_ log: inout PartitionLog, from offset: Offset) throws {
    let scrub = try #require(try log.beginScrub(from: offset, now: Timestamp(1)))
    while case .working = try scrub.step(byteCount: 1 << 20) {}
    #expect(scrub.lacksTransactions)
    try scrub.readTransactions(of: log)
    try log.endScrub(scrub)
  }

  @Test("No reader gets a changed bit of the list of aborted transactions, and scrubbing makes it anew")
  func damagedList() throws {
    let faulty = try self.abortedLog()
    var sound = faulty.log
    let expected = try sound.abortedTransactions(from: .zero, upTo: sound.logEndOffset)
    #expect(expected.count == 7)
    let names = faulty.disk.names(in: "/data/t-0").filter { $0.hasSuffix(".txnindex") }
    let closed = names.filter { LogFileName.parse($0)!.offset < sound.activeSegmentBaseOffset }
    #expect(closed.count > 1)
    for name in closed {
      let (path, offset) = (faulty.path(name), LogFileName.parse(name)!.offset)
      let written = faulty.disk.contents(of: path)!
      for bit in 0..<written.count * 8 {
        faulty.disk.corrupt(path, at: bit / 8, flipping: 1 << UInt8(bit % 8))
        var log = faulty.log
        #expect(throws: StorageError.self, "\(path), bit \(bit)") { try log.abortedTransactions(from: .zero, upTo: log.logEndOffset) }
        try self.scrub(&log, from: offset)
        #expect(log.takeNotices() == [.indexRebuilt(path: path, reason: "an entry is corrupt")])
        #expect(faulty.disk.contents(of: path) == written, "\(path), bit \(bit)")
        #expect(try log.abortedTransactions(from: .zero, upTo: log.logEndOffset) == expected, "\(path), bit \(bit)")
      }
    }
  }

  @Test("That of the segment that is written to is made anew when the log is opened")
  func damagedActiveList() throws {
    var faulty = try self.abortedLog()
    let expected = try faulty.log.abortedTransactions(from: .zero, upTo: faulty.log.logEndOffset)
    let path = faulty.path(LogFileName.name(faulty.log.activeSegmentBaseOffset, .transactionIndex))
    let written = try #require(faulty.disk.contents(of: path))
    // One bit that is wrong, and nothing but zeros.
    for damaged in [20..<21, written.indices] {
      try faulty.closeCleanly()
      faulty.disk.killProcess()
      for byte in damaged { faulty.disk.corrupt(path, at: byte, flipping: damaged.count == 1 ? 1 : written[byte]) }
      try faulty.reopen()
      #expect(try faulty.log.abortedTransactions(from: .zero, upTo: faulty.log.logEndOffset) == expected)
      #expect(faulty.disk.contents(of: path) == written)
    }
  }

  /// Seed 9027195. The list has an entry from before the newest snapshot and one from after it.
  @Test("A list whose end is torn needs no earlier segment, which may have rotted; any other does", arguments: [true, false])
  func damagedListBehindDamagedRecords(isEndTorn: Bool) throws {
    var faulty = try FaultyLog(LogConfig(sealing: SealingConfig(lag: .zero, segmentByteCountMin: 1)))
    for sequence in Int32(0)..<20 { try self.send(&faulty.log, 7, sequence) }
    try faulty.log.roll(now: Timestamp(0))
    try self.end(&faulty.log, 7, isCommit: false)
    try self.send(&faulty.log, 8, 0)
    try self.end(&faulty.log, 8, isCommit: true)
    try faulty.checkpointAll()
    let isSealed = try faulty.log.sealNext(now: Timestamp(1 << 50))
    try #require(isSealed)
    try self.send(&faulty.log, 9, 0)
    try self.end(&faulty.log, 9, isCommit: false)
    try faulty.closeCleanly()
    let expected = try faulty.log.abortedTransactions(from: .zero, upTo: faulty.log.logEndOffset)
    #expect(expected.map(\.firstOffset) == [Offset(0), Offset(23)])
    faulty.disk.killProcess()
    for offset in [20, 25] as [Int64] { try faulty.disk.removeFile(faulty.path(LogFileName.name(Offset(offset), .producerSnapshot))) }
    faulty.disk.corrupt(faulty.path(LogFileName.name(.zero, .sealedLog)), at: 30)
    faulty.disk.corrupt(faulty.path(LogFileName.name(Offset(20), .transactionIndex)), at: isEndTorn ? 54 : 20)
    if isEndTorn {
      try faulty.reopen()
      #expect(try faulty.log.abortedTransactions(from: .zero, upTo: faulty.log.logEndOffset) == expected)
    } else {
      #expect(throws: StorageError.self) { try faulty.reopen() }
    }
  }
}

extension FaultyLog {
  fileprivate mutating func checkpointAll() throws {
    try self.log.flush()
    try self.log.checkpoint()
  }
}
