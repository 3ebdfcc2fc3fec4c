import Base
import Broker
import Model
import Replication
import Synchronization
import VirtualWorld

/// A broker that the controller fences of its own accord has stopped leading before, by its lease: else two acknowledge at one time.
final class LeaseCheck: Sendable {
  private struct Holder: Sendable {
    var epoch: BrokerEpoch
    var lease: ServingLease
    var environment: WorldNode
  }
  private struct State: Sendable {
    var holders: [NodeID: Holder] = [:]
    /// The last that became the active controller.
    var controller = NodeID.none
  }
  private let board: Board
  private let state = Mutex(State())

  init(board: Board) { self.board = board }

  /// A process is a broker of this epoch from now on.
  func registered(_ node: NodeID, _ epoch: BrokerEpoch, _ lease: ServingLease, _ environment: WorldNode) {
    self.state.withLock { $0.holders[node] = Holder(epoch: epoch, lease: lease, environment: environment) }
  }

  func decides(_ controller: NodeID) { self.state.withLock { $0.controller = controller } }

  /// The controller has committed that others lead, as the broker was silent for too long or is dead.
  func fenced(_ node: NodeID, _ epoch: BrokerEpoch, by controller: NodeID) {
    // One that stood still may tell it so late that the next has let the broker lead again.
    let holder = self.state.withLock { $0.controller == controller ? $0.holders[node] : nil }
    guard let holder, holder.epoch == epoch, holder.environment.isAlive else { return }
    let (lease, now) = (holder.lease.current, holder.environment.now())
    // A broker that has not heard of any other needs no lease, and nobody could lead what it leads.
    guard lease.isLive(at: now), lease.expiry < .distantFuture else { return }
    self.board.violate(.oneLeader, "node \(node) is fenced, but its leader lease lasts \((lease.expiry - now).wholeMilliseconds) ms more")
  }
}
