import Base
import JSON

typealias JSONMembers = [(String, JSONValue)]

extension JSONValue {
  static func int(_ value: Int) -> JSONValue { .integer(Int64(value)) }

  /// Nil unless the bytes are a JSON object.
  init?(objectIn bytes: [UInt8]) {
    guard let text = String(validating: bytes, as: UTF8.self), let value = try? JSONParser.parse(text), case .object = value else {
      return nil
    }
    self = value
  }

  var asString: String? { if case .string(let text) = self { text } else { nil } }
  var asArray: [JSONValue]? { if case .array(let values) = self { values } else { nil } }
  var asMembers: JSONMembers? { if case .object(let members) = self { members } else { nil } }

  /// Within 32 bits. Like Confluent's registry, this accepts a number in quotes.
  var asInt: Int? {
    let number: Int32? = if case .integer(let value) = self { Int32(exactly: value) } else { self.asString.flatMap { Int32($0) } }
    return number.map { Int($0) }
  }

  /// A member that is not null.
  func member(_ name: String) -> JSONValue? {
    guard let value = self[name] else { return nil }
    return if case .null = value { nil } else { value }
  }

  /// The object with one member replaced or removed.
  func setting(_ name: String, to value: JSONValue?) -> JSONValue {
    var members: JSONMembers = (self.asMembers ?? []).filter { $0.0 != name }
    if let value { members.append((name, value)) }
    return .object(members)
  }

  /// An object's members in the order of Java's `TreeMap`.
  var sortedMembers: JSONMembers { (self.asMembers ?? []).ordered { $0.0.utf16.lexicographicallyPrecedes($1.0.utf16) } }
}

extension String {
  /// Unlike `==`, this tells canonically equivalent texts apart.
  func hasSameBytes(as other: String) -> Bool { self.utf8.count == other.utf8.count && self.utf8.elementsEqual(other.utf8) }
}
