import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Mirroring
import Mirrors
import Model
import Peers
import Synchronization
import Wire

/// One mirror's connections to its source. Every callback runs on `lane`.
final class MirrorSource: Sendable {
  typealias Reply<Value> = @Sendable (Result<Value, MirrorFault>) -> Void

  private struct State: Sendable {
    var login: Result<RemoteLogin, ApiError>
    var loginReadAt: Instant = .origin
    var throttle: SourceThrottle = SourceThrottle()
    var addresses: [NodeID: NodeAddress] = [:]
    var peers: [(id: FetcherID, peer: Peer)] = []
    var cluster: SourceCluster?
    /// The brokers that have not failed to describe the cluster since it was last described.
    var candidates: [NodeID] = []
    var turn: Int = 0
    var isClosed: Bool = false
    var onDisconnect: (@Sendable (FetcherID, MirrorFault) -> Void)?
  }

  let lane: WorkLane
  let mask: ProducerIDMask
  let mutant: MirrorMutant?
  private let environment: any Environment
  private let link: MirrorLink
  /// They have negative IDs.
  private let bootstrap: [NodeID]
  private let state: Mutex<State>

  /// Blocks.
  init(_ link: MirrorLink, _ settings: MirrorSettings, node: NodeContext) {
    (self.link, self.environment, self.lane) = (link, node.environment, .mirroring(worker: 2 + Int(link.id.low % 4)))
    self.mutant = node.environment.mutantName.flatMap { MirrorMutant(rawValue: $0) }
    self.mask = ProducerIDMask(node.clusterID, link.sourceClusterID, mutant: self.mutant)
    self.bootstrap = settings.source.indices.map { NodeID(Int32(-2 - $0)) }
    var state: State = State(login: Self.login(of: link, node.environment))
    for (id, address) in zip(self.bootstrap, settings.source) { state.addresses[id] = NodeAddress(host: address.host, port: address.port) }
    self.state = Mutex(state)
  }

  private static func login(of link: MirrorLink, _ environment: any Environment) -> Result<RemoteLogin, ApiError> {
    let properties: [String: [UInt8]] = Dictionary(link.credentials.map { ($0.name, $0.value.revealedBytes) }) { $1 }
    return Result { () throws(ApiError) in try environment.remoteLogin(properties) }
  }

  /// A secret that the credentials refer to may have been rotated. Blocks.
  private func renewLogin(after fault: MirrorFault) {
    let now: Instant = self.environment.now()
    guard fault.kind == .loginRejected, self.link.credentials.contains(where: { MirrorSecrets.hasReference($0.value.revealedText) }),
      self.state.withLock({ now - $0.loginReadAt > .seconds(2) })
    else { return }
    let login: Result<RemoteLogin, ApiError> = Self.login(of: self.link, self.environment)
    let unconnected: [Peer] = self.state.withLock { state in
      (state.login, state.loginReadAt) = (login, now)
      let peers: [Peer] = state.peers.map { $0.peer }.filter { !$0.isConnected }
      state.peers.removeAll { open in peers.contains { $0 === open.peer } }
      return peers
    }
    for peer in unconnected { peer.close() }
  }

  /// Nil unless the source's quota has delayed a fetch lately.
  var throttleDelay: Duration? { self.state.withLock { $0.throttle }.delay(now: self.environment.now()) }
  var comparison: LogComparison { LogComparison(mask: self.mask, product: self.cluster?.product ?? .kafka) }
  /// The latest metadata.
  var cluster: SourceCluster? { self.state.withLock { $0.cluster } }
  var isClosed: Bool { self.state.withLock { $0.isClosed } }

  func serves(_ link: MirrorLink) -> Bool {
    let key: String = MirrorSettings.Key.source.rawValue
    return link.id == self.link.id && link.credentials == self.link.credentials && link.configs[key] == self.link.configs[key]
  }

  func onDisconnect(_ body: @escaping @Sendable (FetcherID, MirrorFault) -> Void) { self.state.withLock { $0.onDisconnect = body } }

  /// Runs `body` on the lane, unless the source is closed by then.
  func run(after delay: Duration = .zero, _ body: @escaping @Sendable () -> Void) {
    guard delay > .zero else { return self.environment.submit(to: self.lane) { if !self.isClosed { body() } } }
    _ = self.environment.schedule(after: delay) { self.run(body) }
  }

  func close() {
    let peers: [Peer] = self.state.withLock { state in
      defer { state = State(login: state.login, isClosed: true) }
      return state.peers.map { $0.peer }
    }
    for peer in peers { peer.close() }
  }

  /// Fetchers have the connections from 0 on, where other requests would wait for records.
  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  func call<Request: ApiRequest>(
    _ request: Request, to node: NodeID, connection: Int = -1, notAbove limit: Int16 = .max, timeout: Duration = .seconds(15),
    _ reply: @escaping Reply<Request.Response>
  ) {
    @Sendable func deliver(_ result: Result<Request.Response, MirrorFault>) {
      self.environment.submit(to: self.lane) {
        if case .failure(let fault) = result { self.renewLogin(after: fault) }
        reply(result)
      }
    }
    do throws(MirrorFault) {
      let peer: Peer = try self.peer(FetcherID(node: node, index: connection))
      peer.call(request, notAbove: limit, timeout: timeout) { deliver($0.mapError { SourceMessages.fault($0, at: peer.address) }) }
    } catch { deliver(.failure(error)) }
  }

  /// Asks for no more than the source's quota lets through.
  func fetch(_ wanted: FetchRequest, from node: NodeID, connection: Int, timeout: Duration, _ reply: @escaping Reply<FetchResponse>) {
    var request: FetchRequest = wanted
    let byteCount: Int = min(Int(wanted.maxBytes), self.state.withLock { $0.throttle }.byteCountMax(now: self.environment.now()))
    request.maxBytes = Int32(byteCount)
    self.call(request, to: node, connection: connection, notAbove: SourceMessages.versionMax(of: request), timeout: timeout) { result in
      if case .success(let response) = result, response.throttleTimeMs > 0 {
        let (now, rejected): (Instant, Int?) = (self.environment.now(), response.responses.isEmpty ? byteCount : nil)
        self.state.withLock { $0.throttle.note(delayMs: response.throttleTimeMs, rejectedByteCount: rejected, now: now) }
      }
      reply(result)
    }
  }

  private func peer(_ id: FetcherID) throws(MirrorFault) -> Peer {
    let login: RemoteLogin = try self.state.withLock { $0.login }.mapError { MirrorFault(.loginRejected, $0.message ?? "\($0)") }.get()
    return try self.state.withLock { state throws(MirrorFault) in
      if let open = state.peers.first(where: { $0.id == id }) { return open.peer }
      guard let known = state.addresses[id.node] else { throw MirrorFault(.sourceUnavailable, "source broker \(id.node) is offline") }
      let address: NodeAddress = NodeAddress(host: known.host, port: known.port, listener: .remote(login))
      let peer: Peer = Peer(address, for: .data, clientID: "apus-mirror-\(self.link.name)", environment: self.environment) {
        [weak self] in self?.disconnected(id, SourceMessages.fault(.disconnected($0), at: address))
      }
      state.peers.append((id, peer))
      return peer
    }
  }

  private func disconnected(_ id: FetcherID, _ fault: MirrorFault) {
    if id.index >= 0 { self.run { self.state.withLock { $0.onDisconnect }?(id, fault) } }
  }

  /// Asks another broker each time, so that one with old metadata cannot mislead for long. Tries up to `attempts` of them.
  func describe(attempts: Int = 3, _ reply: @escaping Reply<(cluster: SourceCluster, node: NodeID)>) {
    let node: NodeID = self.state.withLock { state in
      let candidates: [NodeID] = state.candidates.isEmpty ? self.bootstrap : state.candidates
      defer { state.turn += 1 }
      return candidates[state.turn % candidates.count]
    }
    self.call(MetadataRequest(topics: nil, allowAutoTopicCreation: false), to: node, connection: -2, timeout: .seconds(5)) { result in
      do throws(MirrorFault) { reply(.success((try self.accept(result.get()), node))) } catch {
        self.state.withLock { $0.candidates.removeAll { $0 == node } }
        if attempts > 1, error.kind.isTransient { self.describe(attempts: attempts - 1, reply) } else { reply(.failure(error)) }
      }
    }
  }

  private func accept(_ response: MetadataResponse) throws(MirrorFault) -> SourceCluster {
    let cluster: SourceCluster = SourceMessages.cluster(response)
    if cluster.brokers.isEmpty { throw MirrorFault(.sourceUnavailable, "the source lists no brokers") }
    if cluster.id == "redpanda.initializing" { throw MirrorFault(.sourceUnavailable, "the source is starting") }
    guard self.link.sourceClusterID.isEmpty || cluster.id == self.link.sourceClusterID else {
      throw MirrorFault(.wrongCluster, "the address leads to cluster \(cluster.id), but the source is \(self.link.sourceClusterID)")
    }
    let outdated: [(id: FetcherID, peer: Peer)] = self.state.withLock { state in
      if state.isClosed { return [] }
      var addresses: [NodeID: NodeAddress] = state.addresses.filter { $0.key < .none }
      for broker in response.brokers {
        addresses[NodeID(broker.nodeId)] = NodeAddress(host: broker.host, port: UInt16(clamping: broker.port))
      }
      (state.cluster, state.candidates, state.addresses) = (cluster, cluster.brokers, addresses)
      defer { state.peers.removeAll { addresses[$0.id.node] != $0.peer.address } }
      return state.peers.filter { addresses[$0.id.node] != $0.peer.address }
    }
    for (id, peer) in outdated {
      self.disconnected(id, MirrorFault(.sourceUnavailable, "source broker \(id.node) has left \(peer.address)"))
      peer.close()
    }
    return cluster
  }
}
