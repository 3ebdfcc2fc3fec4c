import Base
import Broker
import Metadata
import Model
import Synchronization
import Testing
import VirtualWorld
import Wire

/// Config resources other than topics and brokers: loggers, groups, subscriptions to clients' metrics.
@Suite("Other config resources")
struct ConfigResourceTests {
  private final class Levels: LogLevels {
    let current = Mutex<LogLevel>(.info)
    var loggers: [(name: String, level: LogLevel)] { [("root", self.current.withLock { $0 })] }
    func set(_ level: LogLevel?, of logger: String) { self.current.withLock { $0 = level ?? $0 } }
  }

  private func describe(_ node: TestNode, _ type: Int8, _ name: String) throws -> DescribeConfigsResponse.DescribeConfigsResult {
    let request = DescribeConfigsRequest(
      resources: [.init(resourceType: type, resourceName: name)], includeSynonyms: true, includeDocumentation: true)
    return try #require(try node.ask(request).results.first)
  }

  private func alter(
    _ node: TestNode, _ type: Int8, _ name: String, _ config: String, _ operation: Int8, _ value: String?, validateOnly: Bool = false
  ) throws -> IncrementalAlterConfigsResponse.AlterConfigsResourceResponse {
    let request = IncrementalAlterConfigsRequest(
      resources: [
        .init(resourceType: type, resourceName: name, configs: [.init(name: config, configOperation: operation, value: value)])
      ], validateOnly: validateOnly)
    return try #require(try node.ask(request).responses.first)
  }

  @Test("Log levels are shown and changed while the broker runs (KIP-412)")
  func loggers() throws {
    let levels = Levels()
    let node = try TestNode(logLevels: levels)
    let before = try self.describe(node, 8, "1")
    #expect(before.errorCode == .none && before.configs.map(\.name) == ["root"] && before.configs.map(\.value) == ["INFO"])
    #expect(before.configs.map(\.configSource) == [6] && before.configs.map(\.readOnly) == [false])
    #expect(try self.alter(node, 8, "1", "root", 0, "DEBUG", validateOnly: true).errorCode == .none)
    #expect(levels.current.withLock { $0 } == .info, "only looked at")
    #expect(try self.alter(node, 8, "1", "root", 0, "DEBUG").errorCode == .none)
    #expect(try self.describe(node, 8, "1").configs.map(\.value) == ["DEBUG"])
    #expect(node.events.contains { if case .logLevelChanged("root", .debug, "test") = $0 { true } else { false } })
    #expect(try self.alter(node, 8, "1", "root", 0, "debug").errorCode == .invalidConfig, "Kafka's levels are in capitals")
    #expect(try self.alter(node, 8, "1", "kafka.server", 0, "DEBUG").errorCode == .invalidConfig)
    #expect(try self.alter(node, 8, "1", "root", 1, nil).errorCode == .invalidRequest)
    #expect(try self.alter(node, 8, "1", "root", 2, "DEBUG").errorCode == .invalidRequest)
    #expect(try self.alter(node, 8, "1", "root", 9, "DEBUG").errorCode == .invalidRequest)
    #expect(try self.alter(node, 8, "2", "root", 0, "DEBUG").errorCode == .invalidRequest)
    #expect(try self.alter(node, 8, "", "root", 0, "DEBUG").errorCode == .invalidRequest)
    #expect(try self.describe(node, 8, "").errorCode == .invalidRequest)
    #expect(try self.describe(node, 8, "2").errorCode == .invalidRequest)
    let replaced = try node.ask(
      AlterConfigsRequest(resources: [.init(resourceType: 8, resourceName: "1", configs: [.init(name: "root", value: "TRACE")])]))
    #expect(replaced.responses.map(\.errorCode) == [.invalidRequest])
    #expect(levels.current.withLock { $0 } == .debug)
  }

  @Test("One request may change a topic, a logger and what cannot be changed, and each has its answer in its place")
  func mixed() throws {
    let levels = Levels()
    let node = try TestNode(logLevels: levels)
    try node.createTopic("t")
    let response = try node.ask(
      IncrementalAlterConfigsRequest(
        resources: [
          .init(resourceType: 16, resourceName: "g", configs: [.init(name: "interval.ms", configOperation: 0, value: "1")]),
          .init(resourceType: 8, resourceName: "1", configs: [.init(name: "root", configOperation: 0, value: "WARN")]),
          .init(resourceType: 2, resourceName: "t", configs: [.init(name: "retention.ms", configOperation: 0, value: "5")]),
        ]))
    #expect(response.responses.map(\.errorCode) == [.invalidRequest, .none, .none])
    #expect(response.responses.map(\.resourceName) == ["g", "1", "t"])
    #expect(levels.current.withLock { $0 } == .warn)
  }

  @Test("Groups show the defaults of Kafka, or the broker's, or their own")
  func groups() throws {
    let node = try TestNode(settings: ["group.consumer.session.timeout.ms": "50000"])
    let group = try self.describe(node, 32, "any")
    #expect(group.errorCode == .none && group.configs.count == 16)
    #expect(group.configs.first?.name == "consumer.heartbeat.interval.ms" && group.configs.first?.value == "1000")
    #expect(group.configs.first?.synonyms.map(\.name) == ["consumer.heartbeat.interval.ms"])
    let session = try #require(group.configs.first { $0.name == "consumer.session.timeout.ms" })
    #expect(session.value == "50000" && session.configSource == 4)
    #expect(session.synonyms.map(\.value) == ["50000"])
    #expect(try self.describe(node, 32, "").errorCode == .invalidRequest)
    #expect(try self.alter(node, 32, "any", "consumer.session.timeout.ms", 0, "60000").errorCode == .none)
    let own = try #require(try self.describe(node, 32, "any").configs.first { $0.name == "consumer.session.timeout.ms" })
    #expect(own.value == "60000" && own.configSource == 8 && own.synonyms.map(\.value) == ["60000", "50000"])
    #expect(try self.describe(node, 32, "other").configs.first { $0.name == own.name }?.value == "50000")
    for (name, value, message) in [
      ("consumer.session.timeout.ms", "500", "must be less than"), ("consumer.heartbeat.interval.ms", "x", "Not a number"),
      ("consumer.heartbeat.interval.ms", "60000", "must be less than"), ("no.such.config", "1", "Unknown group config"),
      ("streams.session.timeout.ms", "46000", "no effect"), ("share.session.timeout.ms", "44000", "group.share.min.session.timeout.ms"),
    ] {
      let refused = try self.alter(node, 32, "any", name, 0, value)
      #expect(refused.errorCode == .invalidConfig && refused.errorMessage?.contains(message) == true)
    }
    #expect(try self.alter(node, 32, "", "consumer.session.timeout.ms", 0, "60000").errorCode == .invalidRequest)
  }

  @Test("A group's own heartbeat interval and session are what its members get")
  func groupOverrides() throws {
    let node = try TestNode(settings: ["offsets.topic.num.partitions": "1"])
    try node.createTopic("t")
    #expect(try node.ask(FindCoordinatorRequest(coordinatorKeys: ["g"])).coordinators.first?.errorCode == ErrorCode.none)
    func join(_ epoch: Int32) throws -> ConsumerGroupHeartbeatResponse {
      try node.ask(
        ConsumerGroupHeartbeatRequest(
          groupId: "g", memberId: "m", memberEpoch: epoch, rebalanceTimeoutMs: 1_000, subscribedTopicNames: ["t"], topicPartitions: []))
    }
    #expect(try join(0).heartbeatIntervalMs == 1_000)
    #expect(try self.alter(node, 32, "g", "consumer.heartbeat.interval.ms", 0, "700").errorCode == .none)
    #expect(try self.alter(node, 32, "g", "consumer.session.timeout.ms", 0, "2000").errorCode == .none)
    let joined = try join(0)
    #expect(joined.errorCode == .none && joined.heartbeatIntervalMs == 700)
    node.environment.advance(by: .milliseconds(1_900))
    #expect(try join(joined.memberEpoch).errorCode == .none)
    node.environment.advance(by: .milliseconds(2_100))
    #expect(try join(joined.memberEpoch).errorCode == .unknownMemberId)
  }

  @Test("Subscriptions to clients' metrics show their defaults and can be changed")
  func clientMetrics() throws {
    let node = try TestNode()
    let metrics = try self.describe(node, 16, "any")
    #expect(metrics.configs.map(\.name) == ["interval.ms", "match", "metrics"])
    #expect(metrics.configs.map(\.value) == ["300000", "", ""])
    #expect(try self.describe(node, 16, "").errorCode == .invalidRequest)
    #expect(try self.alter(node, 16, "m", "interval.ms", 0, "1").errorCode == .invalidRequest)
    for prefix in ["a.", "b."] { #expect(try self.alter(node, 16, "m", "metrics", 2, prefix).errorCode == .none) }
    #expect(try self.describe(node, 16, "m").configs.map { "\($0.configSource) \($0.value!)" } == ["5 300000", "5 ", "7 a.,b."])
    #expect(try node.ask(ListConfigResourcesRequest(), version: 0).configResources.map(\.resourceName) == ["m"])
  }
}
