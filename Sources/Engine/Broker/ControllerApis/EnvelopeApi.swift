import AccessControl
import Controller
import Environment
import Metadata
import Model
import NIOCore
import Wire

/// Envelope (KIP-590): unwraps a forwarded request, runs it through `dispatch` and wraps its response.
final class EnvelopeApi: Sendable {
  private let node: NodeContext
  private let controller: ControllerDriver
  private let routes: RouteTable

  init(node: NodeContext, controller: ControllerDriver, routes: RouteTable) {
    self.node = node
    self.controller = controller
    self.routes = routes
  }

  /// A request that a broker passes on for its client. It is authorized as that client, even if the broker is this node.
  func handleEnvelope(
    _ context: RequestContext, _ request: EnvelopeRequest, dispatch: @escaping @Sendable (ByteBuffer, ClientContext, Reply) -> Void
  ) {
    guard let principal = request.requestPrincipal.flatMap({ Principal(envelopeData: $0) }) else {
      return context.respond(EnvelopeResponse(errorCode: .principalDeserializationFailure))
    }
    var reader = WireReader(request.requestData)
    reader.stringByteCountMax = WireReader.requestStringByteCountMax
    guard let header = try? RequestHeader(from: &reader), let key = ApiKey(rawValue: header.apiKey), let host = request.clientHost else {
      return context.respond(EnvelopeResponse(errorCode: .invalidRequest))
    }
    // An envelope in an envelope, or what brokers serve themselves.
    guard let entry = self.routes[key.rawValue], entry.isForwarded else {
      return context.respond(EnvelopeResponse(errorCode: .invalidRequest))
    }
    guard entry.versions.contains(header.apiVersion) else {
      return context.respond(EnvelopeResponse(errorCode: .unsupportedVersion))
    }
    if !self.controller.isActive { return context.respond(EnvelopeResponse(errorCode: .notController)) }
    let copies: SupersedeCopies = SupersedeCopies(of: request.requestId, before: request.lostCopies)
    if copies.isSuperseded(in: self.controller.image) { return context.respond(EnvelopeResponse(errorCode: .requestTimedOut)) }
    let sink = CapturedReply(requestID: request.requestId, forwarder: context.client) { outcome in
      switch outcome {
      case .frame(let bytes): context.respond(EnvelopeResponse(responseData: bytes, errorCode: .none))
      case .notController: context.respond(EnvelopeResponse(errorCode: .notController))
      case .refused: context.respond(EnvelopeResponse(errorCode: .invalidRequest))
      }
    }
    let keepsBroker = self.node.environment.makes(.authorizesEnvelopeAsBroker)
    let client = keepsBroker ? context.client : context.client.forwarding(for: principal, host: host)
    guard request.lostCopies > 0 else { return dispatch(request.requestData, client, Reply(sink: sink, slot: 0)) }
    // The frame is a part of a read buffer that others need.
    let frame: ByteBuffer = ByteBuffer(bytes: request.requestData.readableBytesView)
    self.controller.submit(copies) { result in
      if case .failure(let error) = result { return context.respond(EnvelopeResponse(errorCode: error.code)) }
      // Not on the thread that serves Raft.
      _ = self.node.environment.schedule(after: .zero) { dispatch(frame, client, Reply(sink: sink, slot: 0)) }
    }
  }
}
