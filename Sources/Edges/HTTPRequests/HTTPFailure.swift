import NIOCore
import NIOHTTP1
import NIOHTTPCompression
import NIOPosix
import TLS

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Why a request got no response. The text is one line and contains no secret.
package struct HTTPFailure: Error, Hashable, CustomStringConvertible {
  package enum Kind: Sendable {
    /// There is no connection to the server or the proxy, or no tunnel.
    case connection
    case timeout
    case tls
    /// The server closed the connection, or does not speak HTTP.
    case brokenResponse
    /// The settings or the response are not acceptable, so another attempt would fail too.
    case refused
  }

  package let kind: Kind
  package let description: String

  package init(_ kind: Kind, _ description: String) { (self.kind, self.description) = (kind, description) }

  static let proxyLogin: HTTPFailure = HTTPFailure(.connection, "the proxy requires a valid user name and password (HTTP status 407)")

  static func tooLarge(_ limits: HTTPRequester.Limits) -> HTTPFailure {
    HTTPFailure(.refused, "the response is larger than \(limits.responseMebibytes) MiB")
  }

  /// Explains an error of NIO.
  init(_ error: any Error, limits: HTTPRequester.Limits) {
    switch error {
    case let error as HTTPFailure: self = error
    case let error as NIOConnectionError:
      let cause = error.connectionErrors.first.map { HTTPFailure($0.error, limits: limits).description }
      self = HTTPFailure(.connection, cause ?? "the host name cannot be resolved")
    case let error as IOError:
      let isConnected = [ECONNRESET, EPIPE].contains(error.errnoCode)
      self = HTTPFailure(isConnected ? .brokenResponse : .connection, String(cString: strerror(error.errnoCode)))
    case ChannelError.connectTimeout: self = HTTPFailure(.connection, "the connection timed out")
    case ChannelError.ioOnClosedChannel: self = HTTPFailure(.brokenResponse, "the server closed the connection")
    case NIOHTTPDecompression.DecompressionError.limit: self = .tooLarge(limits)
    case is NIOHTTPDecompression.DecompressionError, is NIOHTTPDecompression.ExtraDecompressionError:
      self = HTTPFailure(.brokenResponse, "the compressed response is corrupt")
    case is HTTPParserError, is NIOHTTPDecoderError: self = HTTPFailure(.brokenResponse, "the response is incomplete, or is not HTTP")
    default:
      let text = "\(error)".unicodeScalars.prefix(256).map { $0.escaped(asASCII: true) }.joined()
      let cause: String? = TLSFailure.cause(of: error)?.replacing("security.protocol", with: "the URL's scheme")
      self = cause.map { HTTPFailure(.tls, $0) } ?? HTTPFailure(.connection, text)
    }
  }
}
