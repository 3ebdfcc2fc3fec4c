/// What can be done to a cluster. The raw values are the names that the command line takes.
public enum FaultKind: String, Sendable, Hashable, CaseIterable {
  /// `kill -9`; started again some time later.
  case kill
  /// A machine loses power: what was not synced is lost, whole or torn.
  case power
  /// A process ends between two changes of its disk, in the middle of whatever it did.
  case crashAtWrite = "crash-at-write"
  /// The same with the power.
  case powerAtWrite = "power-at-write"
  /// SIGTERM, a clean end, and a new start.
  case restart
  /// All nodes in turn, each after the last has come back.
  case rolling
  /// SIGSTOP, or a machine that stands still.
  case pause
  /// No room on the disk for a while.
  case fullDisk = "full-disk"
  /// Every sync takes very long.
  case slowDisk = "slow-disk"
  /// One call of the disk fails.
  case diskError = "disk-error"
  /// A machine is cut off from all others, in both directions.
  case isolate
  /// One machine does not hear another.
  case cut
  /// Frames between two machines take long.
  case slowWire = "slow-wire"
  /// All connections between two machines are reset.
  case reset
  /// Partitions get other replicas, or the same in another order; some reassignments are cancelled.
  case reassign
  /// Preferred leaders are elected.
  case elect
  /// Topics beside those of the clients come, grow and go.
  case topics
  /// Clocks that are wrong and run at different rates.
  case clock
  // Later kinds come behind the earlier ones, so that seeds of a given set of kinds stay what they were.
  /// All machines lose power in one moment.
  case blackout
  /// A machine loses power, and some of what it wrote and had not synced comes back with a bit that is wrong.
  case bitFlip = "bit-flip"
  /// A partition is reassigned, and one of its new replicas dies while it catches up.
  case reassignKill = "reassign-kill"
  /// Controllers get votes in the quorum and lose them (KIP-853).
  case voters
  /// There is a topic that gives records up rather than stay without a leader (`unclean.leader.election.enable`).
  case unclean
  /// The quorum begins with its voters in the configuration, and operators raise its `kraft.version`, which moves them into the log
  /// (KIP-853).
  case upgrade
  /// A bit of a sealed segment changes where it lies. Always at the same node: nothing helps records that change everywhere.
  case rot
  /// A machine comes back with an empty disk, at a moment when the others have all that was on the old one.
  case newDisk = "new-disk"
  /// Nodes take long to open, create and delete logs and to decode snapshots, while the metadata go on.
  case slowOpening = "slow-opening"
  /// Controllers do within seconds what they do after minutes or days: balance leaders, give up the targets of moves, and delete the
  /// metadata log behind their snapshots.
  case upkeep
  /// One node gets no metadata for a while, although its heartbeats and its other connections work.
  case lateMetadata = "late-metadata"
  /// A firewall resets a live node's connections, and refuses new ones to it.
  case refuse
  /// Clocks run up to 1% fast or slow, the most that a lease allows for.
  case drift
  /// The wall clock of one node is hours ahead or behind for a while.
  case clockJump = "clock-jump"

  /// What may happen where nothing is named. Later kinds are not in it, so that these seeds, too, stay what they were.
  public static let usual = Set(Self.allCases).subtracting([.slowOpening, .upkeep, .lateMetadata, .refuse, .drift, .clockJump])

  /// What one name on the command line stands for: a kind, `all` or `none`.
  public static func named(_ name: String) -> [FaultKind]? { ["all": Self.allCases, "none": []][name] ?? Self(rawValue: name).map { [$0] } }
}
