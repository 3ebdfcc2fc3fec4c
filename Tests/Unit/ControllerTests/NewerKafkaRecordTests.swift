import Base
import Environment
import Metadata
import MetadataRecords
import Model
import NIOCore
import Raft
import Testing

@testable import Controller

/// The records and files of Kafka 4.3 and 4.4. The bytes are written out by hand from Kafka's schemas.
@Suite struct NewerKafkaRecordTests {
  private static let directory: KafkaUUID = KafkaUUID(high: 0, low: 200)
  private static let directoryBytes: [UInt8] = [UInt8](repeating: 0, count: 15) + [200]

  private func expect(_ change: MetadataChange, is parts: [UInt8]...) throws {
    let bytes: [UInt8] = Array(parts.joined())
    #expect(Array(change.encoded.readableBytesView) == bytes)
    #expect(try MetadataChange(decoding: ByteBuffer(bytes: bytes)) == change)
  }

  @Test func onlyCordonedDirectoriesRaiseTheVersionOfARecord() throws {
    let (id, epoch): ([UInt8], [UInt8]) = ([0, 0, 0, 1], [0, 0, 0, 0, 0, 0, 0, 5])
    var change = BrokerRegistrationChange(NodeID(1), epoch: BrokerEpoch(5))
    try self.expect(.brokerRegistrationChange(change), is: [1, 17, 2], id, epoch, [0])
    change.cordonedDirectories = []
    try self.expect(.brokerRegistrationChange(change), is: [1, 17, 3], id, epoch, [1, 3, 1, 1])
    change.cordonedDirectories = [Self.directory]
    try self.expect(.brokerRegistrationChange(change), is: [1, 17, 3], id, epoch, [1, 3, 17, 2], Self.directoryBytes)

    var broker = BrokerRegistration(nodeID: NodeID(1), incarnationID: Self.directory, epoch: BrokerEpoch(5), endpoints: [])
    let fields: [UInt8] = Array([id, [0], Self.directoryBytes, epoch, [1, 1, 0, 1, 0]].joined())
    try self.expect(.registerBroker(broker), is: [1, 0, 3], fields, [0])
    broker.cordonedDirectories = [Self.directory]
    try self.expect(.registerBroker(broker), is: [1, 0, 4], fields, [1, 1, 17, 2], Self.directoryBytes)
  }

  @Test func aControllerIsUnregistered() throws { try self.expect(.unregisterController(NodeID(7)), is: [1, 29, 0, 0, 0, 0, 7, 0]) }

  @Test func aClusterStartsFromTheSnapshotThatKafka44Formats() throws {
    let features: [MetadataChange] = [.featureLevel(name: "metadata.version", level: 33), .featureLevel(name: "share.version", level: 2)]
    let disk = MemoryDisk()
    _ = try LoneController.store(on: disk)
    let files = MetadataFiles("/data", on: disk)
    try disk.createDirectory(files.directory)
    let contents = try SnapshotEncoder.contents(.zero, .empty, .staticVoters, features.map { $0.encoded }, now: Timestamp(0))
    _ = try files.snapshots.write(contents, as: .zero)
    let inspection = MetadataInspection(logDirectory: "/data", on: disk)
    #expect(inspection.findings.isEmpty && inspection.image?.metadataVersion == 33)

    let image = try LoneController(disk).controller.image
    #expect(image.metadataVersion == 33 && image.featureLevel("share.version") == 2 && image.isAdopted)
    // Other nodes never fetch that snapshot, so the records must be in the log.
    #expect(try files.replay().replay.image.features == image.features)
  }
}
