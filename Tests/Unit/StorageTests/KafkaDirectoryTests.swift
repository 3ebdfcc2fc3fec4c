import Base
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import Testing
import VirtualWorld

@Suite struct KafkaDirectoryTests {
  private typealias Files = [(offset: Int64, suffix: String, bytes: [UInt8])]

  private let partition: TopicPartition = TopicPartition("t", PartitionID(0))

  private func batches(_ offsets: Int64..., size: Int = 1) -> [UInt8] {
    offsets.flatMap { Array(buffer: makeBatch(values: [[UInt8](repeating: 7, count: size)], baseOffset: $0, leaderEpoch: 0)) }
  }

  private func oldMessage(_ magic: UInt8, offset: Int64) -> [UInt8] {
    let body: [UInt8] = [1, 2, 3, 4, magic, 0] + [UInt8](repeating: 0, count: 8 * Int(magic)) + [255, 255, 255, 255, 0, 0, 0, 1, 42]
    return Array(buffer: ByteBuffer(integer: offset)) + [0, 0, 0, UInt8(body.count)] + body
  }

  private func path(_ offset: Int64, _ suffix: String) -> String {
    "/data/t-0/" + LogFileName.name(Offset(offset), .log).prefix(20) + suffix
  }

  private func disk(_ files: Files, isClean: Bool = false, seed: Int = 0) throws -> FaultyDisk {
    let disk = FaultyDisk(seed: UInt64(seed))
    for name in ["t-0", "__cluster_metadata-0"] { try disk.createDirectory("/data/" + name) }
    try SmallFile.replace("/data/meta.properties", with: "#\nversion=1\ncluster.id=c\nnode.id=1\n", on: disk)
    try SmallFile.replace("/data/recovery-point-offset-checkpoint", with: "0\n1\nt 0 0\n", on: disk)
    try SmallFile.replace("/data/cleaner-offset-checkpoint", with: "", on: disk)
    if isClean { try SmallFile.replace("/data/.kafka_cleanshutdown", with: "", on: disk) }
    for file in files { try SmallFile.replace(self.path(file.offset, file.suffix), with: file.bytes, on: disk) }
    try disk.open("/data/meta.properties", .read).syncFileSystem()
    return disk
  }

  private func start(_ disk: FaultyDisk) throws -> (log: PartitionLog, notices: [StorageNotice]) {
    let markers = MigrationMarkers(metadataLogDirectory: "/data", on: disk)
    if try markers.needsAdoption("/data") { try KafkaDirectory("/data", on: disk).adopt(markers, newToken: KafkaUUID(high: 1, low: 1)) }
    let store = try WriteAheadFixture.open(disk)
    #expect(store.format.keepsKafkaFormat)
    let (log, report) = try PartitionLog.open(in: store, topicPartition: self.partition, config: LogConfig(), now: Timestamp(0))
    try store.writeCheckpoints()
    return (log, store.notices + report.notices)
  }

  /// Cuts the power at every disk operation of the first start, and once after it.
  private func expect(_ files: Files, toHold expected: [UInt8]) throws {
    for change in 0..<1000 {
      let disk = try self.disk(files, seed: change)
      disk.failPower(afterChanges: change)
      let first = try? self.start(disk)
      disk.losePower()
      var log = try self.start(disk).log
      #expect(try log.readAll() == expected, "change \(change)")
      #expect(!disk.names(in: "/data/t-0").contains { $0.hasSuffix(".swap") || $0.hasSuffix(".cleaned") })
      if let first { return #expect(first.notices == [] && change > 20) }
    }
    Issue.record("the start never completed")
  }

  @Test(arguments: [".log", ".log.deleted"]) func aCompleteSwapIsFinished(original: String) throws {
    let old: Files = [(0, original, self.batches(0, 1)), (2, ".log", self.batches(2, 3)), (4, ".log", self.batches(4))]
    try self.expect(old + [(0, ".log.swap", self.batches(1, 3)), (0, ".index.swap", [])], toHold: self.batches(1, 3, 4))
  }

  @Test func anIncompleteSwapIsDiscarded() throws {
    let old: Files = [(0, ".log", self.batches(0, 1)), (2, ".log", self.batches(2))]
    try self.expect(old + [(0, ".log.swap", self.batches(1)), (0, ".index.cleaned", [])], toHold: self.batches(0, 1, 2))
  }

  @Test func gapsAboveTheRecoveryPointAndPreallocatedFilesAreNotDamage() throws {
    let zeros = [UInt8](repeating: 0, count: 240)
    let active: Files = [(20, ".log", self.batches(20, 25) + zeros), (20, ".index", zeros), (20, ".timeindex", zeros)]
    try self.expect([(0, ".log", self.batches(3, 7)), (10, ".log", [])] + active, toHold: self.batches(3, 7, 20, 25))
  }

  @Test func aTornTailIsTruncated() throws {
    let disk = try self.disk([(0, ".log", self.batches(0, 1).dropLast())])
    #expect(try KafkaDirectory("/data", on: disk).unsupportedData(in: self.partition, isThorough: true) == nil)
    #expect(try self.start(disk).log.logEndOffset == Offset(1))
  }

  @Test func aFollowersIndexIsUsedAsItIs() throws {
    var index: [UInt8] = []
    for fetch in Int64(1)...4 {
      let entry = OffsetIndexEntry(offset: Offset(2 * fetch + 1), position: fetch * Int64(self.batches(0, 1).count))
      entry.encode(baseOffset: .zero, into: &index)
    }
    let files: Files = [(0, ".log", self.batches(0, 1, 2, 3, 4, 5, 6, 7, 8, 9)), (0, ".index", index), (0, ".timeindex", [])]
    var (log, notices) = try self.start(self.disk(files, isClean: true))
    for offset in Int64(0)...9 { #expect(headers(in: try log.readAll(from: Offset(offset))).first?.baseOffset == Offset(offset)) }
    notices += log.takeNotices()
    #expect(notices == [])
  }

  @Test(arguments: [UInt8(0), 1], [true, false]) func oldFormatsAreFoundAndNeverTruncated(magic: UInt8, isClean: Bool) throws {
    let bytes = self.batches(0, size: isClean ? 5 << 20 : 1) + self.oldMessage(magic, offset: 1)
    let disk = try self.disk([(0, ".log", bytes)], isClean: isClean)
    let problem = try KafkaDirectory("/data", on: disk).unsupportedData(in: self.partition, isThorough: false)
    #expect(problem?.contains("message format \(magic)") == true)
    #expect(throws: StorageError.self) { try self.start(disk) }
    #expect(try disk.byteCount(of: self.path(0, ".log")) == bytes.count)
  }

  @Test func sideFilesAreDroppedOnceKafkaHasStarted() throws {
    let disk = try self.disk([(0, ".log", self.batches(0))])
    _ = try self.start(disk)
    try SmallFile.replace("/data/.apus_synced", with: LogDirectoryFile.text(writeAheadEpoch: BrokerEpoch(5)), on: disk)
    disk.killProcess()
    _ = try self.start(disk)
    #expect(disk.contents(of: "/data/.apus_synced") != nil)
    // Kafka copies a compacted log, and is killed before its first checkpoint.
    try disk.removeFile("/data/__cluster_metadata-0/" + MigrationFile.lastRun)
    try SmallFile.replace(self.path(0, ".log"), with: self.batches(0, 9), on: disk)
    disk.killProcess()
    #expect(try self.start(disk).log.logEndOffset == Offset(10))
    #expect(disk.contents(of: "/data/.apus_synced") == nil)
  }

  /// Two false signs of Kafka: a failed start has deleted the token, or an editor has stripped a checkpoint's checksum.
  @Test(arguments: [true, false]) func theWriteAheadLogIsKeptWhileKafkaIsBlocked(hasToken: Bool) throws {
    let disk = try self.disk([(0, ".log", self.batches(0))])
    let markers = MigrationMarkers(metadataLogDirectory: "/data", on: disk)
    _ = try self.start(disk)
    try SmallFile.replace("/data/" + MigrationFile.bootstrap, with: "", on: disk)
    if hasToken { try markers.blockKafka() } else { try markers.markFinalized("/data") }
    try disk.removeFile(markers.metadataLog + "/" + MigrationFile.lastRun)
    try SmallFile.replace("/data/recovery-point-offset-checkpoint", with: "0\n1\nt 0 0\n", on: disk)
    #expect(try markers.needsAdoption("/data"))
    try SmallFile.replace("/data/apus-0.wal", with: "", on: disk)
    #expect(try !markers.needsAdoption("/data"))
  }

  @Test func aTruncationStoresItsEpochsAtOnce() throws {
    let disk = try self.disk([(0, ".log", self.batches(0))])
    var log = try self.start(disk).log
    try log.append(makeBatch(values: [[1]]), leaderEpoch: 5)
    try log.checkpoint()
    try log.truncate(to: Offset(1), now: Timestamp(0))
    let text = String(decoding: disk.durableContents(of: "/data/t-0/leader-epoch-checkpoint") ?? [], as: UTF8.self)
    #expect(LeaderEpochCache(checkpointText: text)?.latestEpoch == LeaderEpoch(0))
  }

  @Test func compactionStaysReadableByKafkaAfterAnyPowerLoss() throws {
    var rounds = 0
    for seed in UInt64(0)..<40 {
      var simulation = CompactionSimulation(seed: seed, options: .init(keepsKafkaFormat: true))
      try simulation.run()
      rounds += simulation.rounds
    }
    #expect(rounds > 40)
    for change in 0..<2000 {
      let failure = LogSimulation.PowerFailure(change: change, mode: .scattered)
      var simulation = CompactionSimulation(seed: 1, options: .init(keepsKafkaFormat: true, operations: 40, lives: 2, failure: failure))
      try simulation.run()
      if simulation.failurePassed { return #expect(simulation.rounds > 0) }
    }
  }
}
