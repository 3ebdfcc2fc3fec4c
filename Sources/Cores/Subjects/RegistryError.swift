import JSON

/// An error response of the REST API.
public struct RegistryError: Error, Hashable {
  /// Confluent's `error_code`. The first three digits are the HTTP status.
  public enum Code: Int, Sendable {
    case badRequest = 400
    case unauthorized = 401
    case notFound = 404
    case methodNotAllowed = 405
    case bodyTooLarge = 413
    case fault = 500
    case forbidden = 40301
    case subjectNotFound = 40401
    case versionNotFound = 40402
    case schemaNotFound = 40403
    case subjectSoftDeleted = 40404
    case subjectNotSoftDeleted = 40405
    case versionSoftDeleted = 40406
    case versionNotSoftDeleted = 40407
    case configNotFound = 40408
    case modeNotFound = 40409
    case incompatibleSchema = 40901
    case invalidSchema = 42201
    case invalidVersion = 42202
    case invalidLevel = 42203
    case invalidMode = 42204
    case notPermitted = 42205
    case referenceExists = 42206
    case invalidSubject = 42208
    case schemaTooLarge = 42209
    case invalidRuleSet = 42210
    case contextNotEmpty = 42211
    case storeFailed = 50001
    case timedOut = 50002
  }

  public let code: Code
  public let message: String

  public init(_ code: Code, _ message: String) { (self.code, self.message) = (code, message) }

  public var status: Int { self.code.rawValue < 1_000 ? self.code.rawValue : self.code.rawValue / 100 }
  public var body: [UInt8] { JSONValue.object([("error_code", .int(self.code.rawValue)), ("message", .string(self.message))]).bytes }

  func comparing(with key: VersionKey) -> Self { Self(self.code, "Cannot compare with \(key). \(self.message)") }

  static func unsupported(_ feature: String) -> Self { Self(.notPermitted, "This registry does not support \(feature).") }
  static func invalid(_ reason: String) -> Self { Self(.invalidSchema, "Invalid schema: \(reason)") }
  static func missing(_ subject: Subject) -> Self { Self(.subjectNotFound, "Subject '\(subject)' not found.") }
  static let missingSchema: Self = Self(.schemaNotFound, "Schema not found")
}
