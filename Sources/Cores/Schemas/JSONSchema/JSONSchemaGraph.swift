/// A compiled schema with its references. Nodes refer to each other by index, and equal subschemas share a node.
struct JSONSchemaGraph: Sendable {
  /// The nodes of the schemas `true` and `false`.
  static let anything: Int = 0
  static let nothing: Int = 1

  var nodes: [JSONSchemaNode] = []
  /// For each node, where its chain of `$ref` ends. That is the node itself if it is no reference.
  var targets: [Int] = []
  var root: Int = 0
  var patterns: [JSONSchemaName: JSONSchemaPattern] = [:]

  subscript(index: Int) -> JSONSchemaNode { self.nodes[self.targets[index]] }

  func matches(_ text: String, pattern: JSONSchemaName, budget: inout JSONSchemaBudget) throws(SchemaError) -> Bool {
    try budget.spend(bytes: pattern.size)
    return try self.patterns[pattern]?.matches(text, budget: &budget) ?? false
  }
}

/// One kind of constraint. A schema with several kinds is an `allOf` of parts, and a list of types is an `anyOf`.
/// Confluent splits schemas the same way, and its compatibility verdicts depend on that.
struct JSONSchemaNode: Hashable, Sendable {
  enum Kind: String {
    case anything, nothing, null, boolean, string, number, array, object, `enum`, const, allOf, anyOf, oneOf, not, `if`
    case reference, unsupported

    var isCombined: Bool { self == .allOf || self == .anyOf || self == .oneOf }
  }

  /// A keyword with a number, such as `maxLength`.
  struct Limit: Hashable {
    var keyword: String
    var value: JSONSchemaNumber

    var isUpper: Bool { self.keyword.hasPrefix("max") || self.keyword == "exclusiveMaximum" }
  }

  /// The place of a subschema: a keyword as draft 7 spells it, and a name if the keyword holds an object of subschemas.
  struct Slot: Hashable {
    var keyword: String
    var name: JSONSchemaName = JSONSchemaName("")
  }

  /// The constraints that have no subschema.
  struct Rules: Hashable {
    var limits: [Limit] = []
    /// The pattern of a string, or what is unsupported.
    var text: JSONSchemaName?
    /// Of `enum` or `const`, as `JSONSchemaText.comparable`.
    var allowed: Set<[UInt8]> = []
    var required: [JSONSchemaName] = []
    /// Each list is a property, followed by the properties that it requires.
    var dependencies: [[JSONSchemaName]] = []
    /// If false, values of other types pass.
    var requiresType: Bool = false
    var requiresInteger: Bool = false
    var requiresUniqueItems: Bool = false
    /// If true, `additionalItems` applies instead of `items`.
    var isTuple: Bool = false
  }

  var kind: Kind
  var draft: JSONSchemaDraft = .draft7
  /// Whether its keywords and those of its parent come from one JSON object.
  var isPart: Bool = false
  var hasDefault: Bool = false
  var isConnectBytes: Bool = false
  var rules: Rules = Rules()
  /// The branches of a combined schema, or the items of a tuple. A reference holds the number that the compiler gave its target.
  var list: [Int] = []
  var children: [Slot: Int] = [:]
  /// The keys of `children`, in a fixed order.
  var slots: [Slot] = []
  /// The names in `patternProperties`.
  var namePatterns: [JSONSchemaName] = []
  /// Equal for equal text. It only suggests which branches of two combined schemas to compare first.
  var fingerprint: UInt64 = 0

  subscript(keyword: String, name: JSONSchemaName = JSONSchemaName("")) -> Int? { self.children[Slot(keyword: keyword, name: name)] }

  var typeName: String { self.rules.requiresInteger ? "integer" : self.kind.rawValue }

  /// The cost of reading the whole node, in bytes.
  var size: Int {
    var size: Int = (self.rules.text?.size ?? 0) + 8 * self.list.count
    for limit in self.rules.limits { size += limit.value.digits.count }
    for slot in self.slots { size += slot.name.size }
    for names in self.rules.dependencies + [self.rules.required] { for name in names { size += name.size } }
    // The sum is the same in any order.
    for value in self.rules.allowed { size += value.count + 8 }
    return size
  }

  func limit(_ keyword: String) -> JSONSchemaNumber? { self.rules.limits.first { $0.keyword == keyword }?.value }
  func names(in keyword: String) -> [JSONSchemaName] { self.slots.filter { $0.keyword == keyword }.map { $0.name } }
}

/// Text that is compared by its bytes, not by Unicode equivalence. It sorts like a Java string.
struct JSONSchemaName: Hashable, Comparable, CustomStringConvertible {
  let text: String

  init(_ text: String) { self.text = text }

  /// Shortened for messages.
  var description: String { self.text.utf8.count <= 200 ? self.text : String(decoding: self.text.utf8.prefix(200), as: UTF8.self) + "..." }
  /// The cost of a lookup, in bytes.
  var size: Int { self.text.utf8.count + 8 }

  static func == (a: Self, b: Self) -> Bool { a.text.utf8.elementsEqual(b.text.utf8) }
  static func < (a: Self, b: Self) -> Bool { a.text.utf16.lexicographicallyPrecedes(b.text.utf16) }

  func hash(into hasher: inout Hasher) {
    var text: String = self.text
    text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    hasher.combine(0xFF as UInt8)
  }
}

/// Limits the work of one operation. Reading 32 bytes counts as one step.
struct JSONSchemaBudget {
  static var exceeded: SchemaError { SchemaError("too complex: the check needs more than \(SchemaLimits.stepsMax) steps") }

  var bytesLeft: Int = SchemaLimits.stepsMax * 32

  mutating func spend(steps: Int = 0, bytes: Int = 0) throws(SchemaError) {
    self.bytesLeft -= steps * 32 + bytes
    if self.bytesLeft < 0 { throw Self.exceeded }
  }
}
