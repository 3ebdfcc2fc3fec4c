import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import TestSupport
import Testing
import VirtualWorld

@Suite("Compaction of a log")
struct CompactionTests {
  private func run(_ all: Range<UInt64>, _ options: CompactionSimulation.Options) {
    let seeds = Campaign.seeds(all)
    var (failures, rounds, sealed) = (0, 0, 0)
    for seed in seeds {
      var simulation = CompactionSimulation(seed: seed, options: options)
      do { try simulation.run() } catch {
        Issue.record("\(error)")
        failures += 1
        if failures == 5 { return }
      }
      rounds += simulation.rounds
      sealed += simulation.sealedCount
    }
    #expect(sealed > seeds.count / 4, "too few sealed segments to tell")
    #expect(rounds > seeds.count, "too few rounds of compaction to tell")
  }

  @Test("Each key keeps its last committed record, and tombstones stay for a while")
  func model() { self.run(0..<30, .init(losesPower: false, hasTransactions: false, truncates: false)) }

  @Test("Aborted records go, their markers after them, and readers of committed records see no difference")
  func transactions() { self.run(0..<40, .init(losesPower: false, truncates: false)) }

  @Test("Tombstones stay longer while a replica may lack them", arguments: [true, false])
  func grace(isAway: Bool) throws {
    var faulty = try FaultyLog(LogConfig(segmentBytes: 150, compaction: CompactionConfig(deleteRetention: .seconds(10))))
    func append(_ key: String, _ value: String?) throws {
      var builder = RecordBatchBuilder()
      try builder.append(timestamp: Timestamp(1), key: ByteBuffer(string: key), value: value.map { ByteBuffer(string: $0) })
      try faulty.log.append(try builder.finish(using: Compressor()))
    }
    func keys() throws -> [String] {
      var (sequence, keys) = (BatchSequence(ByteBuffer(bytes: try faulty.log.readAll())), [String]())
      while let batch = try sequence.next() {
        try batch.walk(using: RecordWorkspace()) { record in
          keys.append(record.key.map { String(decoding: $0, as: UTF8.self) } ?? "")
          return true
        }
      }
      return keys
    }
    try append("k", "v")
    try append("k", nil)
    for round in 0..<4 {
      try append("other \(round)", "some value that fills the segment")
      try append("other \(round)", "some value that fills the segment")
      try faulty.log.flush()
      try faulty.log.checkpoint()
      let now = Timestamp(Int64(round) * 20_000)
      guard let candidate = try faulty.log.compactionCandidate(highWatermark: faulty.log.logEndOffset, now: now) else { continue }
      let grace = isAway ? Duration.seconds(3_600) : .zero
      let rewrite = try #require(
        try faulty.log.beginCompaction(candidate, memory: 1 << 16, loadFactor: 0.9, deletionGrace: grace, now: now))
      guard case .compacted(let report) = try faulty.log.complete(rewrite) else { throw CancellationError() }
      faulty.log.endCompaction(report)
    }
    #expect(try keys().contains("k") == isAway)
  }

  @Test("A loss of power at any moment leaves the old segments or the new ones")
  func power() { self.run(0..<80, .init()) }

  @Test("A loss of power at every single change of the disk does so too", arguments: Campaign.cases(LossMode.allCases.reversed()))
  func everyChange(mode: LossMode) {
    for seed in [UInt64(0)] {
      var change = 0
      while true {
        var simulation = CompactionSimulation(seed: seed, options: .init(lives: 2, failure: .init(change: change, mode: mode)))
        do { try simulation.run() } catch { return _ = Issue.record("at change \(change), \(mode): \(error)") }
        if simulation.failurePassed { break }
        change += 1
      }
      #expect(change > 200, "the life of seed \(seed) changes too little to tell anything")
    }
  }

  @Test("What a loss of power took from the end of a copied segment is no gap of the leader's")
  func lostTail() throws {
    var faulty = try FaultyLog()
    func follow(_ offset: Int64) throws {
      _ = try faulty.log.appendAsFollower(makeBatch(values: [[1]], baseOffset: offset), leaderEnd: Offset(100), now: Timestamp(0))
    }
    try follow(7)
    try faulty.log.flush()
    try follow(8)
    try faulty.log.roll(now: Timestamp(0))
    // The name of the new segment reaches the disk, and the end of the old one does not.
    try faulty.disk.syncDirectory("/data/t-0")
    faulty.disk.losePower(modes: [.all])
    try faulty.reopen()
    #expect(faulty.log.logEndOffset == Offset(8))
  }

  @Test("A snapshot in a gap that a cut leaves at the end does not come back")
  func snapshotInGap() throws {
    var faulty = try FaultyLog()
    for offset in [0, 20] as [Int64] {
      _ = try faulty.log.appendAsFollower(makeBatch(values: [[1]], baseOffset: offset), leaderEnd: Offset(100), now: Timestamp(0))
    }
    // Of the time before compaction made the gap.
    let name = LogFileName.name(Offset(10), .producerSnapshot)
    try SmallFile.replace(faulty.path(name), with: ProducerSnapshot.encode(ProducerTable()), on: faulty.disk)
    try faulty.closeCleanly()
    try faulty.reopen()
    try faulty.log.truncate(to: Offset(20), now: Timestamp(0))
    #expect(faulty.log.logEndOffset == Offset(1))
    faulty.disk.losePower(modes: [.all])
    #expect(!faulty.disk.names(in: "/data/t-0").contains(name))
  }

  @Test("A copy of a compacted log knows where its first epoch begins, however many rounds there were")
  func firstEpoch() throws {
    var faulty = try FaultyLog(LogConfig(compaction: CompactionConfig()))
    func append(epoch: Int32) throws {
      var builder = RecordBatchBuilder()
      try builder.append(timestamp: Timestamp(1), key: ByteBuffer(string: "k"), value: ByteBuffer(string: "v"))
      try faulty.log.append(try builder.finish(using: Compressor()), leaderEpoch: epoch)
    }
    try append(epoch: 0)
    for _ in 0..<2 {
      for _ in 0..<5 { try append(epoch: 1) }
      try faulty.log.roll(now: Timestamp(0))
      try faulty.log.flush()
      try faulty.log.checkpoint()
      let candidate = try #require(try faulty.log.compactionCandidate(highWatermark: faulty.log.logEndOffset, now: Timestamp(0)))
      let rewrite = try #require(try faulty.log.beginCompaction(candidate, memory: 1 << 16, loadFactor: 0.9, now: Timestamp(0)))
      _ = try faulty.log.complete(rewrite)
    }
    var copy = try FaultyLog()
    _ = try copy.log.appendAsFollower(ByteBuffer(bytes: try faulty.log.readAll()), now: Timestamp(0))
    #expect(copy.log.endOffset(for: LeaderEpoch(0))?.endOffset == Offset(1))
  }

  @Test("Batches stay without their records only where a gap would be too wide for a segment", arguments: [10, 1_200_000_000] as [Int64])
  func wideGaps(step: Int64) throws {
    var faulty = try FaultyLog(LogConfig(segmentBytes: 100, compaction: CompactionConfig()))
    for offset in [step, 2 * step, 3 * step] {
      var builder = RecordBatchBuilder()
      try builder.append(timestamp: Timestamp(1), key: ByteBuffer(string: "k"), value: ByteBuffer(string: "v"))
      var batch = try builder.finish(using: Compressor())
      // The checksum covers neither the offset nor the leader epoch.
      batch.setInteger(offset, at: batch.readerIndex)
      batch.setInteger(Int32(0), at: batch.readerIndex + 12)
      _ = try faulty.log.appendAsFollower(batch, now: Timestamp(0))
    }
    try faulty.log.roll(now: Timestamp(0))
    try faulty.log.flush()
    try faulty.log.checkpoint()
    let candidate = try #require(try faulty.log.compactionCandidate(highWatermark: faulty.log.logEndOffset, now: Timestamp(0)))
    let rewrite = try #require(try faulty.log.beginCompaction(candidate, memory: 1 << 16, loadFactor: 0.9, now: Timestamp(0)))
    _ = try faulty.log.complete(rewrite)
    var (sequence, counts) = (BatchSequence(ByteBuffer(bytes: try faulty.log.readAll())), [Int]())
    while let batch = try sequence.next() { counts.append(Int(batch.header.recordCount)) }
    #expect(counts == (step == 10 ? [1] : [0, 0, 1]))
  }

  @Test("A segment that ends before the next is not taken for torn because the recovery point is lost")
  func lostRecoveryPoint() throws {
    var faulty = try FaultyLog()
    _ = try faulty.log.appendAsFollower(makeBatch(values: [[1]], baseOffset: 0), now: Timestamp(0))
    try faulty.log.roll(now: Timestamp(0))
    _ = try faulty.log.appendAsFollower(makeBatch(values: [[1]], baseOffset: 7), now: Timestamp(0))
    try faulty.log.flush()
    try faulty.log.checkpoint()
    try faulty.store.writeCheckpoints()
    faulty.disk.killProcess()
    // Kafka's followers name a segment after its first batch.
    try faulty.disk.rename(faulty.path("00000000000000000001.log"), to: faulty.path("00000000000000000007.log"))
    try faulty.disk.removeFile("/data/" + LogDirectoryFile.recoveryPoints)
    try faulty.reopen()
    #expect(faulty.log.logEndOffset == Offset(8))
  }
}
