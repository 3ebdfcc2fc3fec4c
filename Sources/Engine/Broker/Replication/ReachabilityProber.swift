import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Replication
import Synchronization
import Wire

/// Runs `BrokerReachability`. A probe opens a connection as a replica fetcher would, and asks which incarnation responds.
final class ReachabilityProber: Sendable {
  private struct State: Sendable {
    var machine: BrokerReachability = BrokerReachability()
    var brokers: [BrokerRegistration] = []
    var timer: (any TimerHandle)?
    var isClosed: Bool = false
  }

  /// Covers a TLS handshake and a login. A connection attempt that hangs ends earlier.
  private static var probeTimeout: Duration { .seconds(3) }
  /// How often the replica fetchers are checked for lasting failures.
  private static var fetcherInterval: Duration { .seconds(1) }

  private let node: NodeContext
  private let fetchers: ReplicaFetchers
  private let state: Mutex<State> = Mutex(State())

  init(node: NodeContext, fetchers: ReplicaFetchers) { (self.node, self.fetchers) = (node, fetchers) }

  var unverified: [NodeID] { self.state.withLock { $0.machine.unverified } }

  var unreachable: [NodeID] {
    if self.node.environment.makes(.hidesUnreachableBrokers) { return [] }
    return self.state.withLock { $0.machine.unreachable(at: self.node.environment.now()) }
  }

  func apply(_ image: MetadataImage) {
    self.state.withLock { state in
      if state.brokers == image.brokers { return }
      state.brokers = image.brokers
      let others: [BrokerRegistration] = image.brokers.filter { $0.nodeID != self.node.config.nodeID }
      state.machine.update(others.map { .init(id: $0.nodeID, epoch: $0.epoch, isFenced: $0.isFenced) }, now: self.node.environment.now())
      self.arm(&state)
    }
  }

  func heartbeatSucceeded() { self.state.withLock { $0.machine.heartbeatSucceeded(now: self.node.environment.now()) } }

  func close() {
    self.state.withLock { state in
      state.isClosed = true
      self.arm(&state)
    }
  }

  private func arm(_ state: inout State) {
    state.timer.take()?.cancel()
    guard !state.isClosed, state.brokers.count > 1 else { return }
    let now: Instant = self.node.environment.now()
    let due: Instant = min(state.machine.nextDeadline ?? .distantFuture, now + Self.fetcherInterval)
    state.timer = self.node.environment.schedule(after: max(.zero, due - now)) { [weak self] in self?.sendProbes() }
  }

  private func sendProbes() {
    let (config, failing) = (self.node.config, self.fetchers.unreachableLeaders)
    let (probes, brokers) = self.state.withLock { state -> ([BrokerReachability.Broker], [BrokerRegistration]) in
      let now: Instant = self.node.environment.now()
      for failure in failing { state.machine.replicationFailed(from: failure.leader, now: now) }
      defer { self.arm(&state) }
      return (state.isClosed ? [] : state.machine.takeProbes(now: now), state.brokers)
    }
    for probe in probes {
      guard let target = brokers.first(where: { $0.nodeID == probe.id }),
        let route = BrokerRoute(
          to: target, from: brokers.first { $0.nodeID == config.nodeID }, listener: config.interBrokerListenerName,
          fallback: config.interBrokerFallbackName)
      else {
        // Without an address the fault is in the configuration, and the replica fetchers report it.
        self.finish(probe, failure: nil)
        continue
      }
      self.send(probe, incarnationID: target.incarnationID, route)
    }
  }

  private func send(_ probe: BrokerReachability.Broker, incarnationID: KafkaUUID, _ route: BrokerRoute) {
    let peer = Peer(route.address, for: .data, clientID: "broker-\(self.node.config.nodeID)-probe", environment: self.node.environment)
    peer.call(ApiVersionsRequest(clientSoftwareName: "apus", clientSoftwareVersion: "0"), timeout: Self.probeTimeout) { result in
      peer.close()
      let failure: String? =
        switch result {
        // Kafka does not send its incarnation ID.
        case .success(let response): [incarnationID, .zero].contains(response.brokerIncarnationId) ? nil : "another process responds"
        case .failure(let error): error.description
        }
      guard failure != nil, let fallback = route.fallback else { return self.finish(probe, failure: failure.map { "\(route): \($0)" }) }
      var next: BrokerRoute = route
      (next.address, next.fallback) = (fallback, nil)
      self.send(probe, incarnationID: incarnationID, next)
    }
  }

  private func finish(_ probe: BrokerReachability.Broker, failure: String?) {
    let isLasting: Bool = self.state.withLock { state in
      defer { self.arm(&state) }
      return state.machine.probeEnded(probe, hasResponded: failure == nil, now: self.node.environment.now()) && !state.isClosed
    }
    if isLasting, let failure { self.node.events.record(.brokerUnreachable(probe.id, reason: failure)) }
  }
}
