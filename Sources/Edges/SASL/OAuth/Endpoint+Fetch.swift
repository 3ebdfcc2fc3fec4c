import AccessControl
import JSON
import NIOCore
import NIOHTTP1
import NIOPosix
import TLS

extension Endpoint {
  /// Started by the first HTTP request.
  private static let loops: MultiThreadedEventLoopGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)

  /// Reads the file, or sends one GET or POST and returns the body. Blocks, and follows no redirect.
  func fetch(post: (form: String, authorization: Secret)? = nil) throws(SASLError) -> String {
    switch self.location {
    case .file(let path): return try TextFile.read(path)
    case .http(let host, let port, let target, let usesTLS):
      var head = HTTPRequestHead(version: .http1_1, method: post == nil ? .GET : .POST, uri: target)
      head.headers = [
        "Host": port.map { "\(host):\($0)" } ?? host, "Accept": "application/json", "User-Agent": "apus", "Connection": "close",
      ]
      if let post {
        head.headers.add(name: "Authorization", value: post.authorization.revealedText)
        head.headers.add(name: "Content-Type", value: "application/x-www-form-urlencoded")
        head.headers.add(name: "Content-Length", value: "\(post.form.utf8.count)")
      }
      let address = host.filter { $0 != "[" && $0 != "]" }
      let (status, body) = try self.send(head, body: post?.form, host: address, port: port ?? (usesTLS ? 443 : 80))
      if status == 200 || status == 201 { return body }
      // Only the error code of RFC 6749 is shown. The rest of the body may repeat the request.
      let code = (try? JSONParser.parse(body))?.text("error").map { " (\(Text.escaped($0)))" } ?? ""
      throw SASLError("HTTP status \(status)\(code)", isRetriable: status >= 500 || status == 408 || status == 429)
    }
  }

  private func send(_ head: HTTPRequestHead, body: String?, host: String, port: Int) throws(SASLError) -> (UInt, String) {
    let tls = try self.makeTLSContext()
    let bootstrap = ClientBootstrap(group: Self.loops).connectTimeout(.milliseconds(Int64(self.connectTimeoutMs)))
    do {
      return try bootstrap.connect(host: host, port: port).flatMap { channel in
        let response = channel.eventLoop.makePromise(of: (UInt, String).self)
        let timeout = channel.eventLoop.scheduleTask(in: .milliseconds(Int64(self.readTimeoutMs))) {
          response.fail(SASLError("no response within \(self.readTimeoutMs) ms"))
        }
        do {
          let pipeline = channel.pipeline.syncOperations
          try pipeline.addHTTPClientHandlers()
          try pipeline.addHandler(HTTPResponseReader(response))
          if let tls { try pipeline.addHandler(tls.makeClientHandler(host: host), position: .first) }
          channel.write(HTTPClientRequestPart.head(head), promise: nil)
          if let body { channel.write(HTTPClientRequestPart.body(.byteBuffer(ByteBuffer(string: body))), promise: nil) }
          channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
        } catch {
          response.fail(error)
        }
        return response.futureResult.always { _ in
          timeout.cancel()
          channel.close(promise: nil)
        }
      }.wait()
    } catch {
      throw SASLError(Self.cause(of: error), isRetriable: true)
    }
  }

  private static func cause(of error: any Error) -> String {
    switch error {
    case let error as NIOConnectionError:
      error.connectionErrors.first.map { self.cause(of: $0.error) } ?? "the host name cannot be resolved"
    case let error as IOError: String(cString: strerror(error.errnoCode))
    case ChannelError.connectTimeout: "the connection timed out"
    case is HTTPParserError: "the response is incomplete, or is not HTTP"
    default: TLSFailure.cause(of: error) ?? Text.escaped("\(error)")
    }
  }
}
