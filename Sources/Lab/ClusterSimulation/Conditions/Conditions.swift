/// What holds for a whole run. Unlike a fault, a condition is never healed.
public struct Conditions: Sendable, Hashable {
  /// The raw values are the names that the command line takes.
  public enum Kind: String, Sendable, Hashable, CaseIterable {
    /// Every sync takes 30 to 2,000 ms longer, on all nodes or on some.
    case slowSync = "slow-sync"
    /// Round trips take 20 to 200 ms longer.
    case slowNetwork = "slow-network"
    /// Brokers have two or three log directories. Replicas move between them, and directories fail.
    case logDirectories = "log-dirs"
    /// An additional topic has `retention.ms`, `retention.bytes` or both.
    case retention
    /// An authorizer is on. ACLs, users and quotas change, and a user without rights sends requests.
    case security
    /// A user creates, renews and revokes delegation tokens.
    case tokens
    /// Slow broker detection is on, and brokers turn slow. Some seeds also balance leaders by load.
    case leaderPolicy = "leader-policy"
    /// After the faults, an operator starts nodes with absent, swapped, old or cloned disks, and reuses node IDs.
    case mistakes
    /// Kafka formatted the cluster, and must be able to start on every node. Some seeds finalize the migration.
    case adopted
    /// After the faults, a leader freezes under clients with default timeouts.
    case silentHost = "silent-host"
    /// A restarted node can connect to the others, but for up to 30 s they cannot connect to it.
    case newAddresses = "new-addresses"
    /// The workers of a share group crash, stall and lose responses.
    case shareGroups = "share-groups"
    /// Topics are tiered, to an object store that is slow, fails and loses responses.
    case tieredStorage = "tiered-storage"
    /// An application pushes client metrics.
    case telemetry
    /// A second cluster mirrors the first. It is promoted, and the direction is reversed.
    case mirror
    /// Each broker has a floating address, which moves by announcements or by a slow command. After the faults, a broker is lost.
    case floatingAddresses = "floating-addresses"
    /// Three racks, with `min.insync.racks=2`, `leader.racks` and self-repair. After the faults, a rack is lost with its disks.
    case racks
    /// Settings, assignments and features change during the faults, at the moments that matter.
    case changes
  }

  /// All of these apply. The seed chooses their parameters, except for those set below.
  public var kinds: Set<Kind>
  public var syncDelayMilliseconds: Int64?
  /// How many nodes have slow syncs. All do if only `syncDelayMilliseconds` is set.
  public var slowNodeCount: Int?
  public var roundTripMilliseconds: Int64?

  public init(_ kinds: Set<Kind> = [], syncDelayMilliseconds: Int64? = nil, slowNodeCount: Int? = nil, roundTripMilliseconds: Int64? = nil)
  {
    self.kinds = kinds
    self.syncDelayMilliseconds = syncDelayMilliseconds
    self.slowNodeCount = slowNodeCount
    self.roundTripMilliseconds = roundTripMilliseconds
  }

  public var hasSlowSyncs: Bool { self.kinds.contains(.slowSync) || self.syncDelayMilliseconds != nil }
  public var hasSlowNetwork: Bool { self.kinds.contains(.slowNetwork) || self.roundTripMilliseconds != nil }

  /// The options of `apus sim run` that select these conditions.
  public var arguments: [String] {
    var arguments: [String] = []
    if !self.kinds.isEmpty { arguments += ["--conditions", self.kinds.map(\.rawValue).sorted().joined(separator: ",")] }
    if let delay = self.syncDelayMilliseconds { arguments += ["--sync-delay-ms", "\(delay)"] }
    if let count = self.slowNodeCount { arguments += ["--slow-nodes", "\(count)"] }
    if let roundTrip = self.roundTripMilliseconds { arguments += ["--round-trip-ms", "\(roundTrip)"] }
    return arguments
  }
}
