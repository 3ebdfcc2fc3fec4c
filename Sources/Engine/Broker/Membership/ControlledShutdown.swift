import ConfigCore
import Controller
import Environment
import Metadata
import Replication
import Synchronization

/// Takes a broker out of the cluster: moves its leaderships away, and relays produce requests meanwhile.
final class ControlledShutdown: Sendable {
  private let node: NodeContext
  private let controller: ControllerDriver
  private let membership: BrokerLifecycleManager
  private let relay: ProduceRelay
  private let departure = Mutex(Departure())

  private struct Departure: Sendable {
    /// What comes when the broker has left its cluster.
    var next: (@Sendable () -> Void)?
  }

  init(node: NodeContext, controller: ControllerDriver, membership: BrokerLifecycleManager, relay: ProduceRelay) {
    self.node = node
    self.controller = controller
    self.membership = membership
    self.relay = relay
  }

  /// Calls `done` when clients no longer need this broker.
  func run(_ done: @escaping @Sendable () -> Void) { self.leaveCluster { self.relay.finishHandover(done) } }

  /// Hands the leaderships over where there is somebody to take them.
  private func leaveCluster(_ next: @escaping @Sendable () -> Void) {
    switch self.membership.phase {
    case .idle, .left, .failed: return next()
    case .registering, .catchingUp, .loading, .fenced, .unfenced, .leaving: break
    }
    let others = self.controller.image.brokers.contains { $0.nodeID != self.node.config.nodeID && $0.isActive }
    let isControlled = others && self.node.config.cluster.controlledShutdown
    self.departure.withLock { $0.next = next }
    @Sendable func leave() {
      self.membership.tell(.shutDown(isControlled: isControlled))
      // It may have ended since it was asked, or while the leaderships were handed over, and hears nothing any more.
      if case .failed = self.membership.phase { self.goOnLeaving() }
    }
    if isControlled { self.relay.beginHandover { leave() } } else { leave() }
  }

  func hasLeft(_ leaving: BrokerLeaving) {
    self.node.events.record(.leftCluster(leaving))
    self.goOnLeaving()
  }

  func goOnLeaving() {
    let next = self.departure.withLock { departure in
      defer { departure.next = nil }
      return departure.next
    }
    next?()
  }
}
