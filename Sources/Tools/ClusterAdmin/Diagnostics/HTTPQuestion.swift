import AccessControl
import CommandSupport
import FoundationEssentials
import KafkaClient
import NIOCore
import NIOHTTP1
import NIONetwork
import NIOPosix
import SASL
import TLS

/// One GET of what a node serves beside Kafka's protocol.
package enum HTTPQuestion {
  private static let byteCountMax = 256 << 20

  private typealias Response = (status: UInt, body: [UInt8])

  /// The Authorization header for the same login as `sasl`.
  package static func authorization(_ sasl: ClientSASL?) throws -> Secret? {
    switch sasl?.settings?.credentials {
    case .password(let user, let password): Secret("Basic " + Data("\(user):\(password.revealedText)".utf8).base64EncodedString())
    case .token(let token): Secret("Bearer " + token.revealedText)
    case .tokenFile(let path): Secret("Bearer " + (try SecretInput.read(file: path)).revealedText)
    default: nil
    }
  }

  /// The response's body, unless access is denied. Uses HTTPS if the node does not serve plain HTTP.
  ///
  /// `authorization` is sent only if the node asks for it, and only over HTTPS or to a loopback address that the user named.
  package static func get(
    _ path: String, from address: BrokerAddress, isDefault: Bool, tls: ClientTLS? = nil, authorization: Secret? = nil
  ) async throws -> [UInt8] {
    var transport: ClientTLS?
    var response: Response
    do {
      response = try await Self.request(path, address, nil, nil)
    } catch {
      guard let tls, (error as? KafkaError)?.kind != .timeout else { throw error }
      transport = tls
      response = try await Self.request(path, address, tls, nil)
    }
    if response.status == 401, let authorization {
      guard transport != nil || ["127.0.0.1", "::1", "localhost"].contains(address.host) else {
        throw CommandFailure("\(address) requires a login, but does not use HTTPS; run the command on the node")
      }
      guard transport != nil || !isDefault else {
        throw CommandFailure("\(address) requires a login, but does not use HTTPS; if it is your node, pass --http \(address)")
      }
      response = try await Self.request(path, address, transport, authorization)
    }
    if [401, 403, 429].contains(response.status) {
      let reason = String(decoding: response.body.prefix(300).prefix { $0 != 0x0A }, as: UTF8.self)
      throw CommandFailure("not authorized (HTTP \(response.status)): \(TerminalText.escaped(reason))")
    }
    return response.body
  }

  private static func request(_ path: String, _ address: BrokerAddress, _ tls: ClientTLS?, _ login: Secret?) async throws -> Response {
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let answer = loop.makePromise(of: Response.self)
    let connecting = ClientBootstrap(group: loop).connectTimeout(.seconds(2)).channelInitializer { channel in
      channel.eventLoop.makeCompletedFuture {
        if let tls { try channel.pipeline.syncOperations.addHandler(tls.makeHandler(host: address.host)) }
        try channel.pipeline.syncOperations.addHTTPClientHandlers()
        try channel.pipeline.syncOperations.addHandlers([
          NIOHTTPClientResponseAggregator(maxContentLength: Self.byteCountMax), AnswerHandler(answer),
        ])
      }
    }.connect(host: address.host, port: address.port)
    connecting.whenFailure { answer.fail($0) }
    let channel: any Channel
    do { channel = try await connecting.get() } catch let error as NIOConnectionError {
      let reason = error.connectionErrors.first.map { SocketErrorText.reason($0.error) } ?? "no such host"
      throw KafkaError(.connection, "cannot connect to \(address): \(reason)")
    }
    let limit = loop.scheduleTask(in: .seconds(10)) { answer.fail(KafkaError(.timeout, "no response within 10 s")) }
    defer {
      limit.cancel()
      channel.close(promise: nil)
    }
    var head = HTTPRequestHead(version: .http1_1, method: .GET, uri: path, headers: ["Host": "\(address)", "Connection": "close"])
    if let login { head.headers.add(name: "Authorization", value: login.revealedText) }
    channel.write(HTTPClientRequestPart.head(head), promise: nil)
    channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
    return try await answer.futureResult.get()
  }

  private final class AnswerHandler: ChannelInboundHandler {
    typealias InboundIn = NIOHTTPClientResponseFull
    private let answer: EventLoopPromise<Response>

    init(_ answer: EventLoopPromise<Response>) { self.answer = answer }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      let response = self.unwrapInboundIn(data)
      self.answer.succeed((response.head.status.code, response.body.map { Array($0.readableBytesView) } ?? []))
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
      self.answer.fail(CommandFailure(TLSFailure.cause(of: error) ?? "\(error); check whether the node uses HTTPS"))
    }

    func channelInactive(context: ChannelHandlerContext) {
      self.answer.fail(KafkaError(.connection, "closed without a response; check whether the node uses HTTPS"))
    }
  }
}
