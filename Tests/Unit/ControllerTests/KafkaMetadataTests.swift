import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Records
import Testing
import Wire

@testable import Controller
@testable import MetadataRecords

@Suite struct KafkaMetadataTests {
  private static let directory: String = "/data/__cluster_metadata-0"

  private func version(_ level: Int16) -> MetadataChange { .featureLevel(name: MetadataVersion.feature, level: level) }
  private func disk(_ parts: [MetadataChange]...) throws -> MemoryDisk { try RawLog.disk(parts.joined().map { $0.encoded }) }
  private func inspect(_ disk: MemoryDisk) -> MetadataInspection { MetadataInspection(logDirectory: "/data", on: disk) }

  private func topic(_ number: UInt64, partitions: [Int32] = [0]) -> [MetadataChange] {
    let (id, node) = (KafkaUUID(high: 5, low: number), NodeID(1))
    let unassigned = KafkaUUID(high: 0, low: 1)
    let partition = PartitionImage(assignedReplicas: [node], inSyncReplicas: [node], leader: .none, directories: [unassigned])
    return [.topic(name: "t\(number)", id: id)] + partitions.map { .partition(TopicIDPartition(id, PartitionID($0)), partition) }
  }

  @Test(arguments: [1, Int64.max]) func onlyCommittedTransactionsTakeEffect(snapshotBytes: Int64) throws {
    let begin: [MetadataChange] = [.kafka(.beginTransaction)]
    let disk = try self.disk(
      begin, [self.version(29)], self.topic(1, partitions: [2, 0, 1]), [.kafka(.endTransaction)],
      begin, self.topic(2), [.kafka(.abortTransaction)], begin, self.topic(3))
    #expect(self.inspect(disk).image?.topicsByName.map(\.name) == ["t1"])
    let node = try LoneController(disk) { $0.snapshots.bytes = snapshotBytes }
    try node.addBroker()
    #expect(node.journal.published.allSatisfy { $0.topicCount == 1 && $0.isAdopted })
    try node.stop()
    // The elections survive only if the open transaction was aborted before them.
    let image = try LoneController(disk).controller.image
    #expect(image.topicCount == 1 && image.isAdopted)
    #expect(image.topic("t1")?.partitions.map(\.leader.rawValue) == [1, 1, 1])
  }

  @Test func anyElectionBeforeKafkasSnapshotMayHaveBeenUnclean() throws {
    let fromKafka = try PartitionImage(PartitionRecord(leaderEpoch: 4))
    #expect(fromKafka.adoptedLeaderEpoch == LeaderEpoch(4) && fromKafka.reason == .unspecified)
    #expect(fromKafka.uncleanLeaderEpoch == .unknown, "elections after a crash must still compare the older records")
    #expect(try PartitionImage(PartitionRecord(TopicIDPartition(.zero, PartitionID(0)), fromKafka)) == fromKafka)
    #expect(try PartitionImage(PartitionRecord(leaderEpoch: 0)).adoptedLeaderEpoch == .unknown)
    for reason in PartitionChangeReason.allCases where reason != .created {
      #expect(try PartitionImage(PartitionRecord(leaderEpoch: 4, reason: reason.rawValue)).adoptedLeaderEpoch == .unknown)
    }
  }

  @Test func aPartialBootstrapIsRepeated() throws {
    let image = try LoneController(try self.disk([.kafka(.beginTransaction), self.version(25)])).controller.image
    #expect(image.metadataVersion == MetadataVersion.initial && image.isAdopted)
  }

  @Test func unusedRecordsSurviveSnapshots() throws {
    let kept: [MetadataRecord] = [
      .zkMigrationState(.init(zkMigrationState: 3)),
      .delegationToken(.init(owner: "User:a", requester: "User:b", maxTimestamp: .max, expirationTimestamp: .max, tokenId: "kept")),
      .clientQuota(.init(entity: [.init(entityType: "ip", entityName: "localhost")], key: "connection_creation_rate", value: 5)),
      .clientQuota(.init(entity: [.init(entityType: "ip", entityName: "::0001")], key: "connection_creation_rate", value: 5)),
      .config(.init(resourceType: 16, resourceName: "all", name: "metrics", value: "*")),
      .config(.init(resourceType: 16, resourceName: "lookahead", name: "match", value: "client_id=(?!a).*")),
    ]
    let removed: [MetadataRecord] = [
      .delegationToken(.init(owner: "User:a", requester: "User:a", tokenId: "gone")), .removeDelegationToken(.init(tokenId: "gone")),
    ]
    let disk = try self.disk([self.version(21), .featureLevel(name: "kraft.version", level: 1)], (kept + removed).map { try .init($0) })
    try LoneController(disk) { $0.snapshots.bytes = 1 }.stop()
    let files = SnapshotFiles(disk: disk, directory: Self.directory)
    let values = try MetadataRecordReader.values(in: try files.contents(of: try #require(try files.list().last)))
    #expect(
      Set(try values.map { try MetadataRecord(decoding: $0) }) == Set(kept + [self.version(21).record, MetadataChange.kafkaOrigin.record]))
    #expect(self.inspect(disk).findings.map(\.isBlocking) == [false, false])
  }

  @Test(arguments: [(17, 1), (22, 1), (23, 2)] as [(Int16, UInt8)])
  func recordVersionsFitTheMetadataVersion(level: Int16, expected: UInt8) throws {
    let disk = try self.disk([self.version(level)])
    let node = try LoneController(disk)
    try node.addBroker()
    node.run(CreateTopics([.init("t")]), "t")
    try node.addBroker(incarnation: 2)
    let frames = try LoneController.batches(on: disk).flatMap { try MetadataRecordReader.values(in: $0.bytes) }.map { Array(buffer: $0) }
    for type: UInt8 in [3, 5] { #expect(Set(frames.filter { $0[1] == type }.map { $0[2] }) == [expected]) }
  }

  @Test func whatCannotCarryOverBlocksTheStart() throws {
    let cases: [(MetadataChange, String)] = [
      (self.version(16), "kafka-features.sh"), (self.version(34), "metadata.version 34"),
      (.featureLevel(name: "vendor.version", level: 1), "vendor.version"), (.kafka(.zooKeeperMigrationState(1)), "ZooKeeper"),
      (.config(.topic("t"), name: "remote.storage.enable", value: " TRUE"), "tiered"), (.kafka(.endTransaction), "no transaction is open"),
    ]
    for (change, text) in cases {
      let findings = self.inspect(try self.disk([self.version(21), change])).findings
      #expect(findings.count == 1 && findings.allSatisfy { $0.isBlocking && $0.message.contains(text) }, "\(findings)")
    }
  }

  @Test func aclsWithoutAnAuthorizerAreReported() throws {
    let acl = AclBinding(pattern: AclPattern(.topic, "t"), principal: Principal(user: "a"), operation: .read, permission: .deny)
    let node = try LoneController(try self.disk([self.version(21), .security(.acl(id: KafkaUUID(high: 1, low: 1), acl))]))
    #expect(node.journal.entries.count { $0.contains("authorizer.class.name is not set") } == 1)
  }

  @Test func theLogAfterASnapshotIsKeptWhenKafkaHasTrimmedItsEpochs() throws {
    let disk = try self.disk([self.version(21)], self.topic(1))
    try LoneController(disk) { $0.snapshots.bytes = 1 }.stop()
    let end = try #require(try LoneController.batches(on: disk).last).header.nextOffset
    let node = try LoneController(disk)
    try node.addBroker()
    try node.stop()
    let epoch = try #require(try LoneController.batches(on: disk).last).header.partitionLeaderEpoch
    disk.overwrite(Self.directory + "/leader-epoch-checkpoint") { $0 = Array("0\n1\n\(epoch) \(end)\n".utf8) }
    #expect(try LoneController(disk).controller.image.brokers.count == 1)
  }

  // MARK: Export

  private func nativeDisk(snapshotBytes: Int64) throws -> MemoryDisk {
    let credential = ScramCredential(salt: Secret("s"), storedKey: Secret("a"), serverKey: Secret("b"), iterations: 4_096)
    let disk = try self.disk(
      ControllerMachine.bootstrapRecords(), self.topic(1), [.featureLevel(name: SecurityVersion.feature, level: 1)],
      ["", "alice"].map { .security(.scramCredential(user: $0, .sha256, credential)) },
      [.config(.topic("t1"), name: "segment.bytes", value: "100"), .config(.topic("t1"), name: "flush.policy", value: "os")])
    try LoneController(disk) { $0.snapshots.bytes = snapshotBytes }.stop()
    return disk
  }

  private func contents(_ disk: MemoryDisk) throws -> [String: [UInt8]?] {
    Dictionary(uniqueKeysWithValues: try disk.list(Self.directory).map { ($0.name, disk.content(of: "\(Self.directory)/\($0.name)")) })
  }

  @Test func nodesAgreeAfterAnExportWhereverTheirSnapshotsEnd() throws {
    let disks = [try self.nativeDisk(snapshotBytes: 1), try self.nativeDisk(snapshotBytes: .max)]
    for disk in disks { #expect(try MetadataExport.run(logDirectory: "/data", on: disk).count == 5) }
    let image = try #require(self.inspect(disks[0]).image)
    #expect(image == self.inspect(disks[1]).image)
    #expect(image.isAdopted && image.featureLevel("group.version") == 1)
    #expect(image.configs(of: .topic("t1")) == ["segment.bytes": "1048576"])
    #expect(image.scramCredentials.all.map(\.name) == ["alice"])
    for disk in disks { #expect(try LoneController(disk.afterPowerLoss()).controller.image.features == image.features) }
  }

  @Test(arguments: [1, Int64.max]) func anInterruptedExportCanBeRepeated(snapshotBytes: Int64) throws {
    let original = try self.nativeDisk(snapshotBytes: snapshotBytes)
    let complete = original.afterPowerLoss()
    _ = try MetadataExport.run(logDirectory: "/data", on: complete)
    let expected = try self.contents(complete)
    #expect(try MetadataExport.run(logDirectory: "/data", on: complete).isEmpty)
    #expect(try self.contents(complete) == expected)
    for name in expected.keys where name.hasSuffix(".log") || name.hasSuffix(".checkpoint") {
      let killed = original.afterPowerLoss()
      killed.failRename(of: "\(Self.directory)/\(name).tmp")
      #expect(throws: MetadataLogError.self) { try MetadataExport.run(logDirectory: "/data", on: killed) }
      #expect(try LoneController(killed.afterPowerLoss()).controller.image.topicCount == 1)
      for disk in [killed.afterPowerLoss(), killed] {
        _ = try MetadataExport.run(logDirectory: "/data", on: disk)
        #expect(try self.contents(disk) == expected)
      }
    }
  }
}
