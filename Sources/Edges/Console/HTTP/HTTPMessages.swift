import AccessControl
import NIOCore
import NIOHTTP1

/// The client of an HTTP connection.
struct HTTPPeer: Sendable {
  /// The IP address.
  var host: String = ""
  /// From the verified client certificate.
  var principal: Principal = .anonymous
}

/// A complete HTTP request.
struct HTTPRequest: Sendable {
  let method: HTTPMethod
  let headers: HTTPHeaders
  /// Not percent-decoded.
  let path: String
  /// Nil if the body exceeded the size limit.
  let body: ByteBuffer?
  var peer: HTTPPeer = HTTPPeer()
  let query: Substring

  init(_ head: HTTPRequestHead, body: ByteBuffer?) {
    var target: Substring = head.uri[...]
    // A proxy may send the absolute form, http://host/path.
    if !target.hasPrefix("/"), let scheme = target.firstRange(of: "://") {
      target = target[scheme.upperBound...].drop { $0 != "/" && $0 != "?" }
    }
    let path: Substring = target.prefix { $0 != "?" }
    self.method = head.method
    self.headers = head.headers
    self.path = path.isEmpty ? "/" : String(path)
    self.body = body
    self.query = target[path.endIndex...].dropFirst()
  }

  /// The first query parameter with this name, percent-decoded. A plus sign stays a plus sign.
  func parameter(_ name: String) -> String? {
    for pair in self.query.split(separator: "&") where pair.prefix(while: { $0 != "=" }) == name {
      let value: Substring = pair.dropFirst(name.count + 1)
      return Self.percentDecoded(value) ?? String(value)
    }
    return nil
  }

  /// Nil if an escape is malformed.
  private static func percentDecoded(_ text: Substring) -> String? {
    var rest: Substring.UTF8View = text.utf8
    var bytes: [UInt8] = []
    func hexDigit() -> Int? { rest.popFirst().flatMap { Character(Unicode.Scalar($0)).hexDigitValue } }
    while var byte = rest.popFirst() {
      if byte == UInt8(ascii: "%") {
        guard let high = hexDigit(), let low = hexDigit() else { return nil }
        byte = UInt8(high << 4 | low)
      }
      bytes.append(byte)
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}

/// A complete HTTP response.
struct HTTPResponse: Sendable {
  var status: HTTPResponseStatus
  var headers: HTTPHeaders
  var body: ByteBuffer
}
