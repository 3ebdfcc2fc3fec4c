import Base
import CommandSupport
import Dispatch
import Election
import ElectionLab
import Foundation
import Model
import NIOCore
import NIOPosix
import Synchronization

/// Drives one node's machine: TCP for its messages, a file for what it saves, a timer for its deadlines. All of it on one event loop.
final class ElectionProcess<Algorithm: ElectionAlgorithm>: Sendable {
  private struct Held {
    var message: Algorithm.Message
    var to: NodeID
    var after: PersistToken
  }
  private struct State {
    var machine: Algorithm
    var durable = PersistToken.none
    var held: [Held] = []
    var timer: Scheduled<Void>?
    var timerAt = Instant.distantFuture
    /// Connections that this node opened, or is opening.
    var channels: [NodeID: EventLoopFuture<any Channel>] = [:]
    // What a test has done to its wires.
    var hearsNot: Set<NodeID> = []
    var unreachable: Set<NodeID> = []
    var isNotHeardBy: Set<NodeID> = []
    var lossPerMille = 0
    var tailPerMille = 0
    var tail = Duration.zero
    var syncDelay = Duration.zero
    var lastQueued = PersistToken.none
    /// The writes up to this one have waited for a delayed sync.
    var lastDelayed = PersistToken.none
    /// What its clock is too fast by, since it showed `clockThen` at `clockSince`.
    var partsPerMillion = 0.0
    var clockSince = Instant.origin
    var clockThen = Instant.origin
    var reported: String?
    var messageCount = 0
    var byteCount = 0
  }

  private let settings: ElectionSettings
  private let ports: [Int]
  private let statePath: String
  private let loop: any EventLoop
  private let disk = DispatchQueue(label: "disk")
  private let state: Mutex<State>

  /// Listens, so that whoever starts it knows that it can be reached.
  init(_ machine: sending Algorithm, settings: ElectionSettings, ports: [Int], statePath: String) throws {
    (self.settings, self.ports, self.statePath) = (settings, ports, statePath)
    self.loop = MultiThreadedEventLoopGroup.singleton.next()
    self.state = Mutex(State(machine: machine))
    _ = try ServerBootstrap(group: self.loop)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelOption(.socketOption(.tcp_nodelay), value: 1)
      .childChannelInitializer { [weak self] channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandlers(
            ByteToMessageHandler(FrameDecoder()),
            PeerHandler(
              received: { self?.receive($0, from: $1) },
              ended: { if let peer = $0 { self?.lose(peer) } }))
        }
      }
      .bind(host: "127.0.0.1", port: ports[Int(settings.node.rawValue) - 1]).wait()
  }

  func start() { self.loop.execute { self.step(.started) } }

  // MARK: - What is wrong with its wires

  /// `cut HEARS-NOT IS-NOT-HEARD-BY`, each ids by commas or `-`; `wires LOSS TAIL NANOSECONDS`, both per mille; `drift PARTS-PER-MILLION`;
  /// `disk NANOSECONDS`: the delay of each sync; `unreachable IDS`: they get only responses; `count`: say how much was sent.
  func obey(_ line: String) {
    let words = line.split(separator: " ").map(String.init)
    @Sendable func nodes(_ text: String) -> Set<NodeID> { Set(text.split(separator: ",").compactMap { Int32($0) }.map { NodeID($0) }) }
    self.loop.execute {
      self.state.withLock { state in
        switch words.first {
        case "cut" where words.count == 3: (state.hearsNot, state.isNotHeardBy) = (nodes(words[1]), nodes(words[2]))
        case "unreachable" where words.count == 2: state.unreachable = nodes(words[1])
        case "wires" where words.count == 4:
          (state.lossPerMille, state.tailPerMille) = (Int(words[1]) ?? 0, Int(words[2]) ?? 0)
          state.tail = .nanoseconds(Int64(words[3]) ?? 0)
        case "drift" where words.count == 2:
          (state.clockThen, state.clockSince) = (self.clock(state), ElectionClock.now)
          state.partsPerMillion = Double(words[1]) ?? 0
        case "disk" where words.count == 2: state.syncDelay = .nanoseconds(Int64(words[1]) ?? 0)
        default: state.reported = nil
        }
      }
      self.report()
    }
  }

  // MARK: - Steps

  private func clock(_ state: borrowing State) -> Instant {
    state.clockThen + (ElectionClock.now - state.clockSince) * (1 + state.partsPerMillion / 1e6)
  }

  private func step(_ input: ElectionInput<Algorithm.Message>) {
    var effects: [Algorithm.Effect] = []
    self.state.withLock { state in
      state.machine.handle(input, now: self.clock(state), into: &effects)
    }
    for effect in effects {
      switch effect {
      case .send(let message, let peer, let after): self.send(message, to: peer, after: after ?? .none)
      case .save(let saved, let token): self.save(saved, token)
      case .leaderChanged: break
      }
    }
    self.report()
    self.arm()
  }

  private func arm() {
    self.state.withLock { state in
      let wanted = state.machine.nextDeadline ?? .distantFuture
      guard wanted != state.timerAt else { return }
      state.timer?.cancel()
      state.timerAt = wanted
      guard wanted != .distantFuture else { return }
      let span = max(.zero, wanted - self.clock(state)) * (1 / (1 + state.partsPerMillion / 1e6))
      state.timer = self.loop.scheduleTask(in: .nanoseconds(span.wholeNanoseconds)) {
        self.state.withLock { $0.timerAt = .distantFuture }
        self.step(.timerFired)
      }
    }
  }

  private func report() {
    let line: String? = self.state.withLock { state in
      var report = NodeReport(
        node: Int(self.settings.node.rawValue) - 1, time: .origin, claim: state.machine.leaderClaim,
        promised: state.machine.promisedBallot, authority: state.machine.authority, messageCount: 0, byteCount: 0)
      // Told is a change, not the passing of time.
      guard state.reported != report.line else { return nil }
      state.reported = report.line
      (report.time, report.messageCount, report.byteCount) = (ElectionClock.now, state.messageCount, state.byteCount)
      return report.line
    }
    if let line { CommandSupport.Process.write(line, to: 1) }
  }

  // MARK: - Disk

  private func save(_ saved: Algorithm.Saved, _ token: PersistToken) {
    var bytes = MessageBytes()
    saved.write(to: &bytes)
    let data = Data(bytes.bytes)
    self.state.withLock { $0.lastQueued = token }
    self.disk.async {
      self.delaySync(of: token)
      let (path, new) = (self.statePath, self.statePath + ".new")
      guard FileManager.default.createFile(atPath: new, contents: data), let file = FileHandle(forUpdatingAtPath: new) else {
        return StandardError.line("cannot write \(new)")
      }
      // What is not on the disk is not reported as saved: the node waits for it, and says why.
      do {
        try file.synchronize()
        try file.close()
      } catch { return StandardError.line("cannot sync \(new): \(error.localizedDescription)") }
      guard rename(new, path) == 0 else { return StandardError.line("cannot rename \(new)") }
      self.loop.execute {
        let ready = self.state.withLock { state in
          state.durable = max(state.durable, token)
          defer { state.held.removeAll { $0.after <= state.durable } }
          return state.held.filter { $0.after <= state.durable }
        }
        for held in ready { self.send(held.message, to: held.to, after: .none) }
        self.step(.saved(token))
      }
    }
  }

  /// Blocks the disk's queue. All writes that are queued now share the delay.
  private func delaySync(of token: PersistToken) {
    let delay: Duration = self.state.withLock { state in
      guard token > state.lastDelayed else { return .zero }
      state.lastDelayed = state.lastQueued
      return state.syncDelay
    }
    if delay > .zero { Thread.sleep(forTimeInterval: delay / .seconds(1)) }
  }

  // MARK: - Wires

  private func receive(_ frame: ByteBuffer, from peer: NodeID) {
    if self.state.withLock({ $0.hearsNot.contains(peer) }) { return }
    var bytes = MessageBytes(Array(frame.readableBytesView))
    guard let message = try? Algorithm.Message(from: &bytes) else {
      return StandardError.line("node \(peer) sent a malformed message of \(frame.readableBytes) bytes")
    }
    self.step(.received(message, from: peer))
  }

  /// The peer's system closed the connection, or refuses one. Behind a cut wire nobody would know.
  private func lose(_ peer: NodeID) {
    let isHeard = self.state.withLock { state in
      state.channels[peer] = nil
      return !state.hearsNot.contains(peer)
    }
    if isHeard { self.step(.peerGone(peer)) }
  }

  private func send(_ message: Algorithm.Message, to peer: NodeID, after: PersistToken) {
    var bytes = MessageBytes()
    message.write(to: &bytes)
    let count = bytes.count
    let delay: Duration? = self.state.withLock { state in
      if after > state.durable {
        state.held.append(Held(message: message, to: peer, after: after))
        return nil
      }
      state.messageCount += 1
      state.byteCount += count
      if !message.isResponse, state.unreachable.contains(peer) { return nil }
      if state.isNotHeardBy.contains(peer) || Int.random(in: 0..<1000) < state.lossPerMille { return nil }
      let draw = Double.random(in: 0..<1)
      return Int.random(in: 0..<1000) < state.tailPerMille ? state.tail * (draw * draw * draw) : .zero
    }
    guard let delay else { return }
    var frame = ByteBuffer()
    frame.writeInteger(UInt32(count + 4))
    frame.writeInteger(self.settings.node.rawValue)
    frame.writeBytes(bytes.bytes)
    if delay > .zero {
      self.loop.scheduleTask(in: .nanoseconds(delay.wholeNanoseconds)) { [frame] in self.write(frame, to: peer) }
    } else {
      self.write(frame, to: peer)
    }
  }

  private func write(_ frame: ByteBuffer, to peer: NodeID) {
    let known = self.state.withLock { $0.channels[peer] }
    let channel = known ?? self.connect(to: peer)
    channel.whenSuccess { $0.writeAndFlush(frame, promise: nil) }
  }

  private func connect(to peer: NodeID) -> EventLoopFuture<any Channel> {
    let channel = ClientBootstrap(group: self.loop)
      .channelOption(.socketOption(.tcp_nodelay), value: 1)
      .channelInitializer { [weak self] channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandlers(
            ByteToMessageHandler(FrameDecoder()), PeerHandler(received: { _, _ in }, ended: { _ in self?.lose(peer) }))
        }
      }
      .connect(host: "127.0.0.1", port: self.ports[Int(peer.rawValue) - 1])
    self.state.withLock { $0.channels[peer] = channel }
    channel.whenFailure { _ in self.lose(peer) }
    return channel
  }
}

/// Cuts the stream into frames: a length of four bytes, then as many.
private struct FrameDecoder: ByteToMessageDecoder {
  typealias InboundOut = ByteBuffer
  private static let lengthMax = 16 << 20

  mutating func decode(context: ChannelHandlerContext, buffer: inout ByteBuffer) throws -> DecodingState {
    guard let length = buffer.getInteger(at: buffer.readerIndex, as: UInt32.self) else { return .needMoreData }
    guard length <= Self.lengthMax else { throw MessageError.outOfRange }
    guard buffer.readableBytes >= 4 + Int(length) else { return .needMoreData }
    buffer.moveReaderIndex(forwardBy: 4)
    guard let frame = buffer.readSlice(length: Int(length)) else { return .needMoreData }
    context.fireChannelRead(self.wrapInboundOut(frame))
    return .continue
  }
}

/// Hands on each frame with its sender, and the end of the connection.
private final class PeerHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  private let received: (ByteBuffer, NodeID) -> Void
  private let ended: (NodeID?) -> Void
  private var peer: NodeID?

  init(received: @escaping (ByteBuffer, NodeID) -> Void, ended: @escaping (NodeID?) -> Void) {
    (self.received, self.ended) = (received, ended)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    var frame = self.unwrapInboundIn(data)
    guard let sender = frame.readInteger(as: Int32.self) else { return context.close(promise: nil) }
    self.peer = NodeID(sender)
    self.received(frame, NodeID(sender))
  }

  func channelInactive(context: ChannelHandlerContext) {
    self.ended(self.peer)
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
