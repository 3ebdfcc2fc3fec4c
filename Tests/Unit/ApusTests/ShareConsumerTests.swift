import KafkaClient
import Testing

/// `KafkaShareConsumer` against a real broker.
@Suite(.enabled(if: ApusProcess.isBuilt, "the executable is not beside the test bundle"), .timeLimit(.minutes(1)))
struct ShareConsumerTests {
  private static let settings: [String] = [
    "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "http.listener=",
    "group.share.min.record.lock.duration.ms=1000", "group.share.record.lock.duration.ms=3000",
  ]

  @Test func aRenewedLockOutlastsOneThatIsNot() async throws {
    let directory: TemporaryDirectory = try TemporaryDirectory()
    let node: ApusProcess = try ApusProcess(
      ["start", "--data", directory.path + "/data", "--listen", "127.0.0.1:0"] + Self.settings.flatMap { ["--set", $0] })
    defer { withExtendedLifetime((node, directory)) {} }
    let port: Int = try #require(ApusProcess.port(of: node.readyLine()))
    let client: ClientConfiguration = try ClientConfiguration(bootstrap: "127.0.0.1:\(port)")
    let partition: TopicPartition = TopicPartition(topic: "jobs", partition: 0)
    let (producer, admin) = (try KafkaProducer(ProducerConfiguration(client)), KafkaAdmin(client))
    for text in ["renewed", "expired"] { _ = try await producer.send(ProducerRecord(topic: "jobs", key: "key", text: text)) }
    await producer.close()
    try #require(try await admin.shareGroups.setOffsets("workers", [partition: 0]) == [partition: nil])

    let consumer: KafkaShareConsumer = KafkaShareConsumer(ShareConsumerConfiguration(client, group: "workers"), topics: ["jobs"])
    let records: [ShareRecord] = try await consumer.poll() ?? []
    try #require(records.map { $0.offset } == [0, 1])
    repeat {
      try await Task.sleep(for: .milliseconds(200))
      consumer.acknowledge(records[0], as: .renew)
      try #require(await consumer.commit() == [partition: nil])
    } while try await admin.shareGroups.offsets("workers")[partition]?.acquiredCount == 2

    consumer.acknowledge(records[0], as: .accept)
    #expect(await consumer.commit() == [partition: nil])
    consumer.acknowledge(records[1], as: .renew)
    #expect(await consumer.commit()[partition]??.code == .invalidRecordState)
    let again: [ShareRecord] = try await consumer.poll() ?? []
    #expect(again.map { "\($0.offset) x\($0.deliveryCount)" } == ["1 x2"])
    await consumer.close()
    await admin.close()
  }
}
