import AccessControl
import Base
import Environment
import NIOCore
import Wire

/// Sets `throttle_time_ms` in one encoded response, so that handlers and forwarding need not know about quotas. It also mutes the
/// connection for the throttle that only the response reveals: a fetch's size, or the controller's throttle time.
final class ThrottledReply: ResponseSink {
  private let sink: any ResponseSink
  private let connectionID: UInt64
  private let field: ThrottleTimeField
  /// The connection is already muted for this time.
  private let throttle: Duration
  private let usage: ResolvedQuota?
  private let node: NodeContext

  init(_ context: RequestContext, key: ApiKey, throttle: Duration, usage: ResolvedQuota?, node: NodeContext) {
    (self.sink, self.connectionID) = (context.reply.sink, context.client.connectionID)
    self.field = ThrottleTimeField(key: key, version: context.version)
    (self.throttle, self.usage, self.node) = (throttle, usage, node)
  }

  func deliver(_ frame: OutgoingFrame?, slot: UInt64) {
    guard var frame, case .bytes(var head)? = frame.pieces.first else { return self.sink.deliver(frame, slot: slot) }
    var pause = Duration.zero
    if let usage = self.usage, usage.key == .consumerByteRate {
      let byteCount = head.getInteger(at: head.readerIndex, as: Int32.self) ?? 0
      pause = self.node.quotas.throttle(Double(byteCount), to: usage, connectionID: self.connectionID, now: self.node.environment.now())
    }
    pause = max(pause, self.field.raise(to: max(pause, self.throttle), in: &head))
    if pause > .zero { self.sink.mute(for: min(pause, QuotaLedger.throttleMax)) }
    frame.pieces[0] = .bytes(head)
    self.sink.deliver(frame, slot: slot)
  }

  func close(reason: String) { self.sink.close(reason: reason) }
  func closeGracefully(reason: String) { self.sink.closeGracefully(reason: reason) }
  func mute(for duration: Duration) { self.sink.mute(for: duration) }
  var isDisconnected: Bool { self.sink.isDisconnected }
  var recordMemoryAllowance: Int { self.sink.recordMemoryAllowance }
}

extension FetchResponse {
  /// The empty response to a throttled fetch. It keeps an existing session and creates none.
  init(throttling plan: FetchPlan) {
    self.init()
    if case .incremental(let sessionID, _, _) = plan { self.sessionId = sessionID }
  }
}
