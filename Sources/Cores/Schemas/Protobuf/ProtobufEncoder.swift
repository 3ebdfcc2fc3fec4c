import Base
import JSON
import Protobuf

/// Encodes the proto3 JSON mapping. Fields are written in the order of their numbers, so equal keys get equal bytes.
struct ProtobufEncoder {
  private enum Step {
    case name(String)
    case index(Int)
  }

  private let types: [ProtobufType]
  private let messageByName: [String: Int]
  private var depth: Int = 0
  /// An error leaves it at the value that failed.
  private var path: [Step] = []

  init(types: [ProtobufType], messageByName: [String: Int]) { (self.types, self.messageByName) = (types, messageByName) }

  /// A JSON number times ten to the power of `scale`, if that is an integer.
  static func integer(_ text: String, scale: Int = 0) -> Int128? {
    guard let decimal: AvroDecimal = AvroDecimal(text)?.rescaled(to: scale, precision: 30) else { return nil }
    let magnitude: Int128 = decimal.digits.reduce(0) { $0 * 10 + Int128($1 & 15) }
    return decimal.isNegative ? -magnitude : magnitude
  }

  mutating func encode(_ value: JSONValue, type: Int) throws(SchemaError) -> [UInt8] {
    do {
      return try self.message(value, type: type)
    } catch {
      var text: String = ""
      for step in self.path {
        switch step {
        case .name(let name): text += text.isEmpty ? name : "." + name
        case .index(let index): text += "[\(index)]"
        }
      }
      throw self.path.isEmpty ? error : SchemaError("field \(text): \(error)")
    }
  }

  private static func expected(_ what: String, _ value: JSONValue) -> SchemaError {
    switch value {
    case .array: SchemaError("expected \(what), found an array")
    case .object: SchemaError("expected \(what), found an object")
    default: SchemaError("expected \(what), found \(String(decoding: value.bytes.prefix(80), as: UTF8.self))")
    }
  }

  /// A number, or a string that may hold one.
  private static func text(_ value: JSONValue) -> String? {
    switch value {
    case .string(let text), .numberText(let text): text
    case .integer, .number: value.text
    default: nil
    }
  }

  private mutating func message(_ value: JSONValue, type: Int) throws(SchemaError) -> [UInt8] {
    guard self.depth < SchemaLimits.nestingMax else { throw SchemaError("messages are nested more than \(SchemaLimits.nestingMax) deep") }
    self.depth += 1
    defer { self.depth -= 1 }
    var writer: ProtobufWriter = ProtobufWriter()
    switch self.types[type].wellKnown {
    case nil:
      for (field, member) in try self.members(value, type: self.types[type]) {
        self.path.append(.name(field.name))
        try self.field(field, member, to: &writer)
        self.path.removeLast()
      }
    case .any: try self.any(value, to: &writer)
    case .wrapper: try self.field(self.types[type].fields[0], value, to: &writer)
    case .value: try self.field(self.types[type].fields[Self.fieldIndex(ofValue: value)], value, to: &writer)
    case let other?:
      guard let bytes: [UInt8] = Self.text(value).flatMap(other.parseScalar) else { throw Self.expected(other.expectation, value) }
      return bytes
    }
    return writer.bytes
  }

  private static func fieldIndex(ofValue value: JSONValue) -> Int {
    switch value {
    case .null: 0
    case .integer, .number, .numberText: 1
    case .string: 2
    case .bool: 3
    case .object: 4
    case .array: 5
    }
  }

  private mutating func failure(at name: String, _ reason: String) -> SchemaError {
    self.path.append(.name(name))
    return SchemaError(reason)
  }

  /// The fields that an object sets, by ascending number.
  private mutating func members(_ value: JSONValue, type: ProtobufType) throws(SchemaError) -> [(ProtobufField, JSONValue)] {
    guard case .object(let members) = value else { throw Self.expected("an object for \(type.fullName)", value) }
    var result: [(ProtobufField, JSONValue)] = []
    var numbers: Set<Int> = []
    var chosen: [String: String] = [:]
    for (name, member) in members {
      guard let field: ProtobufField = type.fieldByName[name] else { throw self.failure(at: name, "\(type.fullName) has no such field") }
      if case .null = member, field.isRepeated || !field.kind.isNamed || ![.null, .value].contains(self.types[field.type].wellKnown) {
        continue
      }
      guard numbers.insert(field.number).inserted else { throw self.failure(at: name, "the field is set twice") }
      if let oneof: String = field.oneof, let other: String = chosen.updateValue(name, forKey: oneof) {
        throw self.failure(at: name, "the oneof \(oneof) is already set by \(other)")
      }
      result.append((field, member))
    }
    for field in type.requiredFields where !numbers.contains(field.number) { throw self.failure(at: field.name, "the field is required") }
    return result.sorted { $0.0.number < $1.0.number }
  }

  private mutating func field(_ field: ProtobufField, _ value: JSONValue, to writer: inout ProtobufWriter) throws(SchemaError) {
    guard field.isRepeated else {
      let element: ProtobufValue = try self.element(field, value)
      if !field.omitsZero || !element.isZero { field.append(element, to: &writer) }
      return
    }
    if field.kind.isMessage, self.types[field.type].isMapEntry { return try self.map(field, value, to: &writer) }
    guard case .array(let items) = value else { throw Self.expected("an array", value) }
    var packed: ProtobufWriter = ProtobufWriter()
    for index in items.indices {
      self.path.append(.index(index))
      let element: ProtobufValue = try self.element(field, items[index])
      if field.isPacked { packed.append(untagged: element) } else { field.append(element, to: &writer) }
      self.path.removeLast()
    }
    if !packed.bytes.isEmpty { writer.append(field.number, bytes: packed.bytes) }
  }

  private mutating func map(_ field: ProtobufField, _ value: JSONValue, to writer: inout ProtobufWriter) throws(SchemaError) {
    guard case .object(let members) = value else { throw Self.expected("an object", value) }
    let fields: [ProtobufField] = self.types[field.type].fields
    for (key, member) in members {
      self.path.append(.name(key))
      var entry: ProtobufWriter = ProtobufWriter()
      entry.append(1, try self.element(fields[0], fields[0].kind == .bool && Bool(key) != nil ? .bool(key == "true") : .string(key)))
      entry.append(2, try self.element(fields[1], member))
      writer.append(field.number, bytes: entry.bytes)
      self.path.removeLast()
    }
  }

  private mutating func element(_ field: ProtobufField, _ value: JSONValue) throws(SchemaError) -> ProtobufValue {
    if field.kind.isMessage { return .bytes(try self.message(value, type: field.type)[...]) }
    if let scalar: ProtobufValue = self.scalar(field, value) { return scalar }
    if field.kind == .enumeration { throw Self.expected("a value of \(self.types[field.type].fullName)", value) }
    throw Self.expected(field.kind == .bytes ? "base64" : field.kind.name, value)
  }

  private func scalar(_ field: ProtobufField, _ value: JSONValue) -> ProtobufValue? {
    switch (field.kind, value) {
    case (.string, .string(let text)): return .bytes(ArraySlice(text.utf8))
    case (.bytes, .string(let text)): return Base64Text.decode(text).map { .bytes($0[...]) }
    case (.bool, .bool(let flag)): return .varint(flag ? 1 : 0)
    case (.float, _), (.double, _):
      guard let text: String = Self.text(value), let real: ProtobufValue = field.kind.value(real: text) else { return nil }
      return (field.kind.real(of: real).isFinite ? AvroDecimal(text) != nil : ["NaN", "Infinity", "-Infinity"].contains(text)) ? real : nil
    case (.enumeration, .null): return self.types[field.type].wellKnown == .null ? .varint(0) : nil
    case (.enumeration, _):
      guard let number: Int = Self.text(value).flatMap({ self.types[field.type].constantByName[$0] ?? Int($0) }),
        !self.types[field.type].isClosed || self.types[field.type].constantByNumber[number] != nil
      else { return nil }
      return field.kind.value(integer: Int128(number))
    case (_, .integer(let number)): return field.kind.value(integer: Int128(number))
    default: return Self.text(value).flatMap { Self.integer($0) }.flatMap(field.kind.value(integer:))
    }
  }

  private mutating func any(_ value: JSONValue, to writer: inout ProtobufWriter) throws(SchemaError) {
    guard case .object(let members) = value else { throw Self.expected("an object", value) }
    if members.isEmpty { return }
    guard case .string(let url)? = value["@type"] else { throw self.failure(at: "@type", "a type URL is required") }
    let content: [UInt8]
    if members.count == 2, case .string(let text)? = value["@value"], let bytes: [UInt8] = Base64Text.decode(text) {
      content = bytes
    } else if let type: Int = self.messageByName[ProtobufWellKnown.typeName(inURL: url)] {
      let isWrapped: Bool = self.types[type].wellKnown != nil
      guard !isWrapped || members.count == 2,
        let inner: JSONValue = isWrapped ? value["value"] : .object(members.filter { $0.0 != "@type" })
      else { throw SchemaError("expected only @type and value") }
      content = try self.message(inner, type: type)
    } else {
      throw self.failure(at: "@type", "the schema and its imports do not define \(url)")
    }
    writer.append(1, string: url)
    if !content.isEmpty { writer.append(2, bytes: content) }
  }
}
