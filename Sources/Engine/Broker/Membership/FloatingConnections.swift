import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Model
import Synchronization
import Takeover
import Wire

/// Lists the connections to this broker's floating address for its heirs, and copies the lists of other brokers.
final class FloatingConnections: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let listeners: [Listener]
  private let peers: BrokerClient
  private let own: Mutex<ConnectionList> = Mutex(ConnectionList())
  private let copies: Mutex<ConnectionCopies>
  private let warnedAt: Mutex<Instant?> = Mutex(nil)

  init(node: NodeContext, cache: MetadataCache, listeners: [Listener], mutant: TakeoverMutant?) {
    (self.node, self.cache, self.listeners, self.peers) = (node, cache, listeners, BrokerClient("heir", node: node))
    self.copies = Mutex(ConnectionCopies(node: node.config.nodeID, mutant: mutant))
  }

  func connected(_ client: ClientContext) {
    guard let listener = self.listeners.first(where: { $0.name == client.listener }), let ip = IPAddress(client.host) else { return }
    let connection: AcceptedConnection = .init(client: ip, clientPort: UInt16(clamping: client.port), listenerPort: listener.port)
    if self.own.withLock({ $0.add(connection, id: client.connectionID) }) { return }
    self.warn("floating.address has more than \(ConnectionList.countMax) connections; a failover will not reset the others")
  }

  func disconnected(_ client: ClientContext) { self.own.withLock { $0.remove(id: client.connectionID) } }

  func handle(_ context: RequestContext, _ request: DescribeClusterRequest) {
    if context.access?.allowsCluster(.clusterAction) == false { return context.reject(request, .denied(.clusterAction, .cluster)) }
    var response: DescribeClusterResponse = DescribeClusterResponse()
    guard request.connectionsIncarnationId == self.node.incarnationID else { return context.respond(response) }
    for page in self.own.withLock({ $0.pages(after: request.connectionsVersion) }) {
      var stored: DescribeClusterResponse.ConnectionPage = .init(index: Int32(page.index), number: page.version)
      stored.connections = page.connections.map {
        .init(clientAddress: KafkaUUID(high: $0.client.high, low: $0.client.low), clientPort: $0.clientPort, listenerPort: $0.listenerPort)
      }
      response.connectionPages.append(stored)
    }
    context.respond(response)
  }

  func copy(of owner: NodeID) -> [AcceptedConnection] { self.copies.withLock { $0 }.connections(of: owner) }

  func apply(_ brokers: [BrokerRegistration]) { self.copies.withLock { $0.apply(brokers) } }

  /// `ReachabilityProber` reports a broker that does not respond.
  func fetchChanges() {
    for fetch in self.copies.withLock({ $0.takeFetches() }) {
      let request: DescribeClusterRequest = .init(connectionsVersion: fetch.version, connectionsIncarnationId: fetch.incarnationID)
      self.peers.call(request, to: fetch.owner, self.cache.catalog.image, timeout: .seconds(3)) { result in
        let response: DescribeClusterResponse? = try? result.get()
        if response?.errorCode == .clusterAuthorizationFailed {
          self.warn("broker \(fetch.owner) denies ClusterAction to this broker, which therefore cannot reset its connections")
        }
        let pages: [ConnectionList.Page] = response?.connectionPages.map(Self.page) ?? []
        self.copies.withLock { $0.end(fetch, pages: pages) }
      }
    }
  }

  func close() { self.peers.close() }

  private static func page(_ stored: DescribeClusterResponse.ConnectionPage) -> ConnectionList.Page {
    let connections: [AcceptedConnection] = stored.connections.map {
      let client: IPAddress = IPAddress(high: $0.clientAddress.high, low: $0.clientAddress.low)
      return AcceptedConnection(client: client, clientPort: $0.clientPort, listenerPort: $0.listenerPort)
    }
    return ConnectionList.Page(index: Int(stored.index), version: stored.number, connections: connections)
  }

  private func warn(_ text: String) {
    let now: Instant = self.node.environment.now()
    if let last = self.warnedAt.withLock({ $0 }), now - last < .seconds(600) { return }
    self.warnedAt.withLock { $0 = now }
    self.node.events.record(.configWarning(text))
  }
}
