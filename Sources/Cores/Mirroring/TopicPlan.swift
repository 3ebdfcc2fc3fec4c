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
  /// Some topic exists on both sides and is not being copied, so the plan depends on the origins.
  public private(set) var needsOrigins: Bool = false

  public init(
    _ link: MirrorLink, _ settings: MirrorSettings, source: SourceCluster, origins: [String: Origin], image: MetadataImage,
    mutant: MirrorMutant? = nil
  ) {
    var (conflicts, waiting): ([String], [String]) = ([], [])
    for name in source.topics.keys.sorted() {
      guard let topic = source.topics[name], !topic.leaders.isEmpty else { continue }
      let id: KafkaUUID? = image.topicID(name)
      let mirrored: MirroredTopic? = id.flatMap { image.mirrors[$0] }
      let isOwn: Bool = mirrored?.linkID == link.id
      if let mirrored, isOwn, mirrored.state != .promoted {
        if mirrored.state == .copying, topic.isSame(as: mirrored.sourceTopicID) { self.followed.append(name) }
      } else if id == nil {
        if settings.includes(topic: name) { self.followed.append(name) }
      } else if isOwn || settings.includes(topic: name) {
        self.needsOrigins = true
        guard let origin = origins[name], origin.topicID == id else {
          if !isOwn { conflicts.append(name) }
          continue
        }
        let isNewer: Bool = mirrored?.wasPromoted(after: topic.id, copyEpoch: origin.copyEpoch) == true
        if origin.isPromoted, isNewer, !mutant.is(.reversesNewerTopic) { continue }
        if origin.isPromoted { self.reversible.append(name) } else { self.reversed.append(name) }
        if origin.isPromoted, !isOwn { waiting.append(name) }
      }
    }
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

  // MARK: - Configs

  /// With another default for one of these, the copy would lose or reject records.
  private static let essential: [String] = [
    Keys.topic.cleanupPolicy.name, Keys.topic.retentionMs.name, Keys.topic.retentionBytes.name, Keys.topic.deleteRetentionMs.name,
    Keys.topic.minCompactionLagMs.name, Keys.topic.maxMessageBytes.name, Keys.topic.messageTimestampType.name,
  ]

  /// These depend on a cluster's brokers and disks.
  private static let localPrefixes: [String] = ["min.insync.", "unclean.", "flush.", "leader.", "follower.", "remote.", "local."]

  /// Leaves out what Apus does not know. An invalid essential value stays, so that the controller reports it.
  public static func copiedConfigs(_ configs: [(name: String, value: String, isOverride: Bool)]) -> ConfigValues {
    var copied: ConfigValues = [:]
    for (name, value, isOverride) in configs {
      if Self.essential.contains(name) { copied[name] = value }
      guard isOverride, !Self.localPrefixes.contains(where: name.hasPrefix) else { continue }
      if TopicConfig.ignoredOverrides([name: value]).isEmpty { copied[name] = value }
    }
    return copied
  }

  public static func replicationFactor(source: Int, default fallback: Int16, _ settings: MirrorSettings, _ image: MetadataImage) -> Int16 {
    settings.replicationFactor ?? max(fallback, Int16(clamping: min(max(source, 3), image.brokers.count)))
  }

  // MARK: - ACLs

  /// ACLs on the cluster, on users and on tokens are never copied. Each step is one atomic change, and no step allows more than the
  /// old or the new rules do.
  public static func aclChanges(
    _ link: MirrorLink, _ settings: MirrorSettings, source: [AclBinding], image: MetadataImage
  ) -> (added: [AclBinding], removed: [KafkaUUID]) {
    let topics: Set<String> = Set(image.mirrors.topics(of: link.id).compactMap { image.topic($0.topicID)?.name })
    let wanted: [AclBinding] = source.filter { acl in
      let pattern: AclPattern = acl.pattern
      let isBroad: Bool = pattern.isWildcard || pattern.patternType != .literal
      if pattern.resourceType == .topic { return isBroad ? topics.contains { pattern.covers(.topic, $0) } : topics.contains(pattern.name) }
      return pattern.resourceType == .transactionalID
        || pattern.resourceType == .group && (isBroad || settings.includes(group: pattern.name))
    }
    let present: Set<AclBinding> = Set(source)
    var added: [AclBinding] = wanted.filter { !image.acls.contains($0) }
    var removed: [AclIndex.Entry] = image.acls.matching(AclFilter()).filter { link.hasCopied($0) && !present.contains($0.binding) }
    if added.count + removed.count > 1_000,
      added.contains(where: { $0.permission == .deny }) || removed.contains(where: { $0.binding.permission == .allow })
    {
      (added, removed) = (added.filter { $0.permission == .deny }, removed.filter { $0.binding.permission == .allow })
    }
    return (Array(added.prefix(1_000)), removed.prefix(1_000).map { $0.id })
  }
}
