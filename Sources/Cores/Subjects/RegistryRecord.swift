import JSON

/// A record of the topic `_schemas`.
public struct RegistryRecord: Hashable, Sendable {
  public let key: [UInt8]
  /// Nil for a tombstone.
  public let value: [UInt8]?

  public init(key: [UInt8], value: [UInt8]?) { (self.key, self.value) = (key, value) }
}

/// The meaning of a record's key. Registries spell the same key in different ways, and compaction compares bytes.
enum RecordKey: Hashable {
  case schema(VersionKey)
  case config(Subject)
  case mode(Subject)
  case deleteSubject(Subject)
  case clearSubject(Subject)
  case context(Subject)
  case noop

  init(_ json: JSONValue) throws(RegistryError) {
    let subject: Subject = Subject(json["subject"]?.asString ?? "")
    switch json["keytype"]?.asString ?? "" {
    case "SCHEMA":
      guard json["subject"]?.asString != nil, let number = json["version"]?.asInt, number > 0 else {
        throw RegistryError(.storeFailed, "the key has no valid subject and version")
      }
      self = .schema(VersionKey(subject: subject, number: number))
    case "CONFIG": self = .config(subject)
    case "MODE": self = .mode(subject)
    case "DELETE_SUBJECT": self = .deleteSubject(subject)
    case "CLEAR_SUBJECT": self = .clearSubject(subject)
    case "CONTEXT": self = .context(Subject(contextName: json["context"]?.asString ?? "."))
    case "NOOP": self = .noop
    case let type: throw RegistryError(.storeFailed, "the key type '\(type.prefix(40))' is not supported")
    }
  }

  /// Confluent's spelling.
  var bytes: [UInt8] {
    func named(_ subject: Subject) -> String { subject == .defaultContext ? "" : #","subject":\#(Self.quoted(subject.description))"# }
    let rest: String =
      switch self {
      case .schema(let key): #""SCHEMA","subject":\#(Self.quoted(key.subject.description)),"version":\#(key.number),"magic":1"#
      case .config(let subject): #""CONFIG"\#(named(subject)),"magic":0"#
      case .mode(let subject): #""MODE"\#(named(subject)),"magic":0"#
      case .deleteSubject(let subject): #""DELETE_SUBJECT"\#(named(subject)),"magic":0"#
      case .clearSubject(let subject): #""CLEAR_SUBJECT"\#(named(subject)),"magic":0"#
      case .context(let context): #""CONTEXT","tenant":"default","context":\#(Self.quoted(context.contextName)),"magic":0"#
      case .noop: #""NOOP","magic":0"#
      }
    return Array(#"{"keytype":\#(rest)}"#.utf8)
  }

  func record(_ members: JSONMembers) -> RegistryRecord { RegistryRecord(key: self.bytes, value: JSONValue.object(members).bytes) }

  /// Jackson escapes the characters beyond U+FFFF.
  private static func quoted(_ text: String) -> String {
    var result: String = ""
    for scalar in JSONValue.string(text).text.unicodeScalars {
      if scalar.value <= 0xFFFF {
        result.unicodeScalars.append(scalar)
      } else {
        for unit in scalar.utf16 { result += "\\u" + String(unit, radix: 16, uppercase: true) }
      }
    }
    return result
  }
}
