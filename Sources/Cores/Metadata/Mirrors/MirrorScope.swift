import AccessControl
import ConfigCore
import Model

/// Which ACLs, group configs and quotas a mirror's source may still change here.
///
/// Only a topic tells which application it belongs to. So once one topic is promoted, what concerns groups, transactional IDs and users
/// stops following: the source must have no say over an application that has moved.
public struct MirrorScope: Sendable {
  public let link: MirrorLink
  public let settings: MirrorSettings
  private var copies: Set<String> = []
  private var promoted: Set<String> = []
  /// The cluster's other topics, except the internal ones.
  private var others: Set<String> = []
  public private(set) var hasReversedTopics: Bool = false

  /// - Parameter reversing: topics that are about to become copies.
  public init(
    _ link: MirrorLink, _ settings: MirrorSettings, _ image: MetadataImage, reversing: Set<KafkaUUID> = [], mutant: ControllerMutant? = nil
  ) {
    (self.link, self.settings) = (link, settings)
    for topic in image.topicsByName where !TopicName.isInternal(topic.name) {
      let mirrored: MirroredTopic? = image.mirrors[topic.id].flatMap { $0.linkID == link.id ? $0 : nil }
      if mirrored?.state == .copying || reversing.contains(topic.id) || mutates(mutant, .followsPromotedAcls) && mirrored != nil {
        self.copies.insert(topic.name)
        self.hasReversedTopics = self.hasReversedTopics || mirrored?.isReversed == true
      } else if mirrored == nil {
        self.others.insert(topic.name)
      } else {
        self.promoted.insert(topic.name)
      }
    }
  }

  /// For a preview: topics that would be created.
  public mutating func addCopies(_ names: [String]) { self.copies.formUnion(names) }

  /// No application runs here.
  private var isStandby: Bool { self.promoted.isEmpty && self.others.isEmpty }

  private static func covers(_ pattern: AclPattern, _ topics: Set<String>) -> Bool {
    pattern.isWildcard || pattern.patternType != .literal ? topics.contains { pattern.covers(.topic, $0) } : topics.contains(pattern.name)
  }

  /// Whether a copied application may depend on it. ACLs on the cluster, on users and on tokens never count.
  public func concerns(_ pattern: AclPattern) -> Bool {
    if pattern.resourceType == .topic { return Self.covers(pattern, self.copies) }
    let isBroad: Bool = pattern.isWildcard || pattern.patternType != .literal
    return pattern.resourceType == .transactionalID
      || pattern.resourceType == .group && (isBroad || self.settings.includes(group: pattern.name))
  }

  public func follows(_ pattern: AclPattern) -> Bool {
    self.settings.copiesAcls && (pattern.resourceType == .topic ? !Self.covers(pattern, self.promoted) : self.promoted.isEmpty)
  }

  /// The quotas of IP addresses belong to a site.
  public func concerns(_ setting: ClientSetting) -> Bool {
    switch setting.subject {
    case .group(let name): self.settings.includes(group: name.text)
    case .quota(let entity): entity.ip == nil
    }
  }

  /// A default quota would throttle the cluster's own applications.
  public func follows(_ setting: ClientSetting) -> Bool {
    guard case .quota(let entity) = setting.subject, entity.user?.text == nil, entity.clientID?.text == nil else {
      return self.promoted.isEmpty
    }
    return self.isStandby
  }

  /// For a reversal: marks what only the copies use as copied, so that what the new source has removed is removed here too.
  /// Wildcards stay, because brokers and tools rely on them.
  func adoption(in image: MetadataImage) -> [MetadataChange] {
    var records: [MetadataChange] = []
    for acl in image.acls.matching(AclFilter()) where !self.link.hasCopied(acl) {
      let (pattern, id): (AclPattern, KafkaUUID) = (acl.binding.pattern, KafkaUUID(high: self.link.id.high, low: acl.id.low))
      let isOnlyTheirs: Bool = pattern.resourceType == .topic ? !Self.covers(pattern, self.others) : self.isStandby
      guard isOnlyTheirs, !pattern.isWildcard, self.concerns(pattern), self.follows(pattern), image.acls[id] == nil else { continue }
      records += [.security(.removeAcl(id: acl.id)), .security(.acl(id: id, acl.binding))]
    }
    var link: MirrorLink = self.link
    if self.isStandby { link.sourceSettings = image.clientSettings.filter { self.concerns($0.key) } }
    // The mirror reports what does not fit into one batch.
    return records.prefix(4_000) + (link == self.link || !link.fitsIntoRecord ? [] : [.mirror(.link(link))])
  }
}

extension MirrorLink {
  var fitsIntoRecord: Bool {
    self.sourceSettings.reduce(0) { sum, each in each.key.path.reduce(sum + each.value.utf8.count) { $0 + $1.utf8.count + 2 } } < 384 << 10
  }
}
