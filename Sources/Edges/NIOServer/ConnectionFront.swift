import Broker
import NIOCore
import Synchronization

/// What a connection gives its requests to: one object for each connection, used on the connection's loop only.
public protocol ConnectionFront: AnyObject {
  /// One request, without its length prefix. The answer goes to `Connection.deliver` with the same slot.
  func handle(_ frame: ByteBuffer, slot: UInt64)
  /// The connection is gone.
  func disconnected()
  /// The client sends no more. As a rule it has closed its socket, which a server learns only when it writes.
  func inputClosed()
}

extension ConnectionFront {
  public func inputClosed() {}
}

/// Stands between a connection and a `RequestHandler`.
final class HandlerFront: ConnectionFront, ResponseSink, Sendable {
  private let handler: any RequestHandler
  private let connection: Connection
  private let hasEnded: Atomic<Bool> = Atomic(false)

  init(_ handler: any RequestHandler, _ connection: Connection) {
    self.handler = handler
    self.connection = connection
    handler.connected(connection.client)
  }

  func handle(_ frame: ByteBuffer, slot: UInt64) {
    self.handler.handle(frame, from: self.connection.client, reply: Reply(sink: self, slot: slot))
  }

  func disconnected() {
    self.inputClosed()
    self.handler.disconnected(self.connection.client)
  }

  func inputClosed() { self.hasEnded.store(true, ordering: .relaxed) }
  var isDisconnected: Bool { self.hasEnded.load(ordering: .relaxed) }
  func deliver(_ frame: OutgoingFrame?, slot: UInt64) { self.connection.deliver(frame.map { Answer($0) }, slot: slot) }
  func deliver(bytes: ByteBuffer, slot: UInt64) { self.connection.deliver(Answer(bytes), slot: slot) }
  func close(reason: String) { self.connection.close(reason: reason) }
  func closeGracefully(reason: String) { self.connection.closeGracefully(reason: reason) }
  func mute(for duration: Duration) { self.connection.mute(for: duration) }
  var recordMemoryAllowance: Int { self.connection.recordMemoryAllowance }
}
