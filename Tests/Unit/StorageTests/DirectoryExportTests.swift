import Base
import Environment
import LogCore
import Model
import Storage
import Testing
import VirtualWorld

@Suite struct DirectoryExportTests {
  /// A node after a power loss: two sealed segments, and a last record that is only in the write-ahead log.
  private func crashedNode(seed: Int) throws -> (fixture: WriteAheadFixture, records: [UInt8]) {
    var sealing = SealingConfig()
    (sealing.lag, sealing.segmentByteCountMin, sealing.frameByteCount) = (.zero, 0, 300)
    var fixture = try WriteAheadFixture(config: LogConfig(segmentBytes: 1000, sealing: sealing), seed: UInt64(seed))
    var metadata = try PartitionLog.create(
      in: fixture.store, topicPartition: TopicPartition(TopicName.clusterMetadata, PartitionID(0)), topicID: .metadataTopic,
      config: LogConfig(), now: Timestamp(0))
    try metadata.flush()
    try MigrationMarkers(metadataLogDirectory: "/data", on: fixture.disk).blockKafka()
    for value in UInt8(0)..<5 { try fixture.logs[0].append(makeBatch(values: [[UInt8](repeating: value, count: 400)])) }
    try fixture.logs[0].flush()
    try fixture.logs[0].checkpoint()
    for _ in 0..<2 { #expect(try fixture.logs[0].sealNext(now: Timestamp(10_000))) }
    #expect(try fixture.commit() == [true])
    let records = try fixture.logs[0].readAll()
    fixture.disk.losePower(modes: [.all])
    return (fixture, records)
  }

  private func exporter(_ disk: FaultyDisk) throws -> DirectoryExport {
    DirectoryExport([try KafkaDirectory("/data", on: disk)], markers: MigrationMarkers(metadataLogDirectory: "/data", on: disk), on: disk)
  }

  private func export(_ fixture: WriteAheadFixture) throws {
    var generator = SeededGenerator(seed: 2)
    let export = try self.exporter(fixture.disk)
    try export.unseal { _ in }
    try export.finish(fixture.store.metaProperties, now: Timestamp(0), generator: &generator, closed: { _ in }, exportMetadata: {})
  }

  /// Nil if Kafka does not start.
  private func recordsForKafka(_ disk: FaultyDisk) -> [UInt8]? {
    guard KafkaLoadCheck.unreadableFile(in: "/data/__cluster_metadata-0", on: disk) == nil else { return nil }
    #expect(KafkaLoadCheck.unreadableFile(in: "/data/t-0", on: disk) == nil)
    #expect(!disk.names(in: "/data").contains { $0.hasSuffix(".wal") })
    return disk.names(in: "/data/t-0").filter { $0.hasSuffix(".log") }.flatMap { disk.contents(of: "/data/t-0/" + $0) ?? [] }
  }

  /// A nil mode kills the process.
  @Test(arguments: [nil, LossMode.all, .torn, .scattered]) func aCrashAtEveryDiskOperationLosesNothing(mode: LossMode?) throws {
    for change in 0..<1000 {
      var (fixture, records) = try self.crashedNode(seed: change)
      fixture.disk.failPower(afterChanges: change)
      let isComplete = (try? self.export(fixture)) != nil
      if let mode { fixture.disk.losePower(modes: [mode]) } else { fixture.disk.killProcess() }
      let served = self.recordsForKafka(fixture.disk)
      #expect(served == records || served == nil && !isComplete, "change \(change)")
      if isComplete { return #expect(change > 50) }
      if (change + (mode?.rawValue ?? 1)) % 2 == 0 {
        try fixture.reopen()
        #expect(try fixture.logs[0].readAll() == records, "Apus after change \(change)")
        fixture.disk.killProcess()
      }
      try self.export(fixture)
      fixture.disk.losePower()
      #expect(self.recordsForKafka(fixture.disk) == records, "repeated after change \(change)")
    }
    Issue.record("the export never completed")
  }

  @Test func theEstimateIsEnoughAndAFullDiskIsSurvived() throws {
    let (fixture, records) = try self.crashedNode(seed: 1)
    let (disk, export) = (fixture.disk, try self.exporter(fixture.disk))
    let (used, estimate) = (disk.usedByteCount, try export.estimate(KafkaDirectory("/data", on: disk)))
    #expect(estimate.segmentCount == 2)
    disk.setCapacity(used + Int(estimate.growth) - 1)
    #expect(throws: StorageError.self) { try export.unseal { _ in } }
    #expect(self.recordsForKafka(disk) == nil)
    disk.setCapacity(used + Int(estimate.growth + estimate.temporaryByteCount))
    try export.unseal { _ in }
    disk.makeWell()
    try self.export(fixture)
    #expect(self.recordsForKafka(disk) == records)
  }

  @Test func aCorruptSealedSegmentKeepsKafkaBlocked() throws {
    let (fixture, _) = try self.crashedNode(seed: 1)
    let path = "/data/t-0/" + LogFileName.name(.zero, .sealedLog)
    fixture.disk.corrupt(path, at: 20)
    #expect(throws: StorageError.self) { try self.export(fixture) }
    #expect(fixture.disk.contents(of: path) != nil && self.recordsForKafka(fixture.disk) == nil)
  }
}
