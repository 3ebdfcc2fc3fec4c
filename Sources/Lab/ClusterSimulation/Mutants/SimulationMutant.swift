#if APUS_MUTANTS
  import Environment
  import Groups
  import Metadata
  import Mirroring
  import Raft
  import Replication
  import Shares
  import Subjects
  import Takeover
  import Telemetry
  import Tiering
  import Transactions

  /// A deliberate bug that every node of a run has.
  public struct SimulationMutant: Sendable, Hashable {
    public var name: String
    public init(_ name: String) { self.name = name }

    /// All that this build can have, by their names.
    public static let all: [SimulationMutant] =
      (RaftMutant.named.keys.sorted() + Mutant.allCases.map(\.rawValue) + ControllerMutant.allCases.map(\.rawValue)).map { Self($0) }
      + Self.onlyInClusters + [Self.revocation] + Self.tieringModels + Self.leaderPolicy

    private static let shares: [SimulationMutant] = ShareMutant.allCases.map { Self($0.rawValue) }
    private static let tiering: [SimulationMutant] = TieringMutant.allCases.map { Self($0.rawValue) }.filter {
      !Self.tieringModels.contains($0)
    }
    private static let telemetry: [SimulationMutant] = TelemetryMutant.allCases.map { Self($0.rawValue) }
    /// Without those of `SourceHabitTests`: a simulated source is always Apus.
    private static let mirrors: [SimulationMutant] =
      MirrorMutant.allCases.filter { $0 != .expiresByTimestamp && $0 != .ignoresForeignDenials }.map { Self($0.rawValue) }
    private static let takeover: [SimulationMutant] = TakeoverMutant.allCases.map { Self($0.rawValue) }
    private static let registry: [SimulationMutant] = [RegistryMutant.reusesSchemaIDs, .trustsUnconfirmedAppend].map { Self($0.rawValue) }
    private static let leaderPolicy: [SimulationMutant] = LeaderPolicyMutant.allCases.map { Self($0.rawValue) }

    /// Found by `WriteAheadSimulation`. No cluster seed is known that shows it.
    private static let revocation = Self(EngineMutant.replaysRevokedEntries.rawValue)

    /// Found by `TieringRaceTests` and `TieringMachineTests`. In a cluster, the lease nearly always stops a deposed leader before its
    /// successor uploads, and no outage of the store outlasts a tombstone.
    private static let tieringModels: [SimulationMutant] =
      [TieringMutant.sweepsLaterEpochs, .missesTombstones].map { Self($0.rawValue) }

    /// Found by `StorageTests`. Simulated clusters have no linked partition directories.
    private static let links: SimulationMutant = Self(EngineMutant.assumesOneFileSystem.rawValue)

    /// Found by the simulations of one coordinator in `OffsetModelTests`.
    private static let offsets: [SimulationMutant] = [
      GroupMutant.fencesOlderCommits, .acceptsOvertakenCommits, .ignoresAssignmentEpochs, .forgetsGroupsWithoutOffsets,
    ].map { Self($0.rawValue) }

    /// Found by `IncrementalFetchTests`, which compares fetch sessions with full reads.
    private static let fetchSessions: [SimulationMutant] =
      [EngineMutant.losesChangesBetweenFetches, .overlooksLogStartChanges].map { Self($0.rawValue) }

    /// Found by `CheckpointBatchTests`. Simulated clusters seldom have enough partitions to share a sync.
    private static let checkpoints: [SimulationMutant] =
      [EngineMutant.installsUnsyncedCheckpoints, .leavesCheckpointNamesUnsynced].map { Self($0.rawValue) }

    /// Found by `RecentWritesTests`. The batches of simulated clusters are small, so each write after a truncation renews the cache.
    private static let recentWrites: SimulationMutant = Self(EngineMutant.keepsTruncatedTail.rawValue)

    /// Found by `UnreadableAgeTests`. One cluster seed in thousands corrupts the newest batch of a segment whose index is then rebuilt.
    private static let unreadableTimes: SimulationMutant = Self(EngineMutant.forgetsUnreadableTimes.rawValue)

    private static let foundElsewhere: [SimulationMutant] =
      [Self.revocation, Self.links, Self.recentWrites, Self.unreadableTimes] + Self.offsets + Self.fetchSessions + Self.checkpoints

    /// Those that only runs of clusters can find. The others have simulations of their own.
    public static let onlyInClusters: [SimulationMutant] =
      (EngineMutant.allCases.map(\.rawValue) + TransactionMutant.allCases.map(\.rawValue) + GroupMutant.allCases.map(\.rawValue))
      .map { Self($0) }.filter { !Self.foundElsewhere.contains($0) } + Self.shares + Self.tiering + Self.telemetry + Self.mirrors
      + Self.registry + Self.takeover
  }
#endif
