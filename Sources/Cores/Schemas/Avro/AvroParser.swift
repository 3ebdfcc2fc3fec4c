import JSON

/// Turns schema texts into types. The spelling of names and the types of defaults are left to `AvroSchema.validate`.
/// The JSON parser's depth limit bounds the recursion.
struct AvroParser {
  private enum State { case mentioned, open, defined }

  private static let typeKeys: [String] = ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"]
  private static let fieldKeys: [String] = ["name", "type", "doc", "default", "order", "aliases"]

  private(set) var types: [AvroType] = AvroType.Kind.primitives.map { AvroType(kind: $0) }
  private(set) var hasForwardReferences: Bool = false
  private var states: [State] = AvroType.Kind.primitives.map { _ in .defined }
  private var named: AvroIndex = AvroIndex()

  /// Returns the top-level type. The text may use the named types of earlier texts.
  mutating func add(_ text: String) throws(AvroFailure) -> Int {
    let start: Int = self.types.count
    let root: Int = try self.type(AvroJSON.parse(text), in: "")
    for index in start..<self.types.count {
      guard self.states[index] == .defined else { throw AvroFailure("unknown type \(self.types[index].label)") }
      guard self.types[index].kind == .union else { continue }
      let branches: [Int] = self.types[index].children
      self.types[index].soleBranches = AvroShape.allCases.map { (shape: AvroShape) -> Int? in
        let matching: [Int] = branches.indices.filter { self.types[branches[$0]].has(shape) }
        return matching.count == 1 ? matching[0] : nil
      }
    }
    return root
  }

  private mutating func append(_ type: AvroType, _ state: State = .defined) -> Int {
    self.types.append(type)
    self.states.append(state)
    return self.types.count - 1
  }

  private mutating func type(_ json: JSONValue, in space: String) throws(AvroFailure) -> Int {
    if case .string(let name) = json { return try self.find(name, in: space) }
    if case .array(let branches) = json { return try self.union(branches, in: space) }
    guard let word: String = json.string("type") else { throw AvroFailure("a type must be a name, an array or an object with a \"type\"") }
    guard let kind: AvroType.Kind = word == "error" ? .record : AvroType.Kind(rawValue: word), kind != .union else {
      return try self.find(word, in: space)
    }
    var type: AvroType = AvroType(kind: kind, isError: word == "error")
    type.properties = json.members(except: kind == .enum ? Self.typeKeys + ["default"] : Self.typeKeys)
    if kind == .fixed {
      guard case .integer(let size)? = json["size"], size >= 0, size <= Int32.max else { throw AvroFailure.invalid("size") }
      type.size = Int(size)
    } else if kind == .array || kind == .map {
      let key: String = kind == .array ? "items" : "values"
      guard let child: JSONValue = json[key] else { throw AvroFailure.invalid(key) }
      type.children = [try self.type(child, in: space)]
    }
    type.logical = AvroLogicalType(json, kind: kind, size: type.size)
    return kind.isNamed ? try self.define(&type, json, in: space) : self.append(type)
  }

  private mutating func find(_ text: String, in space: String) throws(AvroFailure) -> Int {
    if let primitive: Int = AvroType.Kind.primitives.firstIndex(where: { $0.rawValue == text }) { return primitive }
    let name: AvroName = try Self.name(text, in: space)
    if let index: Int = self.named[name.full] ?? self.named[text] { return index }
    self.hasForwardReferences = true
    return self.mention(name)
  }

  private mutating func mention(_ name: AvroName) -> Int {
    let type: AvroType = AvroType(kind: .record, name: name, fullName: name.full)
    self.named[type.label] = self.types.count
    return self.append(type, .mentioned)
  }

  private static func name(_ text: String?, in space: String) throws(AvroFailure) -> AvroName {
    let name: AvroName = AvroName(text ?? "", in: space)
    guard !name.simple.isEmpty else { throw AvroFailure.invalid("name") }
    guard name.space.utf8.count + name.simple.utf8.count <= AvroName.bytesMax else { throw AvroFailure.longName }
    return name
  }

  private mutating func union(_ branches: [JSONValue], in space: String) throws(AvroFailure) -> Int {
    var union: AvroType = AvroType(kind: .union)
    for branch in branches {
      let index: Int = try self.type(branch, in: space)
      guard self.types[index].kind != .union else { throw AvroFailure("a union cannot contain a union") }
      guard union.positions.add(self.types[index].label) else { throw AvroFailure("duplicate union branch \(self.types[index].label)") }
      union.children.append(index)
    }
    return self.append(union)
  }

  private mutating func define(_ type: inout AvroType, _ json: JSONValue, in space: String) throws(AvroFailure) -> Int {
    type.name = try Self.name(json.string("name"), in: json.string("namespace") ?? space)
    let label: String = type.name.full
    if AvroType.Kind.primitives.contains(where: { $0.rawValue == label }) { throw AvroFailure("a type cannot be named \(label)") }
    let index: Int = self.named[label] ?? self.mention(type.name)
    let state: State = self.states[index]
    self.states[index] = .open
    (type.fullName, type.doc) = (self.types[index].fullName, json.string("doc"))
    var aliases: AvroIndex = AvroIndex()
    for text in try json.names("aliases") ?? [] {
      let alias: AvroName = try Self.name(text, in: type.name.space)
      if aliases.add(alias.isIn(type.name.space) ? alias.simple : text) { type.aliases.append(alias) }
    }
    if type.kind == .record { try self.addFields(json, to: &type) }
    if type.kind == .enum { try Self.addSymbols(json, to: &type) }
    if state == .mentioned {
      self.types[index] = type
    } else if state == .open || !self.isSame(type, self.types[index]) {
      throw AvroFailure("type \(label) has two different definitions")
    }
    self.states[index] = .defined
    return index
  }

  private static func addSymbols(_ json: JSONValue, to type: inout AvroType) throws(AvroFailure) {
    guard let symbols: [String] = try json.names("symbols") else { throw AvroFailure.invalid("symbols") }
    for symbol in symbols where !type.positions.add(symbol) { throw AvroFailure("duplicate symbol \(symbol)") }
    (type.symbols, type.defaultSymbol) = (symbols, json.string("default"))
    if let symbol: String = type.defaultSymbol, type.positions[symbol] == nil {
      throw AvroFailure("the default of \(type.label) is not one of its symbols")
    }
  }

  private mutating func addFields(_ json: JSONValue, to type: inout AvroType) throws(AvroFailure) {
    guard case .array(let fields)? = json["fields"] else { throw AvroFailure.invalid("fields") }
    for field in fields {
      guard let name: String = field.string("name") else { throw AvroFailure("a field of \(type.label) has no name") }
      guard name.utf8.count <= AvroName.bytesMax else { throw AvroFailure.longName }
      guard type.positions.add(name) else { throw AvroFailure("duplicate field \(name)") }
      do { type.fields.append(try self.field(name, field, in: type.name.space)) } catch { throw error.within(field: name) }
    }
  }

  private mutating func field(_ name: String, _ json: JSONValue, in space: String) throws(AvroFailure) -> AvroType.Field {
    let type: Int = try self.type(json["type"] ?? .null, in: space)
    let order: String = json.string("order")?.lowercased() ?? "ascending"
    guard ["ascending", "descending", "ignore"].contains(order) else { throw AvroFailure.invalid("order") }
    var defaultValue: JSONValue? = json["default"]
    if [.float, .double].contains(self.types[type].kind), case .string(let text)? = defaultValue, let number: Double = Double(text) {
      defaultValue = AvroJSON.double(number)
    }
    var seen: AvroIndex = AvroIndex()
    let aliases: [String] = try json.names("aliases")?.filter { seen.add($0) } ?? []
    return AvroType.Field(
      name: name, type: type, doc: json.string("doc"), defaultValue: defaultValue, order: order, aliases: aliases,
      properties: json.members(except: Self.fieldKeys))
  }

  /// Two references often both define a type that they share. The definitions must describe the same data.
  private func isSame(_ a: AvroType, _ b: AvroType) -> Bool {
    func same(_ a: Int, _ b: Int) -> Bool { a == b || !self.types[a].kind.isNamed && self.isSame(self.types[a], self.types[b]) }
    guard a.kind == b.kind, a.size == b.size, a.logical == b.logical, a.symbols.elementsEqual(b.symbols, by: AvroIndex.same),
      a.children.elementsEqual(b.children, by: same)
    else { return false }
    return a.fields.elementsEqual(b.fields) {
      AvroIndex.same($0.name, $1.name) && $0.defaultValue == $1.defaultValue && same($0.type, $1.type)
    }
  }
}

extension AvroFailure {
  fileprivate static var longName: AvroFailure { AvroFailure("a name has more than \(AvroName.bytesMax) bytes") }

  fileprivate static func invalid(_ key: String) -> AvroFailure { AvroFailure("\"\(key)\" is missing or invalid") }
}

extension JSONValue {
  fileprivate func string(_ key: String) -> String? {
    guard case .string(let text)? = self[key] else { return nil }
    return text
  }

  fileprivate func names(_ key: String) throws(AvroFailure) -> [String]? {
    guard let value: JSONValue = self[key] else { return nil }
    guard case .array(let items) = value else { throw AvroFailure.invalid(key) }
    return try items.map { (item: JSONValue) throws(AvroFailure) -> String in
      guard case .string(let text) = item else { throw AvroFailure.invalid(key) }
      guard text.utf8.count <= AvroName.bytesMax else { throw AvroFailure.longName }
      return text
    }
  }

  fileprivate func members(except keys: [String]) -> [(String, JSONValue)] {
    guard case .object(let members) = self else { return [] }
    return members.filter { !keys.contains($0.0) }
  }
}
