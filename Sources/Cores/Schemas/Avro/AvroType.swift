import JSON

/// One type of a schema. Types refer to each other by their index in one array, which starts with the plain primitives.
struct AvroType: Sendable {
  enum Kind: String {
    case null, boolean, int, long, float, double, bytes, string, record, `enum`, fixed, array, map, union

    static let primitives: [Kind] = [.null, .boolean, .int, .long, .float, .double, .bytes, .string]

    var isNamed: Bool { self == .record || self == .enum || self == .fixed }
  }

  struct Field: Sendable {
    var name: String
    var type: Int
    var doc: String?
    var defaultValue: JSONValue?
    var order: String
    var aliases: [String]
    var properties: [(String, JSONValue)]
  }

  var kind: Kind
  var logical: AvroLogicalType = .plain
  var name: AvroName = AvroName("", in: "")
  /// Stored, so that all unions with this type share one copy.
  var fullName: String?
  var aliases: [AvroName] = []
  var doc: String?
  /// The attributes that Avro does not reserve, including those of a logical type.
  var properties: [(String, JSONValue)] = []
  var isError: Bool = false
  var fields: [Field] = []
  var symbols: [String] = []
  var defaultSymbol: String?
  var size: Int = 0
  /// A union's branches, or the one type of an array's items or a map's values.
  var children: [Int] = []
  /// Of fields, symbols or branch labels.
  var positions: AvroIndex = AvroIndex()
  /// Of a union, for each `AvroShape`: the position of the branch with that shape, if there is exactly one.
  var soleBranches: [Int?] = []

  /// What identifies the type within a union.
  var label: String { self.fullName ?? self.kind.rawValue }

  /// The JSON of ordinary values. A float that is not finite and a time that is out of range have another shape.
  func has(_ shape: AvroShape) -> Bool {
    switch self.logical {
    case .decimal(_, let scale): return shape == (scale == 0 ? .integer : .fraction)
    case .bigDecimal: return shape == .integer || shape == .fraction
    case .date, .time, .timestamp, .uuid, .duration: return shape == .string
    case .plain: break
    }
    switch self.kind {
    case .null: return shape == .null
    case .boolean: return shape == .boolean
    case .int, .long: return shape == .integer
    case .float, .double: return shape == .fraction
    case .bytes, .string, .enum, .fixed: return shape == .string
    case .array: return shape == .array
    case .record, .map: return shape == .object
    case .union: return false
    }
  }
}

/// The kinds of JSON value that tell the branches of a union apart.
enum AvroShape: Int, CaseIterable {
  case null, boolean, integer, fraction, string, array, object

  init(of value: JSONValue) {
    switch value {
    case .null: self = .null
    case .bool: self = .boolean
    case .integer: self = .integer
    case .number: self = .fraction
    case .numberText(let text): self = text.utf8.allSatisfy { $0 == UInt8(ascii: "-") || $0 &- 0x30 < 10 } ? .integer : .fraction
    case .string: self = .string
    case .array: self = .array
    case .object: self = .object
    }
  }
}

/// The name of a record, an enum or a fixed type.
struct AvroName: Sendable {
  /// Many types can inherit one namespace, so its length multiplies the memory of a schema.
  static let bytesMax: Int = 1_024

  let space: String
  let simple: String

  init(_ text: String, in space: String) {
    if let dot: String.Index = text.utf8.lastIndex(of: UInt8(ascii: ".")) {
      self.space = String(decoding: text.utf8[..<dot], as: UTF8.self)
      self.simple = String(decoding: text.utf8[dot...].dropFirst(), as: UTF8.self)
    } else {
      (self.space, self.simple) = (space, text)
    }
  }

  var full: String { self.space.isEmpty ? self.simple : "\(self.space).\(self.simple)" }

  func isIn(_ space: String) -> Bool { AvroIndex.same(self.space, space) }

  func relative(to space: String) -> String { self.isIn(space) && AvroType.Kind(rawValue: self.simple) == nil ? self.simple : self.full }
}

/// Numbers by name. Names compare by their bytes, as in other Avro libraries.
struct AvroIndex: Sendable {
  private struct Key: Hashable {
    var text: String

    static func == (a: Key, b: Key) -> Bool { AvroIndex.same(a.text, b.text) }

    func hash(into hasher: inout Hasher) {
      var text: String = self.text
      text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    }
  }

  private var numbers: [Key: Int] = [:]

  static func same(_ a: String, _ b: String) -> Bool { a.utf8.count == b.utf8.count && a.utf8.elementsEqual(b.utf8) }

  subscript(name: String) -> Int? {
    get { self.numbers[Key(text: name)] }
    set { self.numbers[Key(text: name)] = newValue }
  }

  /// Gives the name the next number. Returns false for a duplicate.
  mutating func add(_ name: String) -> Bool {
    guard self[name] == nil else { return false }
    self[name] = self.numbers.count
    return true
  }
}
