import AccessControl
import CommandSupport
import ConfigCore
import HTTPRequests
import JSON
import TLS

/// Reads a Node from the API server, as a pod's service account.
package struct KubernetesNode {
  private let name: String
  private let object: JSONValue?

  /// Blocks.
  ///
  /// - Parameter account: a directory with the files `token` and `ca.crt`.
  package init(_ name: String, account: String, environment: [String: String]) throws {
    guard let host = environment["KUBERNETES_SERVICE_HOST"], let port = environment["KUBERNETES_SERVICE_PORT"],
      let url = HTTPURL("https://\(host.contains(":") ? "[\(host)]" : host):\(port)/api/v1/nodes/\(name)")
    else { throw CommandFailure("this needs a node's name, and a pod's KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT") }
    let context: TLSContext = try TLSContext(TLSSettings(caFile: account + "/ca.crt"), role: .client)
    let tls: HTTPRequester.TLSFactory = { host in try context.makeClientHandler(host: host) }
    let requester: HTTPRequester = HTTPRequester(limits: .init(connectMs: 10_000, readMs: 30_000, responseMebibytes: 4)) { tls }
    let token: Secret = Secret("Bearer " + trimmed(try TextFile.read(account + "/token")))
    let response: HTTPRequester.Response
    do { response = try requester.send(HTTPRequest(url, accept: "application/json", authorization: token)) } catch {
      throw CommandFailure("\(url): \(error)")
    }
    guard response.status == 200 else {
      throw CommandFailure("\(url): HTTP status \(response.status). The pod's service account needs the right to get nodes")
    }
    (self.name, self.object) = (name, try? JSONParser.parse(String(decoding: response.body, as: UTF8.self)))
  }

  package func label(_ key: String) throws(CommandFailure) -> String {
    if case .string(let value)? = self.object?["metadata"]?["labels"]?[key], !value.isEmpty { return value }
    throw CommandFailure("node \(self.name) has no label \(key), so the rack is not known")
  }
}
