import AccessControl
import ConfigCore
import Metadata
import MetadataRecords
import Model
import NIOCore
import TestSupport
import Testing
import VirtualWorld
import Wire

@testable import Controller

@Suite struct SecurityRecordTests {
  private static let id: KafkaUUID = KafkaUUID(high: 3, low: 4)
  private static let credential: ScramCredential = ScramCredential(
    salt: Secret("MARKER1"), storedKey: Secret("MARKER2"), serverKey: Secret("MARKER3"), iterations: 4_096)
  private static let changes: [SecurityChange] = [
    .acl(
      id: id,
      AclBinding(
        pattern: AclPattern(.group, "MARKER", .prefixed), principal: .anonymous, host: "::1", operation: .read, permission: .deny)),
    .removeAcl(id: id), .scramCredential(user: "a", .sha512, credential), .scramCredential(user: "", .sha256, nil),
    .quota(QuotaEntity(user: .init("MARKER"), clientID: .default), .requestPercentage, 1.5),
    .quota(QuotaEntity(ip: .default), .connectionCreationRate, nil), .initialUser("MARKER"),
  ]

  @Test func changesAreStoredAsKafkasRecords() throws {
    for (change, type) in zip(Self.changes, [18, 19, 11, 22, 14, 14, 20] as [UInt8]) {
      let bytes = MetadataChange.security(change).encoded
      #expect(bytes.readableBytesView.starts(with: [1, type, 0]))
      #expect(try MetadataChange(decoding: bytes) == .security(change))
    }
  }

  @Test func invalidRecordsAreNotSkipped() {
    let records: [MetadataRecord] = [.accessControlEntry(.init()), .userScramCredential(.init()), .clientQuota(.init())]
    for record in records { #expect(throws: MetadataRecordError.self) { try MetadataChange(record) } }
  }

  @Test func redactionKeepsSizesAndOtherRecords() throws {
    let kept: [MetadataChange] = [.topic(name: "t", id: Self.id), .config(.topic("t"), name: "retention.ms", value: "1")]
    var hidden: [MetadataChange] = Self.changes.map { .security($0) }
    for name in ["ssl.key.password", "unknown"] { hidden.append(.config(.defaultBroker, name: name, value: "MARKER")) }
    hidden.append(.receipt(RequestReceipt(requestID: Self.id, items: [.init(name: "MARKER")])))
    let log = try #require(try RawLog.disk((hidden + kept).map(\.encoded)).content(of: LoneController.segment))
    var input = ByteBuffer(bytes: [0] + log)
    input.moveReaderIndex(forwardBy: 1)
    let redacted = try MetadataRedaction.redact(batches: input)
    #expect(redacted.readableBytes == log.count && !String(buffer: redacted).contains("MARKER"))
    let changes = try MetadataRecordReader.values(in: redacted).map { try MetadataChange(decoding: $0) }
    #expect(changes == Array(repeating: MetadataChange.noOp, count: hidden.count) + kept)
    #expect(!String(buffer: try MetadataRedaction.redact(batches: ByteBuffer(bytes: log.dropLast()))).contains("MARKER"))
  }

  @Test func paddingHasEverySize() throws {
    for count in [6...300, 16_380...16_400, 2_097_155...2_097_165].joined() {
      let bytes = MetadataRedaction.noOp(byteCount: count)
      #expect(try MetadataChange(decoding: bytes) == .noOp && bytes.readableBytes == count)
    }
  }

  @Test func printedRecordsHideSecrets() throws {
    for change in [MetadataChange.security(Self.changes[2]), .config(.defaultBroker, name: "ssl.key.password", value: "MARKER")] {
      let shown = try #require(MetadataRedaction.hidingSecrets(of: change.record))
      #expect(!String(buffer: shown.encoded()).contains("MARKER"))
    }
  }

  @Test func initialUsersWaitForTheLastUpgrade() throws {
    let old = BrokerRegistration(
      nodeID: NodeID(1), incarnationID: Self.id, epoch: BrokerEpoch(5), endpoints: [Listener(name: "A", host: "h", port: 1)])
    let disk = try RawLog.disk((ControllerMachine.bootstrapRecords() + [.registerBroker(old)]).map(\.encoded))
    let node = try LoneController(disk) {
      $0.settings.initialUsers = [ScramUser(name: "a", mechanism: .sha256, credential: Self.credential)]
    }
    #expect(node.controller.image.scramCredentials.isEmpty)
    try node.addBroker()
    #expect(node.controller.image.scramCredentials["a", .sha256] == Self.credential)
    let lines = node.journal.entries.filter { $0.contains("initial SCRAM") }
    #expect(lines.count == 2 && lines[0].contains("broker 1") && lines[1].hasPrefix("created 1"), "\(lines)")
  }
}
