import ConfigCore
import Model
import Testing

@testable import Metadata

@Suite struct TieredTopicTests {
  private static let tiered: String = "remote.storage.enable=true "
  private static let source: String = "remote.restore.source=s3://old/topics/AAAAAAAAAAcAAAAAAAAD6Q"

  private var harness: MachineHarness = MachineHarness(settings: "remote.log.storage.system.enable=true\nremote.storage.url=s3://b")

  init() throws { try self.harness.addBroker(1) }

  /// Words of the form `key=value`, or `key` for no value.
  private func configs(_ text: String) -> [CreateTopics.Topic.Config] {
    text.split(separator: " ").map { $0.split(separator: "=") }.map {
      .init(name: String($0[0]), value: $0.count > 1 ? String($0[1]) : nil)
    }
  }

  /// The error message, or "ok".
  private mutating func create(_ text: String, name: String = "t") throws -> String {
    let request: CreateTopics = CreateTopics([.init(name, replicationFactor: 1, configs: self.configs(text))])
    guard case .failure(let error) = try self.harness.run(request)[0].outcome else { return "ok" }
    return error.description
  }

  private mutating func alter(_ text: String, _ resource: ConfigResource = .topic("t")) throws -> String {
    let changes: [IncrementalAlterConfigs.Change] = self.configs(text).map { .init($0.name, $0.value == nil ? .delete : .set, $0.value) }
    return try self.harness.run(IncrementalAlterConfigs([.init(resource, changes)]))[0].error?.message ?? "ok"
  }

  private func check(_ message: String, has part: String, sourceLocation: SourceLocation = #_sourceLocation) {
    #expect(part == "ok" ? message == part : message.contains(part), "\(message)", sourceLocation: sourceLocation)
  }

  @Test(arguments: [
    ("cleanup.policy=delete,compact", "compacted"), ("retention.ms=5 local.retention.ms=6", "exceed retention.ms (5)"),
    ("retention.bytes=5 local.retention.bytes=-1", "unlimited"), ("retention.ms=-1 local.retention.ms=6", "ok"),
    ("remote.log.copy.disable=true local.retention.bytes=5", "-2 or equal"), ("remote.restore.source=s3://old/t", "/topics/<topic ID>"),
    ("remote.log.copy.disable=true retention.ms=9223372036854775807 local.retention.ms=9223372036854775807", "ok"),
  ])
  mutating func valuesMustFitTogether(_ text: String, _ expected: String) throws {
    self.check(try self.create(Self.tiered + text), has: expected)
  }

  @Test mutating func turningItOffNeedsConsent() throws {
    self.check(try self.create(Self.tiered), has: "ok")
    self.check(try self.alter("remote.storage.enable=false"), has: "deletes all records")
    self.check(try self.alter("remote.storage.enable"), has: "deletes all records")
    self.check(try self.harness.run(AlterConfigs([.init(.topic("t"), [])]))[0].error?.message ?? "ok", has: "deletes all records")
    self.check(try self.alter("remote.storage.enable remote.log.delete.on.disable=true"), has: "ok")
  }

  @Test mutating func theDefaultPolicyCannotCompactIt() throws {
    self.check(try self.create(Self.tiered), has: "ok")
    for broker in [ConfigResource.defaultBroker, .broker(NodeID(1))] {
      self.check(try self.alter("log.cleanup.policy=compact", broker), has: "tiered topic 't'")
    }
    self.check(try self.alter("cleanup.policy=delete"), has: "ok")
    self.check(try self.alter("log.cleanup.policy=compact", .defaultBroker), has: "ok")
    self.check(try self.alter("cleanup.policy"), has: "compacted")
  }

  @Test mutating func aSourceIsSetOnlyAtCreation() throws {
    self.check(try self.create(Self.source), has: "needs remote.storage.enable")
    self.check(try self.create(Self.tiered + Self.source), has: "ok")
    self.check(try self.alter("retention.ms=5"), has: "ok")
    self.check(try self.alter("remote.restore.source"), has: "ok")
    let configs = self.harness.image.configs(of: .topic("t"))
    #expect(configs["remote.restore.source"] != nil && configs["remote.restore.partitions"] == "0")
    self.check(try self.alter(Self.source.replacing("old", with: "other")), has: "only when the topic is created")
  }

  @Test mutating func replacingAllConfigsKeepsTheSourceOfADownload() throws {
    self.check(try self.create("cleanup.policy=compact " + Self.source), has: "ok")
    #expect(try self.harness.run(AlterConfigs([.init(.topic("t"), self.configs("cleanup.policy=compact"))]))[0].error == nil)
    #expect(self.harness.image.configs(of: .topic("t"))["remote.restore.source"] != nil)
  }

  @Test(arguments: ["cleanup.policy=delete", "remote.log.delete.on.disable=true"])
  mutating func noChangeEndsADownloadByAccident(change: String) throws {
    self.check(try self.create("cleanup.policy=compact " + Self.source), has: "ok")
    self.check(try self.alter(change), has: "still being restored")
    self.check(try self.alter("remote.restore.partitions=0"), has: "ok")
    self.check(try self.alter(change), has: "ok")
  }

  @Test mutating func recordsThatAreDeletedWithTheRemoteLogAreNotRestoredLater() throws {
    self.check(try self.create(Self.tiered + Self.source), has: "ok")
    self.check(try self.alter("remote.storage.enable=false remote.log.delete.on.disable=true"), has: "ok")
    #expect(self.harness.image.configs(of: .topic("t"))["remote.restore.partitions"] == "0")
  }

  @Test mutating func theClusterMustAllowIt() throws {
    self.check(try self.create(Self.tiered + "cleanup.policy=delete", name: "__consumer_offsets"), has: "internal topic")
    self.harness.machine.settings.allowsTiering = false
    self.check(try self.create(Self.tiered), has: "remote.log.storage.system.enable=true")
    self.harness.commit([.kafka(.endTransaction)])
    self.check(try self.create(Self.tiered), has: "migrate finalize")
  }

  @Test mutating func anEarlierReleaseAndATieredTopicExcludeEachOther() throws {
    var (old, other) = (MachineHarness.registration(2), self)
    old.features.removeAll { $0.name == TieringVersion.feature }
    _ = try other.harness.run(old)
    self.check(try other.create(Self.tiered), has: "Upgrade or remove: broker 2")
    self.check(try self.create(""), has: "ok")
    self.check(try self.alter(Self.tiered), has: "ok")
    other = self
    #expect(throws: ApiError.self) { try other.harness.run(old) }
  }
}
