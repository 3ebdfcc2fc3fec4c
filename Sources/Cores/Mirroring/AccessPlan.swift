import AccessControl
import ConfigCore
import Metadata
import Model

/// What one round changes of the ACLs. Each round is one atomic change, and none allows more than the old or the new rules do.
public struct AclPlan: Sendable {
  public let added: [AclBinding]
  public let removed: [KafkaUUID]
  public private(set) var gaps: [StateGap] = []

  public init(_ scope: MirrorScope, source all: [AclBinding], of product: SourceProduct, image: MetadataImage) {
    // All of them: a copied wildcard also covers the topics of other mirrors, and those that come later.
    let foreign: ForeignAcls = ForeignAcls(scope.settings.copiesAcls ? all : [], of: product)
    let source: [AclBinding] = all.map(foreign.copy)
    let present: Set<AclBinding> = Set(source)
    let missing: [AclBinding] = source.filter { scope.concerns($0.pattern) && !image.acls.contains($0) }
    let surplus: [AclIndex.Entry] = image.acls.matching(AclFilter()).filter { !present.contains($0.binding) }
    var added: [AclBinding] = missing.filter { scope.follows($0.pattern) }
    var removed: [AclIndex.Entry] = surplus.filter { scope.link.hasCopied($0) && scope.follows($0.binding.pattern) }
    if added.count + removed.count > 1_000,
      added.contains(where: { $0.permission == .deny }) || removed.contains(where: { $0.binding.permission == .allow })
    {
      (added, removed) = (added.filter { $0.permission == .deny }, removed.filter { $0.binding.permission == .allow })
    }
    (self.added, self.removed) = (Array(added.prefix(1_000)), removed.prefix(1_000).map { $0.id })

    let withheld: [AclBinding] = foreign.withheld.filter { scope.concerns($0.pattern) }
    self.note(foreign.rules.filter { scope.concerns($0.pattern) }, "these match nobody here, so write them for single users")
    self.note(withheld.filter { !image.acls.contains($0) }, "withheld, because the source limits them with a DENY for a role or group")
    self.note(withheld.filter { image.acls.contains($0) }, "these admit users here whom the source denies by role or group")
    let cause: String = scope.settings.copiesAcls ? "they also concern promoted topics" : "the mirror lacks --acls"
    self.note(missing.filter { !scope.follows($0.pattern) }, "only the source has these, and \(cause)")
    let revoked: [AclIndex.Entry] = surplus.filter {
      scope.link.hasCopied($0) ? !scope.follows($0.binding.pattern) : scope.hasReversedTopics
    }
    self.note(
      revoked.map { $0.binding }.filter { scope.concerns($0.pattern) && !foreign.withheld.contains($0) },
      "the source does not have these, and they stay here")
  }

  private mutating func note(_ acls: [AclBinding], _ cause: String) {
    if !acls.isEmpty { self.gaps.append(StateGap(.acls, "\(cause): \(TopicPlan.list(acls.map { "\($0)" }.sorted()))")) }
  }
}

/// What one round changes of the group configs, or of the quotas.
public struct SettingPlan: Sendable {
  public private(set) var changes: [(key: ClientSetting, value: String?)] = []
  public private(set) var gaps: [StateGap] = []

  /// - Parameter unread: groups whose configs the source did not tell. They stay as they are.
  public init(
    _ kind: ApplicationState, _ scope: MirrorScope, source: [ClientSetting: String], unread: Set<ClientSetting.Subject> = [],
    image: MetadataImage
  ) {
    let (seen, own): ([ClientSetting: String], [ClientSetting: String]) = (scope.link.sourceSettings, image.clientSettings)
    var withheld: [String] = []
    for key in Set(source.keys).union(seen.keys).sorted() where key.isQuota == (kind == .quotas) && source[key] != seen[key] {
      guard scope.concerns(key), !unread.contains(key.subject) else { continue }
      if !scope.follows(key) {
        if source[key] != own[key] { withheld.append("\(key) (\(source[key] ?? "unset") there, \(own[key] ?? "unset") here)") }
      } else if self.changes.count < 1_000 {
        self.changes.append((key, source[key]))
      }
    }
    if withheld.isEmpty { return }
    self.gaps = [StateGap(kind, "these differ, and could affect applications that run here: \(TopicPlan.list(withheld))")]
  }
}
