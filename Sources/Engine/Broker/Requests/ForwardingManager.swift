import AccessControl
import Environment
import Model
import NIOCore
import Wire

/// Requests of clients that only the active controller decides: they go there in an envelope (KIP-590), whole, and
/// come back as its answer.
final class ForwardingManager: Sendable {
  private let node: NodeContext
  private let channel: QuorumChannel
  private let controllerClient: ControllerClient

  init(node: NodeContext, channel: QuorumChannel, controllerClient: ControllerClient) {
    self.node = node
    self.channel = channel
    self.controllerClient = controllerClient
  }

  /// How long a request that names no time of its own may take: what Kafka's clients wait for an answer.
  static var forwardTimeout: Duration { .seconds(30) }

  /// What the controller is given on top of the client's time, so that its own word on it arrives.
  private static var forwardGrace: Duration { .milliseconds(500) }

  /// - Parameters:
  ///   - frame: the request with its header.
  ///   - timeoutMs: nil where the request names none.
  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  func forward<Request: ApiRequest>(_ request: Request, _ context: RequestContext, frame: ByteBuffer, timeoutMs: Int32?) {
    let timeout = timeoutMs.map { .milliseconds(Int64(max(0, $0))) + Self.forwardGrace } ?? Self.forwardTimeout
    // The frame is a part of a read buffer that others need.
    let envelope = self.envelope(ByteBuffer(bytes: frame.readableBytesView), context)
    self.controllerClient.askController(
      envelope, timeout: timeout, for: context.reply.sink, isUndecided: { $0.errorCode == .notController },
      answer: { result in
        switch result {
        case .success(let response) where response.errorCode == .none:
          guard let answer = response.responseData else { return context.close(reason: "the controller's response is empty") }
          context.respond(withAnswer: answer)
        case .success(let response):
          context.reject(request, Self.failure(response.errorCode))
        case .failure(let error):
          context.reject(request, error)
        }
      })
  }

  /// Forwards the part of a client's request that this broker does not handle itself.
  func forward<Request: ApiRequest>(
    part request: Request, of context: RequestContext, timeout: Duration = ForwardingManager.forwardTimeout,
    answer: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    let envelope = self.envelope(context.frame(for: request), context)
    self.controllerClient.askController(
      envelope, timeout: timeout, for: context.reply.sink, isUndecided: { $0.errorCode == .notController },
      answer: { result in
        answer(
          result.flatMap { response in
            guard response.errorCode == .none else { return .failure(Self.failure(response.errorCode)) }
            let bytes = response.responseData ?? ByteBuffer()
            return Result { try RequestFrame.decodeAnswer(to: Request.self, version: context.version, from: bytes) }
              .mapError { ApiError(.unknownServerError, "The controller's response is malformed: \($0)") }
          })
      })
  }

  private func envelope(_ frame: ByteBuffer, _ context: RequestContext) -> EnvelopeRequest {
    EnvelopeRequest(
      requestData: frame, requestPrincipal: context.client.principal.envelopeData,
      clientHostAddress: ByteBuffer(bytes: addressBytes(context.client.host)),
      requestId: self.channel.nextRequestID(incarnationID: self.node.incarnationID))
  }

  /// An error of the envelope itself. The client must not mistake this broker's missing permission for its own.
  private static func failure(_ code: ErrorCode) -> ApiError {
    guard code == .clusterAuthorizationFailed else { return ApiError(code) }
    return ApiError(.unknownServerError, "The broker cannot forward requests: its principal lacks CLUSTER_ACTION on the cluster.")
  }
}

/// An address's bytes as Java's `InetAddress` has them: 4 or 16; none if it is no address.
func addressBytes(_ host: String) -> [UInt8] {
  // An IPv4 client of a dual-stack listener.
  if host.hasPrefix("::ffff:"), host.contains(".") { return addressBytes(String(host.dropFirst(7))) }
  if !host.contains(":") {
    let parts = host.split(separator: ".", omittingEmptySubsequences: false).map { UInt8($0) }
    return parts.count == 4 && !parts.contains(nil) ? parts.compactMap { $0 } : []
  }
  let text = host.prefix { $0 != "%" }
  let halves = text.split(separator: "::", omittingEmptySubsequences: false).map { half in
    half.split(separator: ":").map { UInt16($0, radix: 16) }
  }
  let groups = halves.flatMap { $0 }
  guard halves.count <= 2, !groups.contains(nil), halves.count == 2 ? groups.count < 8 : groups.count == 8 else { return [] }
  let zeros = [UInt16](repeating: 0, count: 8 - groups.count)
  let all = halves[0].compactMap { $0 } + zeros + (halves.count == 2 ? halves[1].compactMap { $0 } : [])
  return all.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
}
