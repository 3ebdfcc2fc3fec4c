import Environment
import Metadata
import Model
import Synchronization

/// Shares `PeerClocks` between the heartbeats and the controller's own work, and adds the controller's clock to it.
public final class ClusterClocks: Sendable {
  private let node: NodeID
  private let environment: any Environment
  private let clocks: Mutex<PeerClocks> = Mutex(PeerClocks())

  init(node: NodeID, environment: any Environment) {
    self.node = node
    self.environment = environment
  }

  public func note(_ time: Timestamp, of broker: NodeID) { self.clocks.withLock { $0.note(time, of: broker, now: self.environment.now()) } }

  /// See `PeerClocks.reference`.
  public func reference(for node: NodeID, in image: MetadataImage) -> Timestamp {
    self.note(self.environment.wallClock(), of: self.node)
    return self.clocks.withLock { $0.reference(for: node, in: image, now: self.environment.now()) }
  }

  /// The time by which the controller deletes what has expired: the earlier of its own and that of the other nodes.
  func deletionTime(in image: MetadataImage) -> Timestamp {
    let (own, peers): (Timestamp, Timestamp) = (self.environment.wallClock(), self.reference(for: self.node, in: image))
    return peers == .none ? own : min(own, peers)
  }
}
