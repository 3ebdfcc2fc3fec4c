import Protobuf

/// A linked message or enum. Types refer to each other by their index in a table.
struct ProtobufType {
  let fullName: String
  /// Without the package.
  let localName: String
  let isMapEntry: Bool
  /// An enum that allows only its declared numbers.
  let isClosed: Bool
  var wellKnown: ProtobufWellKnown?
  /// The nested messages, in the order of message indexes.
  var nested: [Int] = []
  /// How many maps the text declares before a nested message. Their entries come last here, but not for protoc.
  var movedEntryCount: Int = 0
  /// The declared fields by ascending number, then the extensions.
  var fields: [ProtobufField] = []
  var requiredFields: [ProtobufField] = []
  var fieldByNumber: [Int: ProtobufField] = [:]
  /// Also by JSON name.
  var fieldByName: [String: ProtobufField] = [:]
  var constantByNumber: [Int: String] = [:]
  var constantByName: [String: Int] = [:]

  func field(_ number: Int) -> ProtobufField? {
    number <= self.fields.count && self.fields[number - 1].number == number ? self.fields[number - 1] : self.fieldByNumber[number]
  }
}

/// A linked field. It is a class so that the decoder can keep it with each value.
final class ProtobufField: Sendable {
  /// An extension has its full name in square brackets.
  let name: String
  let number: Int
  let kind: ProtobufKind
  /// Only for a named kind.
  let type: Int
  let label: ProtobufLabel?
  let isRepeated: Bool
  let isExtension: Bool
  let oneof: String?
  let isPacked: Bool
  /// Implicit presence: zero is the same as absent.
  let omitsZero: Bool

  init(_ node: ProtobufNode, type: Int, oneof: String?, isPacked: Bool, omitsZero: Bool) {
    (self.isRepeated, self.isExtension) = (node.label == .repeated, node.kind == .extensionField)
    self.name = self.isExtension ? "[\(node.fullName)]" : node.name
    (self.number, self.kind, self.label) = (node.number, node.fieldKind, node.label)
    (self.type, self.oneof, self.isPacked, self.omitsZero) = (type, oneof, isPacked, omitsZero)
  }

  func append(_ value: ProtobufValue, to writer: inout ProtobufWriter) {
    if self.kind == .group { writer.append(self.number, group: value.content) } else { writer.append(self.number, value) }
  }
}

/// The raw values are those of `FieldDescriptorProto.Type`.
enum ProtobufKind: Int {
  case double = 1
  case float, int64, uint64, int32, fixed64, fixed32, bool, string, group, message, bytes, uint32, enumeration
  case sfixed32, sfixed64, sint32, sint64

  private static let names: [String] = [
    "double", "float", "int64", "uint64", "int32", "fixed64", "fixed32", "bool", "string", "group", "message", "bytes", "uint32", "enum",
    "sfixed32", "sfixed64", "sint32", "sint64",
  ]

  init?(scalar name: String) {
    guard let index: Int = Self.names.firstIndex(of: name), let kind: Self = Self(rawValue: index + 1), !kind.isNamed else { return nil }
    self = kind
  }

  var name: String { Self.names[self.rawValue - 1] }
  var isMessage: Bool { self.wireType == 3 || self == .message }
  var isNamed: Bool { self.isMessage || self == .enumeration }
  var isPackable: Bool { self.wireType != 2 && self.wireType != 3 }

  var wireType: UInt8 {
    switch self {
    case .double, .fixed64, .sfixed64: 1
    case .string, .bytes, .message: 2
    case .group: 3
    case .float, .fixed32, .sfixed32: 5
    default: 0
    }
  }

  /// The text of a number or a bool.
  func text(of value: ProtobufValue) -> String {
    let (bits, low): (UInt64, UInt32) = (value.bits, UInt32(truncatingIfNeeded: value.bits))
    switch self {
    case .bool: return bits == 0 ? "false" : "true"
    case .double: return Double(bitPattern: bits).description
    case .float: return Float(bitPattern: low).description
    case .int64, .sfixed64: return String(Int64(bitPattern: bits))
    case .uint64, .fixed64: return String(bits)
    case .uint32, .fixed32: return String(low)
    case .sint32: return String(Int64(low >> 1) ^ -Int64(low & 1))
    case .sint64: return String(Int64(bits >> 1) ^ -Int64(bits & 1))
    default: return String(value.int32)
    }
  }

  /// Nil if the number is out of range, or this is not an integer kind.
  func value(integer: Int128) -> ProtobufValue? {
    switch self {
    case .int32, .sint32, .sfixed32, .enumeration: if Int32(exactly: integer) == nil { return nil }
    case .int64, .sint64, .sfixed64: if Int64(exactly: integer) == nil { return nil }
    case .uint32, .fixed32: if UInt32(exactly: integer) == nil { return nil }
    case .uint64, .fixed64: if UInt64(exactly: integer) == nil { return nil }
    default: return nil
    }
    let zigzag: Int128 = (integer << 1) ^ (integer >> 127)
    let bits: UInt64 = UInt64(truncatingIfNeeded: self == .sint32 || self == .sint64 ? zigzag : integer)
    return self.wireType == 0 ? .varint(bits) : self.wireType == 1 ? .fixed64(bits) : .fixed32(UInt32(truncatingIfNeeded: bits))
  }

  /// For `float` and `double`.
  func value(real text: String) -> ProtobufValue? {
    self == .float ? Float(text).map { .fixed32($0.bitPattern) } : Double(text).map { .fixed64($0.bitPattern) }
  }

  /// For `float` and `double`.
  func real(of value: ProtobufValue) -> Double {
    self == .float ? Double(Float(bitPattern: UInt32(truncatingIfNeeded: value.bits))) : Double(bitPattern: value.bits)
  }
}

typealias ProtobufValue = ProtobufReader.Value

/// The accessors return zero for another wire type, so `.varint(0)` is the zero of every kind.
extension ProtobufValue {
  var bits: UInt64 {
    switch self {
    case .varint(let bits), .fixed64(let bits): bits
    case .fixed32(let bits): UInt64(bits)
    case .bytes: 0
    }
  }

  var int32: Int { Int(Int32(truncatingIfNeeded: self.bits)) }
  var content: ArraySlice<UInt8> { if case .bytes(let bytes) = self { bytes } else { [] } }
  var isZero: Bool { if case .bytes(let bytes) = self { bytes.isEmpty } else { self.bits == 0 } }
}
