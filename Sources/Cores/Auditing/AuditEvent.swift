import Base
import JSON
import Model

/// Each kind has its own files, so that a flood of logins or denials rotates away no successful change.
public enum AuditKind: String, CaseIterable, Sendable {
  case changes, rejected, offsets, logins, access, node
}

/// How an operation ended.
public enum AuditResult: String, CaseIterable, Sendable {
  case ok, denied, failed
  /// The change may still have taken effect.
  case unknown
}

/// Who made a request.
public struct AuditClient: Sendable {
  public static let forwarded: String = "forwarded"

  public var principal: String?
  public var address: String?
  /// `kafka`, `forwarded`, `console`, `registry` or `node`.
  public var via: String
  public var clientID: String?
  public var connection: UInt64?
  public var forwardedBy: String?

  public init(principal: String?, address: String?, via: String) { (self.principal, self.address, self.via) = (principal, address, via) }
}

/// One operation on one resource.
public struct AuditEvent: Sendable {
  static let textByteCountMax: Int = 1 << 10
  static let detailsByteCountMax: Int = 16 << 10

  public var operation: String
  public var resourceType: String
  public var resource: String
  public var details: [String]
  public var result: AuditResult = .ok
  /// A code. An error's message may quote a secret from the request.
  public var error: String?

  public init(_ operation: String, _ resourceType: String, _ resource: String, _ code: ErrorCode, details: [String] = []) {
    (self.operation, self.resourceType, self.resource, self.details) = (operation, resourceType, resource, details)
    if code == ErrorCode.none { return }
    self.error = code.description
    switch code {
    case .requestTimedOut, .unknownServerError, .networkException, .notController: self.result = .unknown
    case .delegationTokenOwnerMismatch, .delegationTokenRequestNotAllowed: self.result = .denied
    default: self.result = code.description.hasSuffix("AUTHORIZATION_FAILED") ? .denied : .failed
    }
  }

  public init(_ operation: String, _ resourceType: String, _ resource: String, result: AuditResult = .ok, details: [String] = []) {
    self.init(operation, resourceType, resource, ErrorCode.none, details: details)
    self.result = result
  }

  public mutating func setStatus(_ status: Int) {
    if status < 400 { return }
    (self.result, self.error) = (status == 401 || status == 403 ? .denied : status >= 500 ? .unknown : .failed, "HTTP \(status)")
  }

  /// The reason without the name of an unknown user, which may be a password in the wrong field.
  public static func loginFailure(_ reason: String) -> String {
    reason.firstRange(of: "unknown user").map { String(reason[..<$0.upperBound]) } ?? reason
  }

  /// The files for an event that was queued as `kind`, before its result was known.
  public func kind(queuedAs kind: AuditKind) -> AuditKind {
    (kind == .changes || kind == .offsets) && (self.result == .denied || self.result == .failed) ? .rejected : kind
  }

  /// Printable ASCII and a newline. The keys are fixed, so that no name can add a member or a line.
  public func line(by client: AuditClient, node: Int32, timeMs: Int64) -> [UInt8] {
    var members: [(String, JSONValue)] = [
      ("time", .string(Self.time(timeMs))), ("node", .integer(Int64(node))), ("principal", Self.text(client.principal)),
      ("address", Self.text(client.address)), ("operation", Self.text(self.operation)), ("resourceType", Self.text(self.resourceType)),
      ("resource", Self.text(self.resource)), ("result", .string(self.result.rawValue)), ("via", .string(client.via)),
    ]
    for case (let key, let text?) in [("error", self.error), ("clientId", client.clientID), ("forwardedBy", client.forwardedBy)] {
      members.append((key, Self.text(text)))
    }
    if let connection = client.connection { members.append(("connection", .integer(Int64(clamping: connection)))) }
    var (details, byteCount): ([JSONValue], Int) = ([], 0)
    for detail in self.details where byteCount < Self.detailsByteCountMax {
      details.append(Self.text(detail))
      byteCount += min(detail.utf8.count, Self.textByteCountMax) + 3
    }
    if details.count < self.details.count { details.append(.string("and \(self.details.count - details.count) more")) }
    if !details.isEmpty { members.append(("details", .array(details))) }
    var line: [UInt8] = []
    for unit in JSONValue.object(members).text.utf16 {
      if unit < 0x7F { line.append(UInt8(unit)) } else { line += ("\\u" + String(0x10000 + Int(unit), radix: 16).dropFirst()).utf8 }
    }
    return line + [UInt8(ascii: "\n")]
  }

  /// Of fixed width, so that times compare as text.
  public static func time(_ milliseconds: Int64) -> String {
    let time: Int64 = min(max(milliseconds, 0), CivilTime.seconds.upperBound * 1000)
    var text: [UInt8] = []
    CivilTime.appendTimestamp(seconds: time / 1000, nanoseconds: time % 1000 * 1_000_000, fractionDigits: 3, to: &text)
    return String(decoding: text, as: UTF8.self) + "Z"
  }

  static func text(_ text: String?) -> JSONValue {
    guard let text else { return .null }
    if text.utf8.count <= Self.textByteCountMax { return .string(text) }
    return .string(String(decoding: text.utf8.prefix(Self.textByteCountMax), as: UTF8.self) + "...")
  }
}
