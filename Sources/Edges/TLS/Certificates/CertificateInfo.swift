import FoundationEssentials
import NIOCore
import SwiftASN1

/// The names and validity of a certificate. Unlike `X509.Certificate`, it accepts any key and signature algorithm, as truststores need.
struct CertificateInfo: Sendable {
  let der: [UInt8]
  /// In Java's RFC 2253 form.
  let subject: String
  let issuer: String
  /// Unix seconds.
  let notBefore: Int64
  let notAfter: Int64
  /// Whether it may issue certificates. Version 1 has no basic constraints, so as in Java a self-issued one counts.
  private(set) var isCA: Bool = false
  /// The DNS alternative names or, without any, the common name.
  private var hostNames: [String] = []
  private var addresses: [SocketAddress] = []

  static var now: Int64 { Int64(Date().timeIntervalSince1970) }

  init(der: [UInt8]) throws {
    let body = try BER.parse(der).at(0).children
    let fields = Array(body.drop { $0.tag == 0xA0 })
    guard fields.count >= 6 else { throw TLSError.malformed }
    self.der = der
    (self.issuer, self.subject) = try (RFC2253.text(of: fields[2]), RFC2253.text(of: fields[4]))
    (self.notBefore, self.notAfter) = try (Self.time(fields[3].at(0)), Self.time(fields[3].at(1)))
    self.isCA = body[0].tag != 0xA0 && self.isSelfIssued
    for field in try fields.first(where: { $0.tag == 0xA3 })?.at(0).children ?? [] {
      let value = field.children.last?.bytes ?? []
      switch try? field.at(0).oid() {
      case "2.5.29.19": self.isCA = try BER.parse(value).children.contains { $0.tag == 0x01 && $0.bytes != [0] }
      case "2.5.29.17":
        for name in try BER.parse(value).children {
          if name.tag == 0x82 { self.hostNames.append(String(decoding: name.bytes, as: UTF8.self)) }
          if name.tag == 0x87, let address = try? SocketAddress(packedIPAddress: ByteBuffer(bytes: name.bytes), port: 0) {
            self.addresses.append(address)
          }
        }
      default: break
      }
    }
    if self.hostNames.isEmpty, let name = try fields[4].children.flatMap({ $0.children }).last(where: { try $0.at(0).oid() == "2.5.4.3" }) {
      self.hostNames = [String(decoding: try name.at(1).bytes, as: UTF8.self)]
    }
  }

  var isSelfIssued: Bool { self.subject == self.issuer }
  var names: [String] { self.hostNames.map { "DNS:\($0)" } + self.addresses.map { "IP:\($0.ipAddress ?? "")" } }

  /// An IP address matches IP alternative names only. A wildcard stands for a part or the whole of the first label.
  func matches(host: String) -> Bool {
    if let address = try? SocketAddress(ipAddress: host, port: 0) { return self.addresses.contains { $0.ipAddress == address.ipAddress } }
    func labels(_ name: String) -> [ArraySlice<UInt8>] {
      let lowercase = name.utf8.dropLast(name.utf8.last == 0x2E ? 1 : 0).map { (0x41...0x5A).contains($0) ? $0 | 0x20 : $0 }
      return lowercase.split(separator: 0x2E, omittingEmptySubsequences: false)
    }
    let wanted = labels(host)
    guard !wanted[0].isEmpty else { return false }
    return self.hostNames.map(labels).contains { name in
      guard name.count > 1, let star = name[0].firstIndex(of: UInt8(ascii: "*")) else { return name == wanted }
      let (prefix, suffix) = (name[0][..<star], name[0][(star + 1)...])
      return name[1...] == wanted[1...] && wanted[0].starts(with: prefix)
        && wanted[0].dropFirst(prefix.count).suffix(suffix.count) == suffix
    }
  }

  func validityProblem() -> TLSError? {
    func text(_ time: Int64) -> String { Date(timeIntervalSince1970: Double(time)).ISO8601Format() }
    if Self.now > self.notAfter { return TLSError("certificate '\(self.subject.prefix(200))' expired on \(text(self.notAfter))") }
    guard Self.now < self.notBefore else { return nil }
    var error = TLSError("certificate '\(self.subject.prefix(200))' is not valid before \(text(self.notBefore)): check the clock")
    error.isRetriable = true
    return error
  }

  /// `YYMMDDhhmmssZ` or `YYYYMMDDhhmmssZ`.
  private static func time(_ node: ASN1Node) throws -> Int64 {
    let digits = node.bytes.dropLast().map { Int($0) - 0x30 }
    guard digits.count == 12 || digits.count == 14, digits.allSatisfy({ (0...9).contains($0) }) else { throw TLSError.malformed }
    var pairs = stride(from: 0, to: digits.count, by: 2).map { digits[$0] * 10 + digits[$0 + 1] }
    if pairs.count == 6 { pairs.insert(pairs[0] < 50 ? 20 : 19, at: 0) }
    // Years start in March here, which puts the leap day last.
    let year: Int = pairs[0] * 100 + pairs[1] - (pairs[2] < 3 ? 1 : 0)
    let month: Int = (pairs[2] + 9) % 12
    let leapDays: Int = year / 4 - year / 100 + year / 400
    let dayOfYear: Int = (153 * month + 2) / 5 + pairs[3]
    let days: Int = year * 365 + leapDays + dayOfYear - 719_469
    let minutes: Int = (days * 24 + pairs[4]) * 60 + pairs[5]
    return Int64(minutes * 60 + pairs[6])
  }
}
