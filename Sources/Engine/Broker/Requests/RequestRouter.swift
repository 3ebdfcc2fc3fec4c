import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Wire

/// Finds the route of a request, and responds to requests that have none.
final class RequestRouter: Sendable {
  private let node: NodeContext
  private let routes: RouteTable
  private let rejector: RequestRejector
  private let apiVersions: ApiVersionsApi
  private let auditor: RequestAuditor?

  init(node: NodeContext, routes: RouteTable, rejector: RequestRejector, apiVersions: ApiVersionsApi, auditor: RequestAuditor?) {
    self.auditor = auditor
    self.node = node
    self.routes = routes
    self.rejector = rejector
    self.apiVersions = apiVersions
  }

  /// Decodes the header and calls `dispatch` with the request's route and body. A malformed request closes the connection.
  func route(
    _ frame: ByteBuffer, from client: ClientContext, reply: Reply,
    dispatch: (Route, RequestContext, WireReader) throws(WireError) -> Void
  ) {
    var reader = WireReader(frame)
    reader.stringByteCountMax = WireReader.requestStringByteCountMax
    reader.decodedByteCountMax = self.node.config.decodedRequestBytesMax
    let header: RequestHeader
    do { header = try RequestHeader(from: &reader) } catch { return self.rejector.refuseHeader(from: client, error, reply: reply) }
    guard let route = self.routes[header.apiKey], route.isServed(on: client.role), route.versions.contains(header.apiVersion) else {
      return self.handleUnserved(RequestContext(header: header, client: client, reply: reply, byteCount: frame.readableBytes), reader)
    }
    var context = RequestContext(
      header: header, client: client, reply: reply, byteCount: frame.readableBytes,
      access: self.node.authorization.access(for: client, api: route.key, clientID: header.clientId))
    if let auditor = self.auditor { context = auditor.observing(context, route.key, frame: frame, body: reader) }
    do throws(WireError) { try dispatch(route, context, reader) } catch {
      self.rejector.refuse(context, "\(route.key.name) v\(header.apiVersion): \(error)")
    }
  }

  /// The largest body in bytes that is refused in its own form. Each element of a request becomes one of the refusal, and a byte of the
  /// one can be a few hundred of the other.
  private static var refusedByteCountMax: Int { 64 << 10 }

  /// An API or a version of it that is not served. What has a schema here is refused in its own form, and the connection goes on. Of
  /// anything else it cannot be told how an answer would be read, so that the connection is closed, as Kafka's brokers do.
  private func handleUnserved(_ context: RequestContext, _ body: WireReader) {
    let version = context.version
    guard let key = ApiKey(rawValue: context.header.apiKey) else {
      return self.rejector.refuse(context, "unknown API key \(context.header.apiKey)")
    }
    do throws(WireError) {
      switch key {
      case .apiVersions: self.apiVersions.refuseApiVersions(context)
      case .produce where (0...2).contains(version): self.refuseLegacyProduce(context, body)
      default:
        guard let request = KnownApis.request(key), request.supportedVersions.contains(version) else {
          return self.rejector.refuse(context, "\(key.name) v\(version) is not supported")
        }
        guard self.canRefuseInForm(context, key, body) else { return }
        try self.refuse(request, context, body)
      }
    } catch {
      self.rejector.refuse(context, "\(key.name) v\(version): \(error)")
    }
  }

  /// Closes the connection if the body is too large to be refused in its own form.
  private func canRefuseInForm(_ context: RequestContext, _ key: ApiKey, _ body: WireReader) -> Bool {
    if body.remaining <= Self.refusedByteCountMax { return true }
    self.rejector.refuse(
      context, "\(key.name) v\(context.version) is not supported and too large (\(body.remaining) bytes) for an error response")
    return false
  }

  /// Answers a request of an API that is not served with UNSUPPORTED_VERSION.
  private func refuse<Request: ApiRequest>(
    _: Request.Type, _ context: RequestContext, _ body: WireReader
  ) throws(WireError) {
    var reader = body
    let request = try Request(from: &reader, version: context.version)
    let message = "\(Request.apiKey.name) is not supported by this broker."
    context.respond(request.refusal(.unsupportedVersion, message: message, version: context.version))
  }

  /// Answers each partition with UNSUPPORTED_VERSION, in the form of its version.
  private func refuseLegacyProduce(_ context: RequestContext, _ reader: WireReader) {
    do {
      let request = try LegacyProduceRequest(decoding: reader)
      if request.acks == 0 { return self.rejector.refuse(context, "Produce v\(context.version) with acks=0 is not supported") }
      context.respond { writer in request.encodeRefusal(into: &writer, version: context.version) }
    } catch {
      self.rejector.refuse(context, "Produce v\(context.version): \(error)")
    }
  }
}

/// The APIs of which this broker knows the form, served or not, and so can answer that they are not.
enum KnownApis {
  /// By the key's number.
  private static let byKey: [(any ApiRequest.Type)?] = {
    var requests = [(any ApiRequest.Type)?](repeating: nil, count: Int(ApiKey.allCases.map { $0.rawValue }.max() ?? 0) + 1)
    for request in WireCatalog.requests { requests[Int(request.apiKey.rawValue)] = request }
    return requests
  }()

  static func request(_ key: ApiKey) -> (any ApiRequest.Type)? { Self.byKey[Int(key.rawValue)] }
}
