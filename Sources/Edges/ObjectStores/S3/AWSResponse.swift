import AccessControl
import ConfigCore
import Environment
import HTTPRequests
import NIOCore
import NIOHTTP1

/// A response of S3 or of a credential service, and the error that it stands for.
struct AWSResponse: Sendable {
  let http: HTTPPool.Response
  let origin: String
  /// What the server may echo and no error may show.
  let secrets: [Secret]
  var isGoogle: Bool = false

  var xml: XMLText { XMLText(bytes: Array(buffer: self.http.body)[...]) }
  /// Cloudflare can mark an ETag as weak, and `If-Match` accepts no weak one.
  var version: ObjectVersion? {
    let tag: String? = self.http.headers.first(name: self.isGoogle ? "x-goog-generation" : "ETag")
    return tag.map { ObjectVersion($0.hasPrefix("W/") ? String($0.dropFirst(2)) : $0) }
  }

  /// The bucket's region, if the request was rejected and the server names it.
  var region: String? {
    guard [301, 307, 400].contains(self.http.status) else { return nil }
    let name: String? = self.http.headers.first(name: "x-amz-bucket-region") ?? self.xml["Region"]
    return name.flatMap { S3Config.isRegion($0) && self.quoted($0) == $0 ? $0 : nil }
  }

  /// The root element of a successful response. Status 200 can come with an error instead.
  func result(_ name: String) throws(ObjectStoreError) -> XMLText {
    guard self.http.status == 200, let result = self.xml.all(name).first else { throw self.error() }
    return result
  }

  /// - Parameter element: one of several errors in the body.
  func error(_ element: XMLText? = nil) -> ObjectStoreError {
    let xml: XMLText = element ?? self.xml
    let (kind, advice): (ObjectStoreError.Kind, String?) = self.explain(xml["Code"] ?? "")
    var text: String = "\(self.origin) responds with HTTP status \(self.http.status)"
    if let code = xml["Code"] { text += ", \(self.quoted(code))" }
    if let message = xml["Message"], !message.isEmpty { text += " (\(self.quoted(message)))" }
    return ObjectStoreError(kind, text + (advice.map { ": " + $0 } ?? ""))
  }

  private func explain(_ code: String) -> (ObjectStoreError.Kind, String?) {
    switch code {
    case "NoSuchKey": return (.notFound, nil)
    case "NoSuchBucket": return (.misconfigured, "create the bucket, or correct the URL")
    case "SlowDown", "Throttling", "RequestLimitExceeded": return (.throttled, nil)
    case "PreconditionFailed", "ConditionalRequestConflict": return (.conflict, nil)
    case "RequestTimeTooSkewed":
      return (.denied, "correct this machine's clock; the server's time is \(self.quoted(self.http.headers.first(name: "Date") ?? "?"))")
    case "SignatureDoesNotMatch": return (.denied, "the secret access key is wrong, or a proxy changes the request")
    case "AccessDenied", "ExpiredToken", "InvalidToken", "TokenRefreshRequired": return (.denied, nil)
    case "InvalidObjectState": return (.misconfigured, "the object is in an archive storage class")
    case "BadDigest", "XAmzContentSHA256Mismatch": return (.unavailable, "the request was damaged in transit")
    case "RequestTimeout", "IncompleteBody", "OperationAborted", "ClientDisconnect": return (.unavailable, nil)
    case "KMS.ThrottlingException": return (.throttled, nil)
    case _ where code.hasPrefix("KMS."): return (.denied, "check the bucket's KMS key; Apus needs kms:GenerateDataKey and kms:Decrypt")
    case "InvalidRegionName": return (.misconfigured, "for Cloudflare R2, set \(Keys.tiering.s3Region.name)=auto")
    default: break
    }
    switch self.http.status {
    case 200..<300: return (.unavailable, code.isEmpty ? "the response is incomplete, or the endpoint is the wrong one" : nil)
    case 300..<400: return (.misconfigured, "check the region and the endpoint")
    case 401, 403: return (.denied, nil)
    case 409, 412: return (.conflict, nil)
    case 416: return (.corrupt, "the object is shorter than expected")
    case 429: return (.throttled, nil)
    case 501: return (.misconfigured, "the server must support conditional writes and ListObjectsV2")
    case 408, 499...: return (.unavailable, nil)
    // A 404 of a gateway must not pass for a missing object.
    default: return (.misconfigured, code.isEmpty ? "check the endpoint" : nil)
    }
  }

  /// The server's text as one line. It is hidden if it has eight bytes in a row of a secret, which may be cut short or encoded.
  private func quoted(_ text: String) -> String {
    let bytes: [UInt8] = text.utf8.prefix(400).map { (0x20..<0x7F).contains($0) ? $0 : UInt8(ascii: "?") }
    for secret in self.secrets where !secret.isEmpty {
      let width: Int = min(8, secret.revealedBytes.count)
      func windows(_ bytes: [UInt8]) -> [UInt64] {
        (0..<max(0, bytes.count - width + 1)).map { bytes[$0..<$0 + width].reduce(0) { $0 << 8 | UInt64($1) } }
      }
      if !Set(windows(bytes)).isDisjoint(with: windows(secret.revealedBytes)) { return "[hidden]" }
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}
