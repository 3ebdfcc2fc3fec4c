import AccessControl
import ConfigCore
import Metadata
import Model

/// Sorts the source's topics by what a mirror does with them.
public struct TopicPlan: Sendable {
  /// What an Apus source says about a topic that it mirrors or has promoted.
  public struct Origin: Sendable {
    public var topicID: KafkaUUID
    public var isPromoted: Bool
    public var copyEpoch: Int32
    /// It was copied from this cluster.
    public var isFromHere: Bool = false

    public init(topicID: KafkaUUID, isPromoted: Bool, copyEpoch: Int32) {
      (self.topicID, self.isPromoted, self.copyEpoch) = (topicID, isPromoted, copyEpoch)
    }
  }

  /// Copies, and topics that will be. All lists are in name order.
  public private(set) var followed: [String] = []
  /// Writable topics here from which the source's were promoted.
  public private(set) var reversible: [String] = []
  /// Topics here that the source copies.
  public private(set) var reversed: [String] = []
  public private(set) var problems: [String] = []
  /// Topics that were deleted here, and of which the source still has a copy.
  public private(set) var deleted: [String] = []
  /// They match the patterns, but their names are reserved. Kafka's own are not listed.
  public private(set) var reserved: [String] = []
  /// New topics that the source lists with an error.
  public private(set) var failed: [String] = []
  /// Some topic is not being copied, so the plan depends on the origins.
  public private(set) var needsOrigins: Bool = false

  public init(
    _ link: MirrorLink, _ settings: MirrorSettings, source: SourceCluster, origins: [String: Origin], image: MetadataImage,
    mutant: MirrorMutant? = nil
  ) {
    var (conflicts, waiting): ([String], [String]) = ([], [])
    for name in source.topics.keys.sorted() {
      if name.hasPrefix("__"), !TopicName.isInternal(name), settings.matches(topic: name) { self.reserved.append(name) }
      guard let topic = source.topics[name], !topic.leaders.isEmpty else { continue }
      let id: KafkaUUID? = image.topicID(name)
      let mirrored: MirroredTopic? = id.flatMap { image.mirrors[$0] }
      let isOwn: Bool = mirrored?.linkID == link.id
      let isLeftover: Bool =
        !isOwn && (link.deletedTopics.contains(topic.id) || origins[name].map { $0.isFromHere && !$0.isPromoted } == true)
      if let mirrored, isOwn, mirrored.state != .promoted {
        if mirrored.state == .copying, topic.isSame(as: mirrored.sourceTopicID) { self.followed.append(name) }
      } else if id == nil {
        guard settings.includes(topic: name) else { continue }
        self.needsOrigins = true
        if isLeftover { self.deleted.append(name) } else { self.followed.append(name) }
      } else if isOwn || settings.includes(topic: name) {
        self.needsOrigins = true
        guard let origin = origins[name], origin.topicID == id else {
          if isLeftover { self.deleted.append(name) } else if !isOwn { conflicts.append(name) }
          continue
        }
        let isNewer: Bool = mirrored?.wasPromoted(after: topic.id, copyEpoch: origin.copyEpoch) == true
        if origin.isPromoted, isNewer, !mutant.is(.reversesNewerTopic) { continue }
        if origin.isPromoted { self.reversible.append(name) } else { self.reversed.append(name) }
        if origin.isPromoted, !isOwn { waiting.append(name) }
      }
    }
    self.failed = source.failedTopics.keys.filter { image.topicID($0) == nil && settings.includes(topic: $0) }.sorted()
    self.note(self.failed, "the source describes it with \(self.failed.first.flatMap { source.failedTopics[$0] } ?? ErrorCode.none)")
    self.note(conflicts, "a topic of that name exists here. Delete it here, or exclude it")
    self.note(waiting, "promoted on the source and still writable here. Run `apus mirror reverse \(link.name)`")
    if self.followed.isEmpty, !self.needsOrigins, image.mirrors.topics(of: link.id).isEmpty {
      self.problems.append("The pattern must match whole names, as in a|b.*, and matches none of the topics that the mirror's user can see")
    }
  }

  private mutating func note(_ topics: [String], _ cause: String) {
    if !topics.isEmpty { self.problems.append("Not copying \(Self.list(topics)): \(cause)") }
  }

  public static func list(_ names: [String]) -> String {
    names.prefix(5).joined(separator: ", ") + (names.count > 5 ? " and \(names.count - 5) more" : "")
  }

  public static func replicationFactor(source: Int, default fallback: Int16, _ settings: MirrorSettings, _ image: MetadataImage) -> Int16 {
    settings.replicationFactor ?? max(fallback, Int16(clamping: min(max(source, 3), image.brokers.count)))
  }

}
