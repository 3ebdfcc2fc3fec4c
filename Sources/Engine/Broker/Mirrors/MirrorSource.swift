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
  private let login: Result<RemoteLogin, ApiError>
  /// They have negative IDs.
  private let bootstrap: [NodeID]
  private let state: Mutex<State>

  /// Blocks.
  init(_ link: MirrorLink, _ settings: MirrorSettings, node: NodeContext) {
    (self.link, self.environment, self.lane) = (link, node.environment, .mirroring(worker: 2 + Int(link.id.low % 4)))
    self.mutant = node.environment.mutantName.flatMap { MirrorMutant(rawValue: $0) }
    self.mask = ProducerIDMask(node.clusterID, link.sourceClusterID, mutant: self.mutant)
    let properties: [String: [UInt8]] = Dictionary(link.credentials.map { ($0.name, $0.value.revealedBytes) }) { $1 }
    self.login = Result { () throws(ApiError) in try node.environment.remoteLogin(properties) }
    self.bootstrap = settings.source.indices.map { NodeID(Int32(-2 - $0)) }
    var state: State = State()
    for (id, address) in zip(self.bootstrap, settings.source) { state.addresses[id] = NodeAddress(host: address.host, port: address.port) }
    self.state = Mutex(state)
  }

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
      defer { state = State(isClosed: true) }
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
    do throws(MirrorFault) {
      let peer: Peer = try self.peer(FetcherID(node: node, index: connection))
      peer.call(request, notAbove: limit, timeout: timeout) { result in
        self.environment.submit(to: self.lane) { reply(result.mapError { SourceMessages.fault($0, at: peer.address) }) }
      }
    } catch { self.environment.submit(to: self.lane) { reply(.failure(error)) } }
  }

  private func peer(_ id: FetcherID) throws(MirrorFault) -> Peer {
    let login: RemoteLogin = try self.login.mapError { MirrorFault(.loginRejected, $0.message ?? "\($0)") }.get()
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
