import ConfigCore
import Testing

@Suite struct TieringConfigTests {
  private static let on: String = "remote.log.storage.system.enable=true\n"

  private func layers(_ text: String) throws -> BrokerConfigLayers { BrokerConfigLayers(staticConfig: try StaticConfig(file: ("f", text))) }

  @Test(arguments: [
    (" S3://bucket//a/b/ ", "s3://bucket/a/b"), ("s3://bucket/", "s3://bucket"), ("FILE:///mnt//my files/a@b/", "file:///mnt/my files/a@b"),
  ])
  func urlsAreNormalized(_ text: String, _ expected: String) throws {
    #expect(try BrokerConfig(self.layers(Self.on + "remote.storage.url=\(text)")).tiering?.url == expected)
  }

  @Test(arguments: [
    ("url=s3://id:sesame/x@bucket", "credentials"), ("url=s3://bucket?key=sesame", "?"), ("url=https://sesame", "endpoint"),
    ("url=s3://sesame:9000/b", "bucket name"), ("url=file://sesame", "absolute"), ("url=file:///sesame/../b", ".."),
    ("url=s3:///sesame", "no bucket"), ("url=file:///", "no directory"), ("s3.endpoint=http://id:sesame@host", "credentials"),
    ("s3.endpoint=sesame:9000", "http://"), ("s3.region=a/b", "eu-west-1"), ("url=", "plug-ins"),
  ])
  func errorsNameTheCauseAndNoSecret(_ setting: String, _ cause: String) throws {
    let error = try #require(throws: ConfigError.self) { try BrokerConfig(self.layers(Self.on + "remote.storage." + setting)) }
    #expect(error.reason.contains(cause) && !error.reason.contains("sesame"))
  }

  @Test func onlyBrokersWithTheSwitchHaveAStore() throws {
    #expect(try BrokerConfig(self.layers("remote.storage.url=s3://bucket")).tiering == nil)
    let controller: String =
      "process.roles=controller\nlisteners=C://localhost:9093\ncontroller.listener.names=C\ncontroller.quorum.voters=1@localhost:9093"
    #expect(try BrokerConfig(self.layers(Self.on + controller)).tiering == nil)
  }

  @Test func ratesAreStaticOrDynamic() throws {
    var layers: BrokerConfigLayers = try self.layers("remote.log.manager.copy.max.bytes.per.second=5")
    let config: BrokerConfig = try BrokerConfig(layers)
    let before: DynamicBrokerSettings = DynamicBrokerSettings(layers, over: config)
    #expect(before.remoteCopyRate == 5 && before.remoteFetchRate == .infinity)
    layers.dynamicDefault = ["remote.log.manager.copy.max.bytes.per.second": "7"]
    #expect(DynamicBrokerSettings(layers, over: config).remoteCopyRate == 7)
  }

  @Test func brokerDefaultsCannotBreakATieredTopic() throws {
    let defaults: TopicConfig = try self.layers("log.local.retention.ms=900\nlog.cleanup.policy=compact,delete").topicDefaults()
    #expect(defaults.localRetention == .milliseconds(900))
    #expect(defaults.localRetentionBytes == nil)
    let existing: ConfigValues = ["remote.storage.enable": "true", "retention.ms": "500", "retention.bytes": "70"]
    var (changed, problems): (ConfigValues, [ConfigError]) = (existing, [])
    let config: TopicConfig = TopicConfig(overrides: existing, over: defaults, problems: &problems)
    #expect(config.localRetention == .milliseconds(500))
    #expect(config.localRetentionBytes == 70)
    #expect(config.cleanupPolicy == .delete && problems.count == 1)
    changed["segment.ms"] = "5"
    try TopicConfig.validate(changed, over: defaults, existing: existing)
  }
}
