import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Synchronization
import Wire

/// Sends requests to other brokers, and connects on demand. Each purpose has its own client, because a connection returns responses in
/// request order.
final class BrokerClient: Sendable {
  private let environment: any Environment
  private let node: NodeID
  private let listener: String
  private let fallback: String?
  private let clientID: String
  private let peers: Mutex<[NodeID: Peer]> = Mutex([:])

  /// - Parameter purpose: the suffix of the client ID.
  init(_ purpose: String, config: BrokerConfig, environment: any Environment) {
    (self.environment, self.listener) = (environment, config.interBrokerListenerName)
    (self.node, self.fallback) = (config.nodeID, config.interBrokerFallbackName)
    self.clientID = "broker-\(config.nodeID)-\(purpose)"
  }

  convenience init(_ purpose: String, node: NodeContext) { self.init(purpose, config: node.config, environment: node.environment) }

  /// Nil if `image` has no route to the broker.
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

  /// Fails with `noRoute` if `image` has no route to the broker, and with `NETWORK_EXCEPTION` if no response arrives.
  func call<Request: ApiRequest>(
    _ request: Request, to broker: NodeID, _ image: MetadataImage, timeout: Duration, noRoute: ApiError = ApiError(.networkException),
    _ done: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    guard let peer = self.peer(to: broker, image) else { return done(.failure(noRoute)) }
    peer.call(request, timeout: timeout) { result in done(result.mapError { ApiError(.networkException, "\($0)") }) }
  }

  /// Calls `send` for each broker in the order of their IDs, and `done` with all responses.
  static func fanOut<Part, Response: Sendable>(
    _ parts: [NodeID: Part], send: (NodeID, Part, @escaping @Sendable (Response) -> Void) -> Void,
    done: @escaping @Sendable ([Response]) -> Void
  ) {
    let collector: ResponseCollector<Response> = ResponseCollector(count: parts.count, done)
    for (index, part) in parts.ordered(by: { $0.key < $1.key }).enumerated() {
      send(part.key, part.value) { collector.note($0, at: index) }
    }
  }

  /// Calls `attempt` after `pause`, with the next pause. Calls `timedOut` at once instead if the pause would reach `deadline`.
  func retry(after pause: Duration, until deadline: Instant, timedOut: () -> Void, attempt: @escaping @Sendable (Duration) -> Void) {
    guard self.environment.now() + pause < deadline else { return timedOut() }
    _ = self.environment.schedule(after: pause) { attempt(ExponentialBackoff.doubled(pause, upTo: .milliseconds(50))) }
  }

  /// Closes the connections to brokers that were fenced or restarted, because a host that loses power closes nothing. Their requests
  /// fail, and can be retried at the new leader.
  func apply(_ update: MetadataUpdate) {
    for id in update.delta.changedBrokers {
      let (before, after) = (update.previous.broker(id), update.image.broker(id))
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
