import Model
import NIOCore
import Testing
import Wire

/// The tagged fields that Apus adds to Kafka's requests and answers, in bytes written by hand (KIP-482). No other codec knows them, and
/// both ends of a round trip would follow a changed number: a node of another version would not, and would silently take the default.
@Suite struct OwnTagTests {
  private static let tag1000: [UInt8] = [0xE8, 0x07]
  private static let tag1001: [UInt8] = [0xE9, 0x07]
  private static let id = KafkaUUID(high: 0, low: 9)

  /// `value` in `count` bytes, big-endian.
  private static func number(_ value: UInt8, in count: Int) -> [UInt8] { [UInt8](repeating: 0, count: count - 1) + [value] }

  private func expect<Message: VersionedMessage>(_ message: Message, version: Int, is parts: [UInt8]...) throws {
    let bytes = Array(parts.joined())
    #expect(message.bytes(version: version) == bytes)
    #expect(try Message(decoding: ByteBuffer(bytes: bytes), version: Int16(version)) == message)
  }

  @Test func aHeartbeatNamesFullDirectories() throws {
    var request = BrokerHeartbeatRequest(brokerId: 1, brokerEpoch: 2, currentMetadataOffset: 3)
    request.fullLogDirs = [Self.id]
    try self.expect(
      request, version: 1, is: Self.number(1, in: 4), Self.number(2, in: 8), Self.number(3, in: 8), [0, 0],
      [1], Self.tag1000, [17, 2], Self.number(9, in: 16))
  }

  @Test func itsAnswerNamesTheSessionAndWhatMustBeAppliedForALease() throws {
    try self.expect(
      BrokerHeartbeatResponse(isFenced: false, sessionTimeoutMs: 200, catchUpOffset: 7), version: 1, is: Self.number(0, in: 9),
      [2], Self.tag1000, [4], Self.number(200, in: 4), Self.tag1001, [8], Self.number(7, in: 8))
  }

  @Test func aRegistrationNamesTheEpochThatWasSynced() throws {
    var request = BrokerRegistrationRequest(brokerId: 1, clusterId: "c", incarnationId: Self.id)
    (request.rack, request.syncedBrokerEpoch) = (nil, 5)
    try self.expect(
      request, version: 0, is: Self.number(1, in: 4), [2, 0x63], Self.number(9, in: 16), [1, 1, 0],
      [1], Self.tag1000, [8], Self.number(5, in: 8))
  }

  @Test func aReplicaTellsWhatItKnowsToBeCommitted() throws {
    let response = GetReplicaLogInfoResponse(
      brokerEpoch: 1,
      topicPartitionLogInfoList: [.init(topicId: Self.id, partitionLogInfo: [.init(highWatermark: 6, committedLeaderEpoch: 4)])])
    try self.expect(
      response, version: 0, is: Self.number(1, in: 12), [0, 2], Self.number(9, in: 16), [2], Self.number(0, in: 22),
      [2], Self.tag1000, [8], Self.number(6, in: 8), Self.tag1001, [4], Self.number(4, in: 4), [0, 0])
  }
}
