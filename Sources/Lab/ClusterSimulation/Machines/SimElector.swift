import Base
import Broker
import Controller
import Election
import ElectionLab
import Environment
import Model
import NIOCore
import Raft
import Synchronization
import VirtualWorld

/// Puts an algorithm of the election laboratory beside a broker, to appoint its controller.
struct SimElectorHost: ElectionHost {
  let node: SimNode
  let environment: WorldNode
  let broker: Broker

  mutating func run<Algorithm: ElectionAlgorithm>(_ make: @escaping ElectionMaker<Algorithm>) {
    let controllers = self.node.settings.controllers
    let settings = LabSettings(memberCount: controllers.count).of(self.node.id, among: controllers)
    let saved = self.node.electorState.flatMap { bytes in
      var bytes = MessageBytes(bytes)
      return try? Algorithm.Saved(from: &bytes)
    }
    let machine = make(settings, saved, self.environment.entropy(), self.environment.now())
    SimElector(machine, node: self.node, environment: self.environment, broker: self.broker).start()
  }
}

/// One life of a node of the election, on connections of its own between the machines of the cluster.
private final class SimElector<Algorithm: ElectionAlgorithm>: Sendable {
  private struct Held: Sendable {
    var frame: ByteBuffer
    var to: NodeID
    var after: PersistToken
  }
  private struct State: Sendable {
    var machine: Algorithm
    var durable = PersistToken.none
    var held: [Held] = []
    var links: [NodeID: WorldLink] = [:]
    var timer: (any TimerHandle)?
    var timerAt = Instant.distantFuture
    var isAppointed = false
    var hasStarted = false
  }

  private static var port: UInt16 { 9094 }
  private let node: SimNode
  private let environment: WorldNode
  private let broker: Broker
  private let state: Mutex<State>

  init(_ machine: Algorithm, node: SimNode, environment: WorldNode, broker: Broker) {
    (self.node, self.environment, self.broker) = (node, environment, broker)
    self.state = Mutex(State(machine: machine))
  }

  func start() {
    self.environment.network.listen(Self.port) { _ in
      let peer = Mutex(NodeID.none)
      return { event in
        switch event {
        case .received(var frame):
          guard let sender = frame.readInteger(as: Int32.self) else { return }
          peer.withLock { $0 = NodeID(sender) }
          var bytes = MessageBytes(Array(frame.readableBytesView))
          if let message = try? Algorithm.Message(from: &bytes) { self.step(.received(message, from: NodeID(sender))) }
        case .closed(.closedByPeer): if peer.withLock({ $0 }) != .none { self.step(.peerGone(peer.withLock { $0 })) }
        case .closed, .opened: break
        }
      }
    }
    // By then all machines of a new cluster have started: else the first would find nobody, and begin to decide by itself.
    _ = self.environment.schedule(after: .milliseconds(200)) {
      self.state.withLock { $0.hasStarted = true }
      self.step(.started)
    }
  }

  private func step(_ input: ElectionInput<Algorithm.Message>) {
    var effects: [Algorithm.Effect] = []
    let now = self.environment.now()
    let leads = self.state.withLock { state -> Bool? in
      guard state.hasStarted else { return nil }
      state.machine.handle(input, now: now, into: &effects)
      return state.machine.leaderClaim?.leader == self.node.id
    }
    guard let leads else { return }
    for effect in effects {
      switch effect {
      case .send(let message, let peer, let after): self.send(message, to: peer, after ?? .none)
      case .save(let saved, let token): self.save(saved, token)
      case .leaderChanged: break
      }
    }
    // Said again as long as it is so: a controller may have had reasons to step down, or not to begin.
    let isNews = self.state.withLock { state in
      defer { state.isAppointed = leads }
      return leads || state.isAppointed
    }
    if isNews { self.broker.controller.quorum.appoint(leads) }
    self.arm()
  }

  private func arm() {
    let now = self.environment.now()
    self.state.withLock { state in
      let wanted = state.machine.nextDeadline ?? .distantFuture
      guard wanted != state.timerAt else { return }
      state.timer?.cancel()
      state.timerAt = wanted
      if wanted == .distantFuture { return }
      state.timer = self.environment.schedule(after: max(.zero, wanted - now)) {
        self.state.withLock { $0.timerAt = .distantFuture }
        self.step(.timerFired)
      }
    }
  }

  private func save(_ saved: Algorithm.Saved, _ token: PersistToken) {
    var bytes = MessageBytes()
    saved.write(to: &bytes)
    let written = bytes.bytes
    self.environment.submit(to: .metadata) {
      self.node.electorState = written
      let ready = self.state.withLock { state in
        state.durable = max(state.durable, token)
        defer { state.held.removeAll { $0.after <= state.durable } }
        return state.held.filter { $0.after <= state.durable }
      }
      for held in ready { self.write(held.frame, to: held.to) }
      self.step(.saved(token))
    }
  }

  private func send(_ message: Algorithm.Message, to peer: NodeID, _ after: PersistToken) {
    var bytes = MessageBytes()
    message.write(to: &bytes)
    var frame = ByteBuffer()
    frame.writeInteger(UInt32(bytes.count + 4))
    frame.writeInteger(self.node.id.rawValue)
    frame.writeBytes(bytes.bytes)
    let isHeld = self.state.withLock { state in
      if after <= state.durable { return false }
      state.held.append(Held(frame: frame, to: peer, after: after))
      return true
    }
    if !isHeld { self.write(frame, to: peer) }
  }

  private func write(_ frame: ByteBuffer, to peer: NodeID) {
    if let link = self.state.withLock({ $0.links[peer] }) { return link.send(frame) }
    let address = NodeAddress(host: NodeSettings.host(peer), port: Self.port)
    let link = self.environment.network.connect(to: address, for: .control) { event in
      guard case .closed(let failure) = event else { return }
      self.state.withLock { $0.links[peer] = nil }
      if failure == .refused || failure == .closedByPeer { self.step(.peerGone(peer)) }
    }
    self.state.withLock { $0.links[peer] = link }
    link.send(frame)
  }
}
