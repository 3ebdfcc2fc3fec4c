import NIOCore

/// Shows a response to the audit log on its way to the client.
final class AuditedReply: ResponseSink {
  let sink: any ResponseSink
  private let observe: @Sendable (ByteBuffer?) -> Void

  /// `observe` gets nil if the request ends without a response.
  init(_ sink: any ResponseSink, observe: @escaping @Sendable (ByteBuffer?) -> Void) { (self.sink, self.observe) = (sink, observe) }

  func deliver(_ frame: OutgoingFrame?, slot: UInt64) {
    if case .bytes(let bytes)? = frame?.pieces.first { self.observe(bytes) } else { self.observe(nil) }
    self.sink.deliver(frame, slot: slot)
  }

  func close(reason: String) {
    self.observe(nil)
    self.sink.close(reason: reason)
  }

  func closeGracefully(reason: String) { self.sink.closeGracefully(reason: reason) }
  func mute(for duration: Duration) { self.sink.mute(for: duration) }
  var isDisconnected: Bool { self.sink.isDisconnected }
}
