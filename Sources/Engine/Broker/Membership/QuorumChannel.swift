import Controller
import Environment
import Model
import NIOCore
import Peers
import Raft
import Synchronization
import Wire

/// Requests of this broker to whoever leads the quorum: to this very process without a socket, to another over a connection for each kind
/// of request, so that heartbeats wait for nothing.
final class QuorumChannel: ControllerChannel {
  /// Answers leave in the order of requests: what may take long must not stand before what must not.
  private enum Line: Hashable, CaseIterable { case heartbeats, changes, forwards }
  private struct State: Sendable {
    /// The last that was known, and its epoch.
    var leader = QuorumLeader(node: nil, epoch: .unknown)
    var peers: [Line: Peer] = [:]
    var isClosed = false
    /// In an order that is the same in every process, as they are closed in it.
    var orderedPeers: [Peer] { Line.allCases.compactMap { self.peers[$0] } }
  }

  private let node: NodeID
  private let environment: any Environment
  /// Where the controller of that id is reached, as the quorum knows it.
  private let address: @Sendable (NodeID) -> NodeAddress?
  /// Serves a request of this process to itself.
  private let serve: @Sendable (ByteBuffer, Reply) -> Void
  private let state = Mutex(State())
  private let requestCount = Atomic<UInt64>(0)

  init(
    node: NodeID, environment: any Environment, address: @escaping @Sendable (NodeID) -> NodeAddress?,
    serve: @escaping @Sendable (ByteBuffer, Reply) -> Void
  ) {
    (self.node, self.environment, self.address, self.serve) = (node, environment, address, serve)
  }

  /// - Returns: another node that led until now and leads no more, as far as this one knows.
  func leaderChanged(_ leader: QuorumLeader) -> NodeID? {
    let (old, former) = self.state.withLock { state -> ([Peer], NodeID?) in
      let known = state.leader.node == self.node ? nil : state.leader.node
      // Nobody known is no reason to give up a connection that works.
      guard let node = leader.node else { return ([], known) }
      defer { state.leader = leader }
      // In another epoch the same node may be another process: a machine that loses its power closes no connection.
      if node == state.leader.node, leader.epoch == state.leader.epoch { return ([], nil) }
      defer { state.peers = [:] }
      return (state.orderedPeers, node == known ? nil : known)
    }
    // What waits there would wait in vain; whoever asked asks again.
    for peer in old { peer.close() }
    return former
  }

  /// An ID for a forwarded request. It is unique in the cluster because each process draws a random incarnation ID.
  func nextRequestID(incarnationID: KafkaUUID) -> KafkaUUID {
    KafkaUUID(high: incarnationID.high, low: incarnationID.low &+ self.requestCount.add(1, ordering: .relaxed).newValue)
  }

  func close() {
    let peers = self.state.withLock { state in
      state.isClosed = true
      defer { state.peers = [:] }
      return state.orderedPeers
    }
    for peer in peers { peer.close() }
  }

  private enum Way: Sendable {
    case here
    case there(Peer)
    case none(PeerError)
  }

  private func way(_ line: Line) -> Way {
    let leader: NodeID? = self.state.withLock { $0.isClosed ? nil : $0.leader.node }
    guard let leader else { return .none(.disconnected(.unreachable(reason: "no active controller is known"))) }
    if leader == self.node { return .here }
    guard let address = self.address(leader) else {
      return .none(.disconnected(.unreachable(reason: "no known endpoint for controller \(leader)")))
    }
    let (way, old) = self.state.withLock { state -> (Way, Peer?) in
      if state.isClosed || state.leader.node != leader { return (.none(.disconnected(.closedHere)), nil) }
      // A voter may say that it is reached elsewhere now (UpdateRaftVoter).
      let known = state.peers[line]
      if let known, known.address == address { return (.there(known), nil) }
      let peer = Peer(address, for: .control, clientID: "broker-\(self.node)", environment: self.environment)
      state.peers[line] = peer
      return (.there(peer), known)
    }
    // Whoever still waits there is told.
    old?.close()
    return way
  }

  func call<Request: ApiRequest>(
    _ request: Request, timeout: Duration, _ complete: @escaping @Sendable (Result<Request.Response, PeerError>) -> Void
  ) {
    let line: Line =
      switch Request.apiKey {
      case .brokerHeartbeat, .brokerRegistration: .heartbeats
      // It may wait; what a leader proposes must not wait for it.
      case .envelope, .controllerRegistration: .forwards
      default: .changes
      }
    switch self.way(line) {
    case .none(let error): complete(.failure(error))
    case .there(let peer) where line == .forwards:
      // A peer's timeout ends its connection, and what other clients wait for there would be sent, and done, again.
      let once = DelayedOperation<Result<Request.Response, PeerError>>(timeoutResult: .failure(.timedOut), complete)
      once.expire(after: timeout, timerOf: self.environment)
      peer.call(request, timeout: max(timeout, ForwardingManager.forwardTimeout)) { once.complete($0) }
    // Connecting takes two more round trips. Without time for them, no heartbeat would ever get through a slow link.
    case .there(let peer) where line == .heartbeats && !peer.isConnected: peer.call(request, timeout: timeout * 2, complete)
    case .there(let peer): peer.call(request, timeout: timeout, complete)
    case .here: self.ask(request, timeout, complete)
    }
  }

  private func ask<Request: ApiRequest>(
    _ request: Request, _ timeout: Duration, _ complete: @escaping @Sendable (Result<Request.Response, PeerError>) -> Void
  ) {
    let version = Request.supportedVersions.upperBound
    var frame = Frame.request(request, version: version, correlationId: 0, clientId: "broker-\(self.node)").buffer
    frame.moveReaderIndex(forwardBy: Frame.prefixByteCount)
    let once = DelayedOperation<Result<Request.Response, PeerError>>(timeoutResult: .failure(.timedOut), complete)
    once.expire(after: timeout, timerOf: self.environment)
    let sink = CapturedReply { outcome in
      switch outcome {
      case .frame(let bytes):
        do throws(WireError) {
          once.complete(.success(try RequestFrame.decodeAnswer(to: Request.self, version: version, from: bytes)))
        } catch { once.complete(.failure(.malformed(error))) }
      case .notController: once.complete(.failure(.disconnected(.unreachable(reason: "this node is not the active controller yet"))))
      case .refused(let reason): once.complete(.failure(.disconnected(.malformed(reason: reason))))
      }
    }
    self.serve(frame.slice(), Reply(sink: sink, slot: 0))
  }
}
