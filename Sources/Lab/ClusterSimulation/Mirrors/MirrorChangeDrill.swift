import ConfigCore
import Metadata
import Mirroring
import Mirrors
import Model
import Records
import VirtualWorld
import Wire

/// Changes the settings of a mirror that is copying a topic, and then deletes the mirror. A broker may be killed after each request, and
/// the copy must keep every record.
struct MirrorChangeDrill {
  private static let name: TopicPartition = TopicPartition("altered", PartitionID(0))

  let check: MirrorCheck

  private var source: SimSite { self.check.source }
  private var copy: SimSite { self.check.copy }

  func run() throws {
    try self.source.create(Self.name.topic)
    try self.source.write(2, to: Self.name.topic)
    try self.change(MirrorSettings.Key.topics.rawValue, to: Self.name.topic)
    try self.check.settle([Self.name])
    // Each seed takes one of them.
    switch self.source.cluster.seed % 5 {
    case 0: try self.change(MirrorSettings.Key.topics.rawValue, to: "other")
    case 1: try self.change(MirrorSettings.Key.excludedTopics.rawValue, to: Self.name.topic)
    case 2: try self.change(MirrorSettings.Key.groups.rawValue, to: "other")
    case 3: try self.changeSource()
    default: try self.overrideRetention()
    }
    try self.source.write(2, to: Self.name.topic)
    try self.check.settle([Self.name])
    try self.delete()
    self.check.board.count(.mirrorChanged)
  }

  private func change(_ key: String, to value: String?, expecting code: ErrorCode = .none) throws {
    var request: AlterMirrorRequest = AlterMirrorRequest(.alter, SimSite.name, topics: [])
    request.configs = [.init(name: key, value: value)]
    try self.copy.ask(request, expecting: [code]) { $0.errorCode }
    MirrorWorkload.disturb(self.copy.cluster)
  }

  /// The broker rejects an address that leads to another cluster.
  private func changeSource() throws {
    let key: String = MirrorSettings.Key.source.rawValue
    try self.change(key, to: self.copy.addresses, expecting: .invalidConfig)
    try self.change(key, to: self.source.addresses.split(separator: ",").last.map { String($0) })
  }

  /// With a retention of its own, the copy keeps what the source deletes.
  private func overrideRetention() throws {
    let key: String = ConfigOverrides.prefix + Keys.topic.retentionMs.name
    try self.change(key, to: "-1")
    try self.copy.start()
    self.source.world.run(for: .seconds(3))
    try self.source.deleteRecords(before: 1, of: Self.name.topic)
    try self.source.write(1, to: Self.name.topic)
    var keeping: MirrorCheck = self.check
    keeping.keptStart = 0
    self.source.world.run(for: .seconds(2))
    try keeping.settle([Self.name])
    try self.change(key, to: nil)
  }

  private func delete() throws {
    let request: AlterMirrorRequest = AlterMirrorRequest(.delete, SimSite.name, topics: [])
    let early: AlterMirrorResponse = try self.copy.ask(request, expecting: [.none, .policyViolation]) { $0.errorCode }
    try require(early.errorCode != .none, "a mirror was deleted while it copied a topic")
    try self.copy.alter(.promote, topics: [.init(topicId: self.copy.image?.topicID(Self.name.topic) ?? .zero)])
    MirrorWorkload.disturb(self.copy.cluster)
    try self.copy.wait("the mirror was not deleted") {
      _ = self.copy.askOnce(request)
      return self.copy.image?.mirrors.links.isEmpty == true
    }
    MirrorWorkload.disturb(self.copy.cluster)
    try self.check.compare(Self.name)
    try self.copy.write(1, to: Self.name.topic)
  }
}
