import Model
import Testing

@testable import ConfigCore

/// Configurations that were written for Kafka.
@Suite struct KafkaFileTests {
  private struct Directories: ConfigDirectories {
    var formatted: [String: Int32]
    func nodeID(in directory: String) -> NodeID? { self.formatted[directory].map { NodeID($0) } }
    func hasMetadataLog(in directory: String) -> Bool { self.formatted[directory] != nil }
  }

  private static let broker: String = "process.roles=broker\nnode.id=2\ncontroller.listener.names=C\ncontroller.quorum.voters=1@c:1\n"

  private func start(_ text: String, formatted: [String: Int32] = [:]) throws -> StartupConfig {
    try StartupConfig(StaticConfig(file: ("f", text)), directories: Directories(formatted: formatted))
  }

  @Test(arguments: [
    ("num.partitions=many\nnum.partitions=3", "num.partitions", "3"),
    ("broker.heartbeat.interval.ms=2000", "broker.session.timeout.ms", "9000"),
    ("broker.session.timeout.ms=200", "broker.heartbeat.interval.ms", "50"),
    ("controller.quorum.retry.backoff.ms=1000", "controller.quorum.request.timeout.ms", "2000"),
    ("controller.quorum.voters=1@a:1\ncontroller.quorum.auto.join.enable=true", "controller.quorum.auto.join.enable", "false"),
    ("group.min.session.timeout.ms=0", "group.min.session.timeout.ms", "1"),
    ("group.consumer.assignors=com.Mine,range", "group.consumer.assignors", "range"),
    ("log.cleaner.io.buffer.load.factor=1d", "log.cleaner.io.buffer.load.factor", "0.95"),
  ])
  func effectiveValue(_ text: String, _ key: String, _ value: String) throws { #expect(try self.start(text).settings[key] == value) }

  @Test func unlimitedRetention() throws {
    let defaults = try self.start("log.cleanup.policy=\nlog.retention.ms=-7").broker.topicDefaults
    #expect(defaults.cleanupPolicy.isEmpty && defaults.retention == nil)
  }

  @Test func listsSkipEmptyAndRepeatedElements() throws {
    let config = try self.start("log.dirs=/a/,,/b,/b\nmetadata.log.dir=/a\nlisteners=plaintext://::1:9092,").broker
    #expect(config.logDirectories == ["/a/", "/b"] && config.metadataLogDirectory == "/a/")
    #expect(config.listeners.map { $0.description } == ["PLAINTEXT://[::1]:9092"])
  }

  @Test func onlyTheInterBrokerListenerMustBeAdvertised() throws {
    let text = "listeners=A://:1,B://:2\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,\nadvertised.listeners=A://h:1\n"
    #expect(try self.start(text).broker.advertisedListeners.map { $0.name } == ["A"])
    #expect(throws: StaticConfigError.self) { try self.start(text + "inter.broker.listener.name=B") }
  }

  @Test func kafkaDefaults() throws {
    #expect(try self.start(Self.broker).settings["listeners"] == "PLAINTEXT://:9092")
    #expect(try self.start(Self.broker + "controller.quorum.voters=1@localhost:1").broker.listeners.first?.host == "127.0.0.1")
    #expect(try self.start(Self.broker, formatted: ["/tmp/kafka-logs": 2]).broker.logDirectories == ["/tmp/kafka-logs"])
    #expect(try self.start(Self.broker, formatted: ["/tmp/kafka-logs": 3]).broker.logDirectories == ["./apus-data"])
    #expect(try self.start(Self.broker, formatted: ["/tmp/kafka-logs": 2, "./apus-data": 2]).broker.logDirectories == ["./apus-data"])
  }

  @Test(arguments: [
    ("broker.id=1", true), ("broker.id=2", false), ("broker.id=0", false), ("broker.id=-1", false), ("", false),
    ("broker.id=0\noffsets.topic.replication.factor=1", true), ("broker.id=2\nlog.dirs=/old", true), (broker, true),
    ("broker.id=1\ndefault.replication.factor=3", true), ("broker.id=1\nmin.insync.replicas=2\nlog.dirs=/old", true),
    ("offsets.topic.replication.factor=1\ntransaction.state.log.replication.factor=3", false),
  ])
  func zooKeeperFiles(_ text: String, _ starts: Bool) {
    #expect(((try? self.start("zookeeper.connect=z:2181\n" + text, formatted: ["/old": 2])) != nil) == starts)
  }

  private static let tls: String = "listeners=SSL://h:1\n"

  @Test(arguments: [
    ("authoriser.class.name=a.B", "authorizer.class.name"), ("min.in.sync.replicas=2", "min.insync.replicas"),
    ("DEFAULT_REPLICATION_FACTOR=3", "default.replication.factor"), ("log.retention.hour=720", "log.retention.hours"),
    ("log.retension.ms=-1", "log.retention.ms"), ("log.dris=/data", "log.dirs"), ("listners=SSL://h:1", "listeners"),
    ("delete.topics.enable=False", "delete.topic.enable"), (tls + "ssl.client.auht=required", "ssl.client.auth"),
    ("cluster.bootstrap.enabled=false", "cluster.bootstrap.enable"),
    (tls + "listener.name.ssl.ssl.clientauth=required", "listener.name.ssl.ssl.client.auth"),
    (tls + "listeners.name.ssl.ssl.client.auth=required", "listener.name.ssl.ssl.client.auth"),
  ])
  func aMisspellingThatWeakensTheNodeStopsIt(_ text: String, _ key: String) {
    #expect(#expect(throws: StaticConfigError.self) { try self.start(text) }?.description.contains("(did you mean \(key)?)") == true)
  }

  @Test(arguments: [
    "min.in.sync.replicas=1", "min.insync.replicas=2\nmin.insync.replica=2", "log.retention.hour=1", "authoriser.class.name=",
    "log.retention.hour=720\nlog.retention.ms=1000",
    "unclean.leader.election.enabled=false", "ssl.client.auht=required", "listener.name.x.ssl.clientauth=required",
    "confluent.authorizer.class.name=a.B", "replication.factor=3", "offset.storage.replication.factor=3", "log4j.dir=/logs",
    tls + "ssl.client.auht=none", tls + "sasl.mechanism=PLAIN", tls + "ssl.crl.location=/c", tls + "producer.ssl.truststore.location=/t",
  ])
  func otherUnknownKeysOnlyWarn(_ text: String) throws { #expect(try self.start(text).settings.ignored.count == 1) }

  @Test func inheritedTopicConfigsDoNotBlockChanges() throws {
    let existing: ConfigValues = ["message.format.version": "2.8", "remote.storage.enable": "TRUE", "vendor.key": "1"]
    var changed = existing
    changed["retention.ms"] = "5"
    try TopicConfig.validate(changed, over: TopicConfig(), existing: existing)
    changed["vendor.key"] = "2"
    #expect(throws: ConfigError.self) { try TopicConfig.validate(changed, over: TopicConfig(), existing: existing) }
    #expect(TopicConfig.ignoredOverrides(existing).count == 2)
  }

  @Test func topicValuesKeepTheirMeaning() {
    var problems: [ConfigError] = []
    let overrides: ConfigValues = ["compression.type": " lz4 ", "internal.segment.bytes": "100", "segment.bytes": "2000000"]
    let config = TopicConfig(overrides: overrides, over: TopicConfig(), problems: &problems)
    #expect(problems.isEmpty && config.compressionType == .lz4 && config.segmentBytes == 100)
  }
}
