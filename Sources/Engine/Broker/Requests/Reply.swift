import Environment
import NIOCore

/// One answer as it leaves a connection: its bytes in order, parts of them still in files so that they go out by `sendfile`.
/// The 4-byte length prefix is part of the first piece.
public struct OutgoingFrame: Sendable {
  public enum Piece: Sendable {
    case bytes(ByteBuffer)
    /// `byteCount` bytes of `file` from `position`. The file stays open as long as the piece lives.
    case file(any DiskFile, position: Int64, byteCount: Int)
  }
  public var pieces: [Piece]
  public init(_ pieces: [Piece]) { self.pieces = pieces }
  public init(_ bytes: ByteBuffer) { self.pieces = [.bytes(bytes)] }
}

/// Where the answers of one connection go. The edge (NIO handler, virtual network) implements it.
///
/// Answers are written in the order of their slots, which is the order in which the requests arrived; a slot that is answered
/// early waits for those before it.
public protocol ResponseSink: AnyObject, Sendable {
  /// Completes `slot`, from any thread, exactly once. Nil: no answer is due (produce with acks=0).
  func deliver(_ frame: OutgoingFrame?, slot: UInt64)
  /// The same for a response that is one buffer. A sink can implement it to save the frame's allocation.
  func deliver(bytes: ByteBuffer, slot: UInt64)
  /// Closes the connection once everything before has been written: the peer broke the protocol.
  func close(reason: String)
  /// Like `close`, but makes sure that the peer can read the responses before it, even if it has sent further requests.
  func closeGracefully(reason: String)
  /// How many bytes of records the next response may hold in memory, from any thread. Any value above 0 allows one whole batch.
  var recordMemoryAllowance: Int { get }
  /// Reads and serves no further request for `duration` (KIP-219). Call it from any thread.
  func mute(for duration: Duration)
  /// The client has closed its side of the connection. Read it from any thread.
  var isDisconnected: Bool { get }
}

extension ResponseSink {
  public func deliver(bytes: ByteBuffer, slot: UInt64) { self.deliver(OutgoingFrame(bytes), slot: slot) }
  /// A sink that queues no responses needs no limit.
  public var recordMemoryAllowance: Int { .max }
  public func mute(for duration: Duration) {}
  public var isDisconnected: Bool { false }
  public func closeGracefully(reason: String) { self.close(reason: reason) }
}

/// The right to answer one request.
public struct Reply: Sendable {
  public let sink: any ResponseSink
  public let slot: UInt64
  public init(sink: any ResponseSink, slot: UInt64) { (self.sink, self.slot) = (sink, slot) }
  public func send(_ frame: OutgoingFrame) { self.sink.deliver(frame, slot: self.slot) }
  public func send(bytes: ByteBuffer) { self.sink.deliver(bytes: bytes, slot: self.slot) }
  public func skip() { self.sink.deliver(nil, slot: self.slot) }
}
