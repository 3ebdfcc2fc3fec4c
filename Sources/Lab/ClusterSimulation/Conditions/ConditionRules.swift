/// Which conditions go together, and what each needs of the cluster and its load.
public enum ConditionRules {
  private typealias Exclusion = (kinds: [Conditions.Kind], others: [Conditions.Kind], reason: String)

  private static let delays: [Conditions.Kind] = [.slowSync, .slowNetwork]

  private static let exclusions: [Exclusion] = [
    ([.leaderPolicy], Self.delays, "it slows brokers down itself"),
    ([.mistakes, .shareGroups, .tieredStorage, .mirror, .floatingAddresses, .racks, .changes], Self.delays, "its steps have fixed times"),
    ([.silentHost], Self.delays + [.leaderPolicy], "its checker would see errors that the silent host did not cause"),
    ([.adopted], [.mistakes], "its checker expects each log directory in its place"),
    ([.shareGroups, .tieredStorage, .mirror, .racks, .changes], [.adopted], "an adopted cluster does not offer it"),
    ([.changes], [.mirror], "its topic may lose records, which stops a mirror"),
  ]

  /// Every two conditions that can be in one run.
  public static var pairs: [[Conditions.Kind]] {
    let all: [Conditions.Kind] = Conditions.Kind.allCases
    return all.indices.flatMap { index in all[(index + 1)...].map { [all[index], $0] } }.filter { Self.conflict(among: Set($0)) == nil }
  }

  /// Why one of the conditions would fail or have no effect.
  public static func objection(to options: SimulationOptions) -> String? {
    var kinds: Set<Conditions.Kind> = options.conditions.kinds
    if options.conditions.hasSlowSyncs { kinds.insert(.slowSync) }
    if options.conditions.hasSlowNetwork { kinds.insert(.slowNetwork) }
    if options.load == .recovery, !kinds.isEmpty { return "--load recovery takes no conditions: it sets up its own clusters." }
    if !kinds.isDisjoint(with: Self.delays), options.load != .busy, options.load != .varied {
      return "lasting delays require --load busy or varied: simulated groups and transactions have fixed timeouts."
    }
    for (kind, count) in [(Conditions.Kind.silentHost, 3), (.leaderPolicy, 2), (.newAddresses, 2), (.floatingAddresses, 2)]
    where kinds.contains(kind) {
      // Separate controllers have one broker more than a topic has replicas.
      if options.nodeCount + (options.roles == .separate ? 1 : 0) < count { return "\(kind.rawValue) requires \(count) brokers." }
    }
    if kinds.contains(.racks), options.nodeCount < 3 { return "racks requires 3 nodes." }
    if kinds.contains(.changes), options.nodeCount < 3 { return "changes requires 3 nodes." }
    return Self.conflict(among: kinds)
  }

  private static func conflict(among kinds: Set<Conditions.Kind>) -> String? {
    for rule in Self.exclusions {
      guard let kind = rule.kinds.first(where: kinds.contains), let other = rule.others.first(where: kinds.contains) else { continue }
      return "\(kind.rawValue) cannot be combined with \(other.rawValue): \(rule.reason)."
    }
    return nil
  }
}
