import Base
import Broker
import Environment
import Model
import NIOCore
import Synchronization
import VirtualWorld
import Wire

/// One accepted connection of a node: its requests go to the broker in order, and their answers leave in the same order.
///
/// The counterpart of what `NIOServer` does on sockets. Parts of files are read when they are sent, which may be later than the answer was
/// made, as with `sendfile` on a socket that is full.
final class ServedConnection: ResponseSink, Sendable {
  private struct State: Sendable {
    /// Answers by slot, from `firstUnsent` on: nil has not come; an empty one is due to nobody.
    var answers: [OutgoingFrame??] = []
    var firstUnsent: UInt64 = 0
    var slotBeingServed: UInt64?
    /// The connection is to be closed when everything before this slot has been sent.
    var closesBefore: UInt64?
    var isSending = false
    var isClosed = false
    var isIdentified: Bool = false
    /// The node that replicates the metadata log over this connection.
    var metadataReader: NodeID?
  }

  let client: ClientContext
  private let broker: Broker
  private let link: WorldLink
  private let environment: WorldNode
  /// Of ten thousand answers with parts of files, how many find the socket full.
  private let stallShare: UInt64
  private let isSecured: Bool
  private let disturbances: Disturbances
  private let state = Mutex(State())

  init(_ client: ClientContext, _ broker: Broker, _ link: WorldLink, _ environment: WorldNode, settings: NodeSettings) {
    let plan: SimulationPlan = settings.plan
    self.disturbances = settings.disturbances
    self.client = client
    self.broker = broker
    self.link = link
    self.environment = environment
    self.stallShare = plan.stallShare
    self.isSecured = plan.isSecured || plan.hasTokens
    broker.connected(client)
  }

  func receive(_ event: LinkEvent) {
    switch event {
    case .opened: break
    case .received(let frame):
      let slot: UInt64? = self.state.withLock { state in
        if state.isClosed || state.closesBefore != nil { return nil }
        if !exchange(&state.isIdentified, with: true), self.client.role == .controller { state.metadataReader = Self.raftNode(of: frame) }
        state.answers.append(nil)
        let slot = state.firstUnsent + UInt64(state.answers.count) - 1
        state.slotBeingServed = slot
        return slot
      }
      guard let slot else { return }
      var client = self.client
      if self.isSecured { client.principal = SimulatedLogin.principal(of: frame) }
      self.broker.handle(frame, from: client, reply: Reply(sink: self, slot: slot))
      self.state.withLock { $0.slotBeingServed = nil }
      self.closeIfDone()
    case .closed:
      let wasOpen = self.state.withLock { state in
        defer { (state.isClosed, state.answers) = (true, []) }
        return !state.isClosed
      }
      if wasOpen { self.broker.disconnected(self.client) }
    }
  }

  private static func raftNode(of frame: ByteBuffer) -> NodeID? {
    var reader: WireReader = WireReader(frame)
    guard let id = (try? RequestHeader(from: &reader))?.clientId, id.hasPrefix("node-") else { return nil }
    return Int32(id.dropFirst("node-".count)).map { NodeID($0) }
  }

  // MARK: - ResponseSink

  var isDisconnected: Bool { self.state.withLock { $0.isClosed } }

  func deliver(_ frame: OutgoingFrame?, slot: UInt64) {
    let mustSend = self.state.withLock { state in
      if state.isClosed { return false }
      let place = Int(slot - state.firstUnsent)
      invariant(slot >= state.firstUnsent && place < state.answers.count && state.answers[place] == nil, "slot \(slot) is answered twice")
      state.answers[place] = .some(frame)
      if state.isSending { return false }
      state.isSending = true
      return true
    }
    if mustSend { self.send() }
  }

  func close(reason: String) {
    self.state.withLock { state in state.closesBefore = state.closesBefore ?? state.slotBeingServed ?? state.firstUnsent }
    if self.state.withLock({ $0.slotBeingServed == nil }) { self.closeIfDone() }
  }

  private func closeIfDone() {
    let mustClose = self.state.withLock { state in
      guard let end = state.closesBefore, state.firstUnsent >= end, !state.isSending, !state.isClosed else { return false }
      return true
    }
    if mustClose { self.link.close() }
  }

  /// Sends what is due, until there is nothing more or the socket is full.
  private func send() {
    if let reader = self.state.withLock({ $0.isClosed ? nil : $0.metadataReader }),
      self.disturbances.holdsMetadata(of: reader, at: self.environment.worldTime)
    {
      _ = self.environment.schedule(after: .milliseconds(50)) { self.send() }
      return
    }
    while true {
      let next: OutgoingFrame?? = self.state.withLock { state in
        guard !state.isClosed, let first = state.answers.first, let answer = first else {
          state.isSending = false
          return nil
        }
        if let end = state.closesBefore, state.firstUnsent >= end {
          state.isSending = false
          return nil
        }
        state.answers.removeFirst()
        state.firstUnsent += 1
        return .some(answer)
      }
      guard let answer = next else { break }
      guard let answer else { continue }
      if self.mustStall(answer) {
        _ = self.environment.schedule(after: .nanoseconds(Int64(self.environment.entropy() % 100_000_000))) {
          self.write(answer)
          self.send()
        }
        return
      }
      self.write(answer)
    }
    self.closeIfDone()
  }

  private func mustStall(_ answer: OutgoingFrame) -> Bool {
    guard self.stallShare > 0, answer.pieces.contains(where: { if case .file = $0 { true } else { false } }) else { return false }
    return self.environment.entropy() % 10_000 < self.stallShare
  }

  private func write(_ answer: OutgoingFrame) {
    if answer.pieces.count == 1, case .bytes(let bytes) = answer.pieces[0] { return self.link.send(bytes) }
    var frame = ByteBuffer()
    for piece in answer.pieces {
      switch piece {
      case .bytes(let bytes): frame.writeImmutableBuffer(bytes)
      case .file(let file, let position, let byteCount):
        let count = frame.writeWithUnsafeMutableBytes(minimumWritableBytes: byteCount) { room in
          (try? file.read(into: UnsafeMutableRawBufferPointer(rebasing: room[..<byteCount]), at: position)) ?? 0
        }
        // A file that is shorter than was said, or cannot be read, leaves no way to end the frame.
        if count < byteCount { return self.link.close() }
      }
    }
    self.link.send(frame)
  }
}
