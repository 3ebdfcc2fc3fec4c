import Base
import Election
import ElectionVariants
import Model

/// Who can run an algorithm, whichever it is.
public protocol ElectionHost {
  mutating func run<Algorithm: ElectionAlgorithm>(_ make: @escaping ElectionMaker<Algorithm>)
}

/// Makes one life of a node: its settings, what was saved, a seed for its random choices, its clock.
public typealias ElectionMaker<Algorithm: ElectionAlgorithm> =
  @Sendable (ElectionSettings, Algorithm.Saved?, _ seed: UInt64, _ now: Instant) -> Algorithm

/// An algorithm as it stands in the comparison.
public struct Contender: Sendable {
  public let name: String
  /// For people.
  public let title: String
  /// Nodes besides the members, which only help.
  public let helperCount: Int
  /// Whether a leader needs no majority: it is believed, and so believes that what it has decided is decided.
  public let decidesAlone: Bool
  private let host: @Sendable (inout any ElectionHost) -> Void
  /// Made where the algorithm is known by its type, so that the compiler makes the world for it.
  private let play: @Sendable (Scenario, LabSettings, UInt64, Bool) -> LabResult

  private init<Algorithm: ElectionAlgorithm>(
    _ name: String, _ title: String, helperCount: Int = 0, decidesAlone: Bool = false, make: @escaping ElectionMaker<Algorithm>
  ) {
    (self.name, self.title, self.helperCount, self.decidesAlone) = (name, title, helperCount, decidesAlone)
    self.host = { $0.run(make) }
    self.play = { scenario, settings, seed, keepsStory in
      var generator = SeededGenerator(seed: seed)
      let members = settings.drawRanks(using: &generator)
      var world = LabWorld<Algorithm>(
        memberCount: settings.memberCount, helperCount: helperCount, seed: generator.next(), keepsStory: keepsStory
      ) { node, saved, seed, now in make(settings.of(node, among: members), saved, seed, now) }
      world.network.quality = settings.wires
      return world.play(scenario, unit: settings.silenceTimeout, using: &generator)
    }
  }

  public func run(in host: inout any ElectionHost) { self.host(&host) }

  /// Plays a scenario in virtual time. The same seed gives the same result.
  ///
  /// - Parameter keepsStory: with every message, for a diagram.
  public func run(_ scenario: Scenario, _ settings: LabSettings, seed: UInt64, keepsStory: Bool = false) -> LabResult {
    self.play(scenario, settings, seed, keepsStory)
  }

  public static func named(_ name: String) -> Contender? { Self.all.first { $0.name == name } }

  public static let all: [Contender] = [
    Contender("bully", "Bully", decidesAlone: true) { settings, _, _, _ in Bully(settings) },
    Contender("ring", "Ring", decidesAlone: true) { settings, _, seed, _ in Ring(settings, seed: seed) },
    Contender("paxos", "Multi-Paxos") { settings, saved, seed, _ in Paxos(settings, saved: saved, seed: seed) },
    Contender("raft", "Raft") { settings, saved, seed, now in
      RaftElection(settings, usesPreVote: true, saved: saved, seed: seed, now: now)
    },
    Contender("raft-no-pre-vote", "Raft without pre-vote") { settings, saved, seed, now in
      RaftElection(settings, usesPreVote: false, saved: saved, seed: seed, now: now)
    },
    Contender("raft-bully", "Raft, with Bully as fallback without a majority", decidesAlone: true) { settings, saved, seed, now in
      RaftWithBully(settings, saved: saved, seed: seed, now: now)
    },
    Contender("zookeeper", "ZooKeeper's fast election") { settings, saved, _, _ in FastLeaderElection(settings, saved: saved) },
    Contender("lease", "Lease in one store", helperCount: 1) { settings, saved, seed, _ in
      Lease(settings, store: NodeID(Int32(settings.members.count + 1)), isFenced: false, saved: saved, seed: seed)
    },
    Contender("lease-fenced", "Lease in one store, fencing tokens", helperCount: 1) { settings, saved, seed, _ in
      Lease(settings, store: NodeID(Int32(settings.members.count + 1)), isFenced: true, saved: saved, seed: seed)
    },
    Contender("lease-quorum", "Lease in a Raft quorum", decidesAlone: true) { settings, saved, seed, now in
      QuorumLease(settings, isFenced: false, saved: saved, seed: seed, now: now)
    },
    Contender("lease-quorum-fenced", "Lease in a Raft quorum, fencing tokens") { settings, saved, seed, now in
      QuorumLease(settings, isFenced: true, saved: saved, seed: seed, now: now)
    },
  ]
}
