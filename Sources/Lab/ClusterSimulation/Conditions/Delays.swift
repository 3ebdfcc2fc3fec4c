import Base
import Model

/// The lasting delays of a run's disks and network, and the time limits that follow from them.
struct Delays: Sendable {
  private(set) var sync = Duration.zero
  private(set) var slowNodes: [NodeID] = []
  private(set) var roundTrip = Duration.zero

  init() {}

  init(_ conditions: Conditions, nodeCount: Int, using generator: inout SeededGenerator) {
    if conditions.hasSlowSyncs {
      // Each doubling is equally likely.
      let drawn = min(2_000, Int64.random(in: 30...64, using: &generator) << Int64.random(in: 0...5, using: &generator))
      self.sync = .milliseconds(conditions.syncDelayMilliseconds ?? drawn)
      let areAllSlow = conditions.syncDelayMilliseconds != nil || Bool.random(using: &generator)
      let count = conditions.slowNodeCount ?? (areAllSlow ? nodeCount : Int.random(in: 1...nodeCount, using: &generator))
      self.slowNodes = (1...nodeCount).shuffled(using: &generator).prefix(count).sorted().map { NodeID(Int32($0)) }
    }
    if conditions.hasSlowNetwork {
      self.roundTrip = .milliseconds(conditions.roundTripMilliseconds ?? Int64.random(in: 20...200, using: &generator))
    }
  }

  /// One sync and one round trip.
  var step: Duration { self.sync + self.roundTrip }
  var isSlow: Bool { self.step > .zero }

  /// How long partitions may reject `acks=all` after the active controller is killed.
  var failoverLimit: Duration { .seconds(1) + self.step * 20 }

  /// Added to the request timeouts of the clients, which are otherwise much shorter than those of Kafka's clients.
  var extraTimeout: Duration { self.step * 30 }

  func sync(of node: NodeID) -> Duration { self.slowNodes.contains(node) ? self.sync : .zero }

  var summary: [String] {
    var parts: [String] = []
    if self.sync > .zero { parts.append("syncs +\(self.sync.wholeMilliseconds) ms on nodes \(self.slowNodes)") }
    if self.roundTrip > .zero { parts.append("round trips +\(self.roundTrip.wholeMilliseconds) ms") }
    return parts
  }
}
