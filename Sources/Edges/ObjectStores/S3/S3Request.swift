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
  private let payloadHash: String

  /// Hashes the body.
  init(_ method: HTTPMethod, key: String = "", query: String = "", headers: [String: String] = [:], body: ByteBuffer? = nil) {
    (self.method, self.key, self.query, self.headers, self.body) = (method, key, query, headers, body)
    self.payloadHash = Self.sha256(body ?? ByteBuffer())
  }

  /// - Parameter basePath: the path of the bucket, without a trailing slash.
  /// - Returns: the headers lack `Host`.
  func signed(
    host: String, basePath: String, region: String, by credentials: AWSCredentials, at date: Date, isGoogle: Bool = false
  ) -> (target: String, headers: HTTPHeaders, signature: Secret) {
    let path: String = self.key.isEmpty && !basePath.isEmpty ? basePath : basePath + "/" + Self.encoded(self.key, keepsSlashes: true)
    // Google takes its conditions only with its own signature, and rejects a mix of the two kinds of header.
    let signer: RequestSignature =
      isGoogle
      ? .init(family: "GOOG4", service: "storage", region: "auto", by: credentials, at: date)
      : .init(service: "s3", region: region, by: credentials, at: date)
    let vendor: String = isGoogle ? "x-goog-" : "x-amz-"
    var headers: [String: String] = self.headers
    headers["host"] = host
    headers[vendor + "date"] = signer.time
    headers[vendor + "content-sha256"] = self.payloadHash
    if !isGoogle { headers["x-amz-security-token"] = credentials.token?.revealedText }
    let names: [String] = headers.keys.sorted()
    var (canonical, sent): (String, HTTPHeaders) = ("\(self.method.rawValue)\n\(path)\n\(self.query)\n", [:])
    for name in names {
      canonical += "\(name):\(headers[name] ?? "")\n"
      if name != "host" { sent.add(name: name, value: headers[name] ?? "") }
    }
    let list: String = names.joined(separator: ";")
    let signature: String = signer.sign("\(canonical)\n\(list)\n\(self.payloadHash)")
    sent.add(
      name: "authorization", value: "\(signer.algorithm) Credential=\(signer.credential), SignedHeaders=\(list), Signature=\(signature)")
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

  static func hex(_ bytes: [UInt8]) -> String { bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() }
}
