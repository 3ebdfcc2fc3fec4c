import Base
import JSON

/// Turns JSON into one binary record.
struct AvroEncoder {
  private(set) var output: [UInt8] = []
  private let types: [AvroType]
  /// Java's check of a default accepts any string for bytes, a fixed type or an enum. The output is then unusable.
  private let onlyChecks: Bool
  /// A default has the specification's JSON: bytes are Latin-1, logical types do not apply, and unions have no wrapper.
  private var isInDefault: Bool = false
  /// Counts the work that the size of the input does not bound: defaults, and the search for a branch.
  private var steps: Int = 0

  init(types: [AvroType], onlyChecks: Bool = false) { (self.types, self.onlyChecks) = (types, onlyChecks) }

  mutating func append(_ value: JSONValue, as index: Int, depth: Int) throws(AvroFailure) {
    guard depth < SchemaLimits.nestingMax else { throw .tooDeep }
    guard self.output.count <= SchemaLimits.decodedBytesMax else { throw .tooLarge }
    if self.isInDefault { try self.charge(for: value) }
    let type: AvroType = self.types[index]
    switch (type.kind, value) {
    case (.union, _) where self.isInDefault: try self.unionDefault(value, type, depth: depth)
    case (.union, _): try self.union(value, type, depth: depth)
    case (.record, .object(let members)): try self.record(members, type, depth: depth)
    case (.array, .array(let items)): try self.array(items, of: type.children[0], depth: depth)
    case (.map, .object(let members)): try self.map(members, of: type.children[0], depth: depth)
    default: guard self.scalar(value, as: index) else { throw self.mismatch(value, expected: [index]) }
    }
  }

  private mutating func array(_ items: [JSONValue], of index: Int, depth: Int) throws(AvroFailure) {
    if !items.isEmpty { self.long(Int64(items.count)) }
    for (position, item) in items.enumerated() {
      do { try self.append(item, as: index, depth: depth + 1) } catch { throw error.within(item: "\(position)") }
    }
    self.long(0)
  }

  private mutating func map(_ members: [(String, JSONValue)], of index: Int, depth: Int) throws(AvroFailure) {
    if !members.isEmpty { self.long(Int64(members.count)) }
    for (key, member) in members {
      self.sized(key.utf8)
      do { try self.append(member, as: index, depth: depth + 1) } catch { throw error.within(field: key) }
    }
    self.long(0)
  }

  mutating func appendDefault(of field: AvroType.Field, depth: Int) throws(AvroFailure) {
    guard let value: JSONValue = field.defaultValue else { throw AvroFailure("is missing and has no default") }
    if self.isInDefault { return try self.append(value, as: field.type, depth: depth) }
    self.isInDefault = true
    defer { self.isInDefault = false }
    do { try self.append(value, as: field.type, depth: depth) } catch { throw AvroFailure("invalid default: \(error.text)") }
  }

  private mutating func record(_ members: [(String, JSONValue)], _ type: AvroType, depth: Int) throws(AvroFailure) {
    if self.isInDefault { try self.charge(type.fields.count / 16) }
    var values: [JSONValue?] = Array(repeating: nil, count: type.fields.count)
    for (name, member) in members {
      guard let position: Int = type.positions[name] else {
        if self.isInDefault { continue }
        throw AvroFailure("is not a field of \(type.label)").within(field: name)
      }
      guard values[position] == nil else { throw AvroFailure("appears twice").within(field: name) }
      values[position] = member
    }
    for (position, value) in values.enumerated() {
      do {
        if let value: JSONValue = value {
          try self.append(value, as: type.fields[position].type, depth: depth + 1)
        } else {
          try self.appendDefault(of: type.fields[position], depth: depth + 1)
        }
      } catch { throw error.within(field: type.fields[position].name) }
    }
  }

  // MARK: Unions

  private mutating func union(_ value: JSONValue, _ union: AvroType, depth: Int) throws(AvroFailure) {
    let shape: AvroShape = AvroShape(of: value)
    var branch: Int? = union.soleBranches[shape.rawValue]
    if case .object(let members) = value {
      if members.count == 1, let named: Int = union.positions[members[0].0] {
        return try self.branch(named, of: union, members[0].1, depth: depth)
      }
      if branch == nil { branch = try self.recordBranch(for: members, of: union) ?? union.positions["map"] }
    }
    if let branch: Int = branch {
      if shape == .object || shape == .array { return try self.branch(branch, of: union, value, depth: depth) }
      if self.scalarBranch(branch, of: union, value) { return }
    }
    for rank in 0..<4 {
      for (branch, child) in union.children.enumerated() where self.rank(of: child, for: shape) == rank {
        try self.charge(for: value)
        if self.scalarBranch(branch, of: union, value) { return }
      }
      try self.charge(union.children.count / 16)
    }
    throw self.mismatch(value, expected: union.children)
  }

  /// Branches of the value's shape come first. A float may round, and a word may happen to be base64, so those yield to the others.
  private func rank(of index: Int, for shape: AvroShape) -> Int {
    let yields: Bool = self.types[index].logical == .plain && [.float, .bytes, .fixed].contains(self.types[index].kind)
    return (self.types[index].has(shape) ? 0 : 2) + (yields ? 1 : 0)
  }

  private mutating func branch(_ branch: Int, of union: AvroType, _ value: JSONValue, depth: Int) throws(AvroFailure) {
    self.long(Int64(branch))
    try self.append(value, as: union.children[branch], depth: depth)
  }

  private mutating func scalarBranch(_ branch: Int, of union: AvroType, _ value: JSONValue) -> Bool {
    let start: Int = self.output.count
    self.long(Int64(branch))
    if self.scalar(value, as: union.children[branch]) { return true }
    self.output.removeSubrange(start...)
    return false
  }

  /// Decides by field names alone, because trying nested unions in turn takes exponential time.
  private mutating func recordBranch(for members: [(String, JSONValue)], of union: AvroType) throws(AvroFailure) -> Int? {
    var found: Int?
    for (branch, child) in union.children.enumerated() {
      let type: AvroType = self.types[child]
      try self.charge(for: .object(members))
      guard type.kind == .record, members.allSatisfy({ type.positions[$0.0] != nil }) else { continue }
      try self.charge(type.fields.count / 16)
      let required: Int = members.compactMap { type.positions[$0.0] }.count { type.fields[$0].defaultValue == nil }
      guard required >= type.fields.count(where: { $0.defaultValue == nil }) else { continue }
      if let other: Int = found {
        throw AvroFailure("matches both \(self.types[union.children[other]].label) and \(type.label); wrap it as {\"\(type.label)\": ...}")
      }
      found = branch
    }
    return found
  }

  /// A default belongs to the first branch that it matches.
  private mutating func unionDefault(_ value: JSONValue, _ union: AvroType, depth: Int) throws(AvroFailure) {
    let start: Int = self.output.count
    for branch in union.children.indices {
      do { return try self.branch(branch, of: union, value, depth: depth) } catch { try self.charge(error.byteCount) }
      self.output.removeSubrange(start...)
    }
    throw self.mismatch(value, expected: union.children)
  }

  // MARK: Scalars

  /// Returns whether the value fits the type.
  private mutating func scalar(_ value: JSONValue, as index: Int) -> Bool {
    if self.types[index].logical == .uuid, !self.isInDefault, case .string(let text) = value, AvroLogicalType.parseUUID(text) == nil {
      return false
    }
    let kind: AvroType.Kind = self.types[index].kind
    switch (kind, value) {
    case (.null, .null): break
    case (_, .string) where self.onlyChecks && [.bytes, .fixed, .enum].contains(kind): break
    case (.boolean, .bool(let flag)): self.output.append(flag ? 1 : 0)
    case (.string, .string(let text)): self.sized(text.utf8)
    case (.enum, .string(let text)):
      guard let position: Int = self.types[index].positions[text] else { return false }
      self.long(Int64(position))
    case (.int, _), (.long, _):
      guard let number: Int64 = self.integer(value, as: index), kind == .long || Int32(exactly: number) != nil else { return false }
      self.long(number)
    case (.float, _):
      guard let number: Float = Self.real(value) else { return false }
      withUnsafeBytes(of: number.bitPattern.littleEndian) { self.output += $0 }
    case (.double, _):
      guard let number: Double = Self.real(value) else { return false }
      withUnsafeBytes(of: number.bitPattern.littleEndian) { self.output += $0 }
    case (.bytes, _):
      guard let bytes: [UInt8] = self.binary(value, as: index) else { return false }
      self.sized(bytes)
    case (.fixed, _):
      guard let bytes: [UInt8] = self.binary(value, as: index), bytes.count == self.types[index].size else { return false }
      self.output += bytes
    default: return false
    }
    return true
  }

  private static func numberText(_ value: JSONValue) -> String? { [.integer, .fraction].contains(AvroShape(of: value)) ? value.text : nil }

  private func integer(_ value: JSONValue, as index: Int) -> Int64? {
    if case .integer(let number) = value { return number }
    if self.isInDefault { return nil }
    if case .string(let text) = value { return self.types[index].logical.parseTime(text) }
    return Self.numberText(value).flatMap { AvroDecimal($0)?.integer(scale: 0) }
  }

  private static func real<Real: FloatingPoint & LosslessStringConvertible>(_ value: JSONValue) -> Real? {
    if case .string(let text) = value { return ["NaN", "Infinity", "-Infinity"].contains(text) ? Real(text) : nil }
    guard let text: String = Self.numberText(value), let number: Real = Real(text), number.isFinite else { return nil }
    return number
  }

  private func binary(_ value: JSONValue, as index: Int) -> [UInt8]? {
    let text: String? = if case .string(let text) = value { text } else { nil }
    if self.isInDefault { return text.flatMap { $0.utf16.allSatisfy { $0 < 256 } ? $0.utf16.map { UInt8($0) } : nil } }
    switch self.types[index].logical {
    case .decimal(let precision, let scale):
      let decimal: AvroDecimal? = (text ?? Self.numberText(value)).flatMap(AvroDecimal.init)
      return decimal?.rescaled(to: Int(scale), precision: Int(precision))?.bytes(sizeMin: self.types[index].size)
    case .bigDecimal:
      guard let decimal: AvroDecimal = (text ?? Self.numberText(value)).flatMap(AvroDecimal.init), Int32(exactly: decimal.scale) != nil,
        let bytes: [UInt8] = decimal.bytes(sizeMin: 0)
      else { return nil }
      var inner: AvroEncoder = AvroEncoder(types: [])
      inner.sized(bytes)
      inner.long(Int64(decimal.scale))
      return inner.output
    case .uuid: return text.flatMap(AvroLogicalType.parseUUID)
    case .duration: return text.flatMap(AvroLogicalType.parseDuration)
    case .plain, .date, .time, .timestamp: return text.flatMap(Base64Text.decode)
    }
  }

  private mutating func long(_ value: Int64) {
    var rest: UInt64 = Varint.zigzag(value)
    while rest >= 0x80 {
      self.output.append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    self.output.append(UInt8(rest))
  }

  private mutating func sized(_ bytes: some Collection<UInt8>) {
    self.long(Int64(bytes.count))
    self.output += bytes
  }

  // MARK: Errors

  private mutating func charge(_ steps: Int) throws(AvroFailure) {
    self.steps += steps
    guard self.steps <= SchemaLimits.stepsMax else {
      throw AvroFailure("defaults and unions take more than \(SchemaLimits.stepsMax) steps")
    }
  }

  /// The cost of reading a value without what is nested in it.
  private mutating func charge(for value: JSONValue) throws(AvroFailure) {
    switch value {
    case .string(let text), .numberText(let text): try self.charge(1 + text.utf8.count / 64)
    case .object(let members): try self.charge(members.reduce(64) { $0 + $1.0.utf8.count + 16 } / 64)
    case .null, .bool, .integer, .number, .array: try self.charge(1)
    }
  }

  private func mismatch(_ value: JSONValue, expected: [Int]) -> AvroFailure {
    let shape: AvroShape = AvroShape(of: value)
    let found: String = shape == .object ? "an object" : shape == .array ? "an array" : AvroFailure.excerpt(value.text)
    var names: [String] = expected.prefix(8).map { self.expectation(self.types[$0]) }
    if expected.count > 8 { names.append("another branch") }
    return AvroFailure("expected \(names.isEmpty ? "nothing" : names.joined(separator: " or ")), found \(found)")
  }

  private func expectation(_ type: AvroType) -> String {
    if type.kind == .enum { return "a symbol of \(type.label)" }
    if type.kind == .record { return "the fields of \(type.label)" }
    if !self.isInDefault, let text: String = type.logical.expectation { return text }
    guard type.kind == .bytes || type.kind == .fixed else { return type.label }
    return "\(type.kind == .fixed ? "\(type.size) " : "")bytes in \(self.isInDefault ? "Latin-1" : "base64")"
  }
}
