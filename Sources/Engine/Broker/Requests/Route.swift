import Environment
import NIOCore
import Wire

/// One API: its versions, the listeners that serve it, whether brokers forward it, and its handlers.
///
/// A handler ends its request exactly once, with `respond`, `skip` or `close` on the context.
final class Route: Sendable {
  typealias Handler<Apis, Request> = @Sendable (Apis, RequestContext, Request) -> Void
  /// Decodes `body` and calls the handler. `frame` is the whole request, header included.
  typealias Dispatch<Apis> = @Sendable (Apis, RequestContext, _ body: WireReader, _ frame: ByteBuffer) throws(WireError) -> Void

  let key: ApiKey
  /// All versions of the API's schema.
  let versions: ClosedRange<Int16>
  /// The lowest version that ApiVersions tells.
  let advertisedMin: Int16
  /// The active controller serves it, for whatever broker was asked.
  let isForwarded: Bool
  /// Kafka uses this key for another API, so only Apus's own nodes and commands see it listed. They send nothing that is not listed.
  var isPrivate: Bool { ApiKey.apusOnly.contains(self.key) }
  /// The required permission in words.
  let permission: String
  private let broker: Dispatch<BrokerApis>?
  private let controller: Dispatch<ControllerApis>?

  /// An API that is served on the kinds of listener for which it has a handler.
  init<Request: ApiRequest>(
    _: Request.Type, requires permission: RoutePermission<Request>, advertisedMin: Int16? = nil,
    broker: Handler<BrokerApis, Request>? = nil, controller: Handler<ControllerApis, Request>? = nil
  ) {
    (self.key, self.versions, self.permission) = (Request.apiKey, Request.supportedVersions, permission.summary())
    (self.advertisedMin, self.isForwarded) = (advertisedMin ?? Request.supportedVersions.lowerBound, false)
    (self.broker, self.controller) = (Self.decoding(broker, permission), Self.decoding(controller, permission))
  }

  /// An API that controllers serve and brokers forward. The controller authorizes it.
  ///
  /// `timeoutMs` reads the request's own timeout. `intercept` runs on the broker first, and returns true if it takes over the request.
  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  init<Request: ApiRequest>(
    forwarding _: Request.Type, requires permission: RoutePermission<Request>, timeoutMs: (@Sendable (Request) -> Int32)? = nil,
    intercept: (@Sendable (BrokerApis, RequestContext, Request) -> Bool)? = nil,
    controller: @escaping Handler<ControllerApis, Request>
  ) {
    (self.key, self.versions, self.permission) = (Request.apiKey, Request.supportedVersions, permission.summary())
    (self.advertisedMin, self.isForwarded) = (Request.supportedVersions.lowerBound, true)
    self.controller = Self.decoding(controller, permission)
    self.broker = { apis, context, body, frame throws(WireError) in
      var reader = body
      // The controller would deny a large request entry by entry, on the thread that also runs Raft and heartbeats.
      let isLimited = context.access?.hasAdminPermission == false
      if isLimited { reader.decodedByteCountMax = 1 << 20 }
      // Whatever makes no sense is this broker's to refuse.
      let request: Request
      do throws(WireError) { request = try Request(from: &reader, version: context.version) } catch {
        guard isLimited, case .decodedTooLarge = error else { throw error }
        return apis.common.rejector.refuse(context, "\(Request.apiKey.name): over 1 MiB decoded, from a user without admin permissions")
      }
      if intercept?(apis, context, request) == true { return }
      apis.forwarding.forward(request, context, frame: frame, timeoutMs: timeoutMs?(request))
    }
  }

  func isServed(on role: ListenerRole) -> Bool {
    switch role {
    case .broker: self.broker != nil
    case .controller: self.controller != nil
    }
  }

  func dispatch(to apis: BrokerApis, _ context: RequestContext, body: WireReader, frame: ByteBuffer) throws(WireError) {
    guard let broker = self.broker else { return context.close(reason: "brokers do not serve \(self.key.name)") }
    try broker(apis, context, body, frame)
  }

  func dispatch(to apis: ControllerApis, _ context: RequestContext, body: WireReader, frame: ByteBuffer) throws(WireError) {
    guard let controller = self.controller else { return context.close(reason: "controllers do not serve \(self.key.name)") }
    try controller(apis, context, body, frame)
  }

  private static func decoding<Apis: AnyObject, Request: ApiRequest>(
    _ handler: Handler<Apis, Request>?, _ permission: RoutePermission<Request>
  ) -> Dispatch<Apis>? {
    guard let handler else { return nil }
    return { apis, context, body, _ throws(WireError) in
      // Bytes behind the message are left unread, as Kafka leaves them: librdkafka 2.16 sends three with a Metadata v13 for all topics.
      var reader = body
      let request = try Request(from: &reader, version: context.version)
      if let access = context.access, let denial = permission.denial(of: request, access) { return context.reject(request, denial) }
      handler(apis, context, request)
    }
  }
}
