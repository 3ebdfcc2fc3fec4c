import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Synchronization

/// The ways to other brokers for one purpose: a connection each, made when it is needed.
final class BrokerPeers: Sendable {
  private let environment: any Environment
  private let node: NodeID
  private let listener: String
  private let fallback: String?
  private let clientID: String
  private let peers = Mutex<[NodeID: Peer]>([:])

  /// - Parameter purpose: what others see of it in the id of the client.
  init(_ purpose: String, config: BrokerConfig, environment: any Environment) {
    (self.environment, self.listener) = (environment, config.interBrokerListenerName)
    (self.node, self.fallback) = (config.nodeID, config.interBrokerFallbackName)
    self.clientID = "broker-\(config.nodeID)-\(purpose)"
  }

  /// Nil where it is not known how the broker is reached.
  func peer(to broker: NodeID, _ image: MetadataImage) -> Peer? {
    guard let registration = image.broker(broker),
      let route = BrokerRoute(to: registration, from: image.broker(self.node), listener: self.listener, fallback: self.fallback)
    else { return nil }
    let (peer, old) = self.peers.withLock { peers -> (Peer, Peer?) in
      let present = peers[broker]
      if let present, present.address == route.address, present.fallback == route.fallback { return (present, nil) }
      let peer = Peer(route.address, fallback: route.fallback, for: .data, clientID: self.clientID, environment: self.environment)
      peers[broker] = peer
      return (peer, present)
    }
    old?.close()
    return peer
  }

  /// Ends the connections to those of `brokers` that were fenced, or are another process now. What waits on one fails, and can go to
  /// whoever leads instead: a machine that has lost its power closes nothing.
  func follow(_ brokers: some Sequence<NodeID>, from old: MetadataImage, to image: MetadataImage) {
    for id in brokers {
      let (before, after) = (old.broker(id), image.broker(id))
      guard before?.epoch != after?.epoch || before?.isFenced == false && after?.isFenced == true else { continue }
      self.peers.withLock { $0.removeValue(forKey: id) }?.close()
    }
  }

  func close() {
    let peers = self.peers.withLock { peers in
      defer { peers = [:] }
      return peers.ordered { $0.key < $1.key }.map { $0.value }
    }
    for peer in peers { peer.close() }
  }
}
