import AccessControl
import Crypto
import FoundationEssentials
import NIOCore
import NIOHTTP1

/// A request to a bucket, and its signature (AWS Signature Version 4).
struct S3Request: Sendable {
  let method: HTTPMethod
  /// Empty for the bucket itself.
  let key: String
  /// Encoded and sorted, with `=` after each name.
  let query: String
  let body: ByteBuffer?
  /// The names are in lower case.
  var headers: [String: String]
  /// The expected size of the larger body, which extends the time limit.
  var byteCount: Int
  private let payloadHash: String

  /// Hashes the body.
  init(_ method: HTTPMethod, key: String = "", query: String = "", headers: [String: String] = [:], body: ByteBuffer? = nil) {
    (self.method, self.key, self.query, self.headers, self.body) = (method, key, query, headers, body)
    self.byteCount = body?.readableBytes ?? 0
    self.payloadHash = Self.sha256(body ?? ByteBuffer())
  }

  /// - Parameter basePath: the path of the bucket, without a trailing slash.
  /// - Returns: the headers lack `Host`.
  func signed(
    host: String, basePath: String, region: String, by credentials: AWSCredentials, at date: Date
  ) -> (target: String, headers: HTTPHeaders, signature: Secret) {
    let path: String = self.key.isEmpty && !basePath.isEmpty ? basePath : basePath + "/" + Self.encoded(self.key, keepsSlashes: true)
    let time: String = date.ISO8601Format().filter { $0 != "-" && $0 != ":" }
    var headers: [String: String] = self.headers
    headers["host"] = host
    headers["x-amz-date"] = time
    headers["x-amz-content-sha256"] = self.payloadHash
    headers["x-amz-security-token"] = credentials.token?.revealedText
    let names: [String] = headers.keys.sorted()
    var (canonical, sent): (String, HTTPHeaders) = ("\(self.method.rawValue)\n\(path)\n\(self.query)\n", [:])
    for name in names {
      canonical += "\(name):\(headers[name] ?? "")\n"
      if name != "host" { sent.add(name: name, value: headers[name] ?? "") }
    }
    let list: String = names.joined(separator: ";")
    let parts: [String] = [String(time.prefix(8)), region, "s3", "aws4_request"]
    let scope: String = parts.joined(separator: "/")
    let hash: String = Self.sha256(ByteBuffer(string: "\(canonical)\n\(list)\n\(self.payloadHash)"))
    var key: [UInt8] = Array("AWS4".utf8) + credentials.secret.revealedBytes
    for text in parts + ["AWS4-HMAC-SHA256\n\(time)\n\(scope)\n\(hash)"] {
      key = Array(HMAC<SHA256>.authenticationCode(for: Array(text.utf8), using: SymmetricKey(data: key)))
    }
    let signature: String = Self.hex(key)
    sent.add(
      name: "authorization",
      value: "AWS4-HMAC-SHA256 Credential=\(credentials.keyID)/\(scope), SignedHeaders=\(list), Signature=\(signature)")
    return (self.query.isEmpty ? path : path + "?" + self.query, sent, Secret(signature))
  }

  static func encoded(_ text: String, keepsSlashes: Bool = false) -> String {
    var result: String = ""
    for byte in text.utf8 {
      let character: Character = Character(Unicode.Scalar(byte))
      let isKept: Bool = byte < 0x80 && (character.isLetter || character.isNumber || (keepsSlashes ? "-._~/" : "-._~").utf8.contains(byte))
      if isKept { result.append(character) } else { result += "%" + Self.hex([byte]).uppercased() }
    }
    return result
  }

  static func sha256(_ bytes: ByteBuffer) -> String { Self.hex(Array(bytes.withUnsafeReadableBytes { SHA256.hash(data: $0) })) }

  private static func hex(_ bytes: [UInt8]) -> String { bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() }
}
