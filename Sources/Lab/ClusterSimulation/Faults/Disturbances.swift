import Base
import Model
import Synchronization
import VirtualWorld

/// The faults under which a node runs on, but knows less than the others: late metadata, refused connections and a wrong wall clock.
final class Disturbances: Sendable {
  private struct State: Sendable {
    var lateUntil: [NodeID: Instant] = [:]
    var refusedUntil: [NodeID: Instant] = [:]
    /// Only one node's clock jumps in a run.
    var jumper: NodeID?
    var jump: Duration = .zero
  }

  private let state: Mutex<State> = Mutex(State())

  /// The controllers hold back their responses to the node's fetches of the metadata log.
  func delayMetadata(of node: SimNode, for length: Duration) {
    node.board.count(.lateMetadata)
    self.state.withLock { $0.lateUntil[node.id] = node.world.now + length }
  }

  func holdsMetadata(of node: NodeID, at now: Instant) -> Bool { self.state.withLock { $0.lateUntil[node].map { now < $0 } ?? false } }

  func refuseConnections(to node: SimNode, for length: Duration, in cluster: SimCluster) {
    let end: Instant = node.world.now + length
    node.board.count(.refusal)
    self.state.withLock { $0.refusedUntil[node.id] = max(end, $0.refusedUntil[node.id] ?? end) }
    node.ledger.refusesConnections(node.id, until: end)
    node.world.net.refuseConnections(to: node.machine, until: end)
    for other in cluster.nodes where other !== node { node.world.net.reset(node.machine, other.machine, in: node.world) }
  }

  /// Whether the controller may have taken the node for dead within the last second.
  func wasRefused(_ node: NodeID, at now: Instant) -> Bool {
    self.state.withLock { $0.refusedUntil[node].map { now < $0 + .seconds(1) } ?? false }
  }

  /// The first node that is named keeps the role. A single node has no other clock to compare with, so its own stays right.
  func jumpClock(of node: SimNode, by jump: Duration, for length: Duration, in cluster: SimCluster) {
    guard cluster.nodes.count > 1, let jumper = cluster.node(self.state.withLock { $0.jumper } ?? node.id) else { return }
    node.board.count(.clockJump)
    self.setJump(jump, of: jumper)
    node.world.after(length) { self.setJump(.zero, of: jumper) }
  }

  func jump(of node: NodeID) -> Duration { self.state.withLock { $0.jumper == node ? $0.jump : .zero } }

  func end(in cluster: SimCluster) {
    self.state.withLock { $0.lateUntil = [:] }
    if let jumper = self.state.withLock({ $0.jumper }).flatMap(cluster.node) { self.setJump(.zero, of: jumper) }
  }

  private func setJump(_ jump: Duration, of node: SimNode) {
    self.state.withLock { ($0.jumper, $0.jump) = (node.id, jump) }
    node.life?.environment.setWallJump(jump)
  }
}
