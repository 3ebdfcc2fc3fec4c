import AccessControl
import Dispatch
import FoundationEssentials
import HTTPRequests
import KafkaClient

/// How to reach a registry over HTTP.
package struct RemoteRegistry: Sendable {
  private typealias Server = (url: HTTPURL, authorization: Secret?)

  private let servers: [Server]
  /// For a URL without a user.
  package var authorization: Secret?
  /// The login to the cluster. It goes only to an Apus registry that asks, and only over HTTPS or to this machine.
  package var clusterAuthorization: @Sendable () throws -> Secret? = { nil }
  /// The system's CAs are trusted if this is nil.
  package var tls: ClientTLS?
  /// For a registry whose certificate the system does not trust, or that needs a client certificate.
  package var clusterTLS: ClientTLS?

  /// Several URLs are separated by commas, and tried in order. Errors never quote a password.
  package init(urls: String) throws(RegistryFailure) {
    self.servers = try urls.split(separator: ",", omittingEmptySubsequences: false).map { part throws(RegistryFailure) in
      let (text, login): (String, Substring?) = Self.split(part)
      guard let url = HTTPURL(text), !url.target.contains("?") else {
        throw RegistryFailure("the schema registry's URL must look like http://host:8081 or https://user:password@host")
      }
      let decoded: String? = login.map { URLComponents(string: "x:#\($0)")?.fragment ?? String($0) }
      return (url, decoded.map(Self.basic))
    }
  }

  private static func split(_ url: Substring) -> (url: String, login: Substring?) {
    let text: String = url.filter { !$0.isWhitespace }
    let scheme: Substring = text.firstRange(of: "://").map { text[..<$0.upperBound] } ?? ""
    let (rest, start): (Substring, String) = (text.dropFirst(scheme.count), scheme.isEmpty ? "http://" : String(scheme))
    guard let sign = rest.lastIndex(of: "@") else { return (start + rest, nil) }
    return (start + rest[sign...].dropFirst(), rest[..<sign])
  }

  package static func basic(_ login: String) -> Secret { Secret("Basic " + Data(login.utf8).base64EncodedString()) }

  /// Without logins.
  package var urls: String { self.servers.map { $0.url.description }.joined(separator: ",") }

  package var client: RegistryClient {
    RegistryClient { method, target, body throws(RegistryFailure) in
      let result: Result<HTTPRequester.Response, RegistryFailure> = await withCheckedContinuation { continuation in
        DispatchQueue.global().async { continuation.resume(returning: self.send(method, target, body)) }
      }
      return try result.map { ($0.status, $0.body) }.get()
    }
  }

  /// Blocks.
  private func send(_ method: String, _ target: String, _ body: [UInt8]) -> Result<HTTPRequester.Response, RegistryFailure> {
    var result: Result<HTTPRequester.Response, RegistryFailure> = .failure(RegistryFailure("the request's URL is invalid"))
    for server in self.servers {
      guard let url = HTTPURL(server.url.origin + server.url.target.dropLast(server.url.target.hasSuffix("/") ? 1 : 0) + target) else {
        break
      }
      var request: HTTPRequest = HTTPRequest(
        url, accept: RegistryClient.contentType, authorization: server.authorization ?? self.authorization)
      request.rest = (method, RegistryClient.contentType, body)
      result = Result { try self.send(request) }.mapError { RegistryFailure("cannot use the schema registry at \(url.origin): \($0)") }
      if case .success(let response) = result, response.status < 500 { break }
    }
    return result
  }

  private func send(_ first: HTTPRequest) throws -> HTTPRequester.Response {
    var (request, tls): (HTTPRequest, ClientTLS?) = (first, self.tls ?? self.clusterTLS)
    func exchange() throws(HTTPFailure) -> HTTPRequester.Response {
      let proxies: ProxySettings = ProxySettings(environment: ProcessInfo.processInfo.environment)
      return try HTTPRequester(limits: .init(connectMs: 3_000, readMs: 30_000, responseMebibytes: 64), proxies: proxies) { [tls] in
        try (tls ?? ClientTLS()).makeHandler
      }.send(request)
    }
    let response: HTTPRequester.Response
    do throws(HTTPFailure) { response = try exchange() } catch {
      guard error.kind == .tls, self.tls == nil, tls.take() != nil, let other = try? exchange() else { throw error }
      return other
    }
    guard response.status == 401, request.authorization == nil, response.challenge?.contains("\"apus\"") == true,
      let login = try self.clusterAuthorization()
    else { return response }
    guard request.url.usesTLS || ["127.0.0.1", "::1", "localhost"].contains(request.url.host) else {
      throw RegistryFailure("it needs a login but does not use HTTPS; to send the password anyway, put it into the URL")
    }
    request.authorization = login
    return try exchange()
  }
}
