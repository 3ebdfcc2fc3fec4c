import Base
import Environment
import Model
import NIOCore
import Peers
import Synchronization
import Testing
import VirtualWorld
import Wire

/// A peer whose links need 500 ms for their handshake and login.
@Suite struct SlowLoginTests {
  private final class SlowLink: NetworkLink {
    let inner: WorldLink
    let hasBegunAuthentication: Bool = true

    init(_ inner: WorldLink) { self.inner = inner }
    func send(_ frame: ByteBuffer) { self.inner.send(frame) }
    func close() { self.inner.close() }
  }

  private final class SlowNode: Environment, NetworkPort {
    let node: WorldNode

    init(node: WorldNode) { self.node = node }

    var disk: WorldNode.Disk { self.node.disk }
    var network: SlowNode { self }
    func now() -> Instant { self.node.now() }
    func wallClock() -> Timestamp { self.node.wallClock() }
    func entropy() -> UInt64 { self.node.entropy() }
    func submit(to lane: WorkLane, _ body: @escaping @Sendable () -> Void) { self.node.submit(to: lane, body) }
    func schedule(after delay: Duration, _ body: @escaping @Sendable () -> Void) -> any TimerHandle {
      self.node.schedule(after: delay, body)
    }

    func connect(to address: NodeAddress, for traffic: Traffic, _ handler: @escaping @Sendable (LinkEvent) -> Void) -> SlowLink {
      SlowLink(
        self.node.network.connect(to: address, for: traffic) { event in
          if case .opened = event { _ = self.schedule(after: .milliseconds(500)) { handler(event) } } else { handler(event) }
        })
    }
  }

  private let rig: PeerTests.Rig = PeerTests.Rig()

  private func makePeer() -> Peer {
    Peer(NodeAddress(host: "b", port: 9092), for: .control, clientID: "node-1", environment: SlowNode(node: self.rig.a))
  }

  private func ask(_ peer: Peer, timeout: Duration) {
    peer.call(PeerTests.Request(), timeout: timeout) { answer in self.rig.answers.withLock { $0.append(answer) } }
    self.rig.world.run(for: timeout + .milliseconds(10))
  }

  @Test func aLoginOutlastsTheRequestsThatTimeOut() {
    let (server, peer) = (PeerTests.Server(self.rig.b), self.makePeer())
    for _ in 0..<3 { self.ask(peer, timeout: .milliseconds(200)) }
    #expect(self.rig.outcomes == ["request timed out", "request timed out", "cluster c"])
    #expect(server.connectionCount.load(ordering: .relaxed) == 1)
  }

  @Test func aRequestHasItsWholeTimeoutAfterTheLogin() {
    let (_, peer) = (PeerTests.Server(self.rig.b, .init(isSilent: true)), self.makePeer())
    self.ask(peer, timeout: .milliseconds(600))
    #expect(self.rig.outcomes.isEmpty)
    self.rig.world.run(for: .milliseconds(600))
    #expect(self.rig.outcomes == ["request timed out"])
    #expect(!peer.isConnected)
  }
}
