import Model
import Testing

@testable import ConfigCore

@Suite struct NewerKafkaKeyTests {
  private func start(_ text: String) throws -> BrokerConfigLayers { BrokerConfigLayers(staticConfig: try StaticConfig(file: ("f", text))) }

  @Test func theQuorumsFetchSizesAreUsed() throws {
    let text = "controller.quorum.fetch.max.bytes=4096\ncontroller.quorum.fetch.snapshot.max.bytes=2097152"
    let cluster = try BrokerConfig(try self.start(text)).cluster
    #expect(cluster.fetchBytesMax == 4096 && cluster.snapshotChunkBytesMax == 2_097_152)
  }

  @Test func aTopicKeyIsAcceptedAndReportedAsIgnored() throws {
    let overrides: ConfigValues = [
      "errors.deadletterqueue.group.enable": "true", "max.decompressed.message.bytes": "131072", "remote.copy.lag.bytes": "1",
      "remote.copy.lag.ms": "-1",
    ]
    try TopicConfig.validate(overrides, over: TopicConfig())
    #expect(TopicConfig.ignoredOverrides(overrides).count { $0.contains("has no effect") } == 3)
    #expect(throws: ConfigError.self) { try TopicConfig.validate(["remote.copy.lag.ms": "-2"], over: TopicConfig()) }
  }

  @Test func aGroupKeyIsDescribedWhereItIsSet() throws {
    let (layers, name) = (try self.start(""), "consumer.assignment.interval.ms")
    try GroupOverrides.validate([name: "0"], over: layers)
    #expect(throws: ConfigError.self) { try GroupOverrides.validate([name: "soon"], over: layers) }
    #expect(throws: ConfigError.self) { try GroupOverrides.validate(["streams.num.warmup.replicas": "3"], over: layers) }
    #expect(throws: ConfigError.self) { try GroupOverrides.validate(["share.delivery.count.limit": "11"], over: layers) }
    try GroupOverrides.validate(["share.delivery.count.limit": "3"], over: layers)
    #expect(!ConfigDescription.group(overrides: [:], layers).contains { $0.name == name })
    #expect(ConfigDescription.group(overrides: [name: "0"], layers).first { $0.name == name }?.value == "0")
  }
}
