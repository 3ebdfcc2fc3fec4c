/// Adds the declarations of one .proto text to a tree. It checks only the grammar.
struct ProtobufParser {
  var tree: ProtobufTree
  var lexer: ProtobufLexer

  mutating func parse(file: Int) throws(SchemaError) {
    guard !self.lexer.token.isEmpty else { throw SchemaError("the schema is empty") }
    if self.lexer.token == "syntax" || self.lexer.token == "edition" {
      let keyword: String = try self.lexer.advance()
      try self.lexer.expect("=")
      let name: String = try self.lexer.text()
      guard let syntax: ProtobufSyntax = ProtobufSyntax(rawValue: name), syntax.isEdition == (keyword == "edition") else {
        throw self.lexer.failure("unsupported \(keyword) '\(name.prefix(40))'")
      }
      self.tree.nodes[file].syntax = syntax
      try self.lexer.expect(";")
    }
    while !self.lexer.token.isEmpty {
      if try self.optionStatement(of: file) { continue }
      if try self.definition(in: file) { continue }
      if self.tree.nodes[file].name.isEmpty, try self.lexer.take("package") {
        self.tree.nodes[file].name = try self.lexer.dottedName()
        try self.lexer.expect(";")
      } else if try self.lexer.take("import") {
        let label: ProtobufLabel? = try self.label([.public, .weak, .option])
        let id: Int = try self.tree.add(.dependency, self.lexer.text(), to: file)
        self.tree.nodes[id].label = label
        try self.lexer.expect(";")
      } else if try self.lexer.take("service") {
        let id: Int = try self.open(.service, in: file)
        while try self.hasMember(in: id) { try self.method(of: id) }
      } else {
        throw self.lexer.expected("a declaration")
      }
    }
  }

  private mutating func label(_ allowed: [ProtobufLabel]) throws(SchemaError) -> ProtobufLabel? {
    for label in allowed where try self.lexer.take(label.rawValue) { return label }
    return nil
  }

  private mutating func open(_ kind: ProtobufNode.Kind, in parent: Int, label: ProtobufLabel? = nil) throws(SchemaError) -> Int {
    let id: Int = try self.tree.add(kind, self.lexer.identifier(), to: parent)
    self.tree.nodes[id].label = label
    try self.lexer.expect("{")
    return id
  }

  /// Reads options up to the next member of a block. False after the closing brace.
  private mutating func hasMember(in id: Int) throws(SchemaError) -> Bool {
    while try self.optionStatement(of: id) {}
    return try !self.lexer.take("}")
  }

  /// Reads what both a file and a message may contain.
  private mutating func definition(in parent: Int) throws(SchemaError) -> Bool {
    let hasVisibility: Bool = try self.tree.syntax(of: parent) == .edition2024 ? ["message", "enum"].contains(self.lexer.peek()) : false
    let label: ProtobufLabel? = try self.label(hasVisibility ? [.local, .export] : [])
    if try self.lexer.take("message") {
      try self.messageBody(self.open(.message, in: parent, label: label))
    } else if try self.lexer.take("enum") {
      try self.enumBody(self.open(.enumeration, in: parent, label: label))
    } else if try self.lexer.take("extend") {
      let extendee: String = try self.lexer.dottedName()
      try self.lexer.expect("{")
      while try !self.lexer.take("}") { if try !self.lexer.take(";") { try self.field(in: parent, extendee: extendee) } }
    } else {
      return false
    }
    return true
  }

  private mutating func messageBody(_ id: Int) throws(SchemaError) {
    var entries: [Int] = []
    while try self.hasMember(in: id) {
      if try self.definition(in: id) { continue }
      if try self.reserved(in: id) { continue }
      if try self.lexer.take("extensions") {
        try self.ranges(.extensionRange, in: id)
      } else if try self.lexer.take("oneof") {
        let oneof: Int = try self.open(.oneof, in: id)
        while try self.hasMember(in: oneof) { try self.field(in: id, oneof: oneof) }
      } else if self.lexer.token == "map", try self.lexer.peek() == "<" {
        entries.append(try self.map(in: id))
      } else {
        try self.field(in: id)
      }
    }
    // Unlike protoc, Confluent counts map entries after the declared messages. Message indexes depend on it.
    self.tree.nodes[id].children += entries
  }

  private mutating func enumBody(_ id: Int) throws(SchemaError) {
    while try self.hasMember(in: id) {
      if try self.reserved(in: id) { continue }
      _ = try self.numbered(.constant, in: id)
      try self.lexer.expect(";")
    }
  }

  /// `name = 1 [options]`
  private mutating func numbered(_ kind: ProtobufNode.Kind, in parent: Int) throws(SchemaError) -> Int {
    let id: Int = try self.tree.add(kind, self.lexer.identifier(), to: parent)
    try self.lexer.expect("=")
    self.tree.nodes[id].number = try self.lexer.int32()
    for option in try self.optionList() {
      if kind != .constant, option.path == ["default"] {
        self.tree.nodes[id].defaultValue = option.value
      } else if kind != .constant, option.path == ["json_name"], case .string(let name) = option.value {
        self.tree.nodes[id].jsonName = String(decoding: name, as: UTF8.self)
      } else {
        self.tree.nodes[id].options.append(option)
      }
    }
    return id
  }

  private mutating func setType(_ name: String, label: ProtobufLabel?, of id: Int) {
    self.tree.nodes[id].fieldKind = ProtobufKind(scalar: name) ?? .message
    self.tree.nodes[id].typeName = name
    self.tree.nodes[id].label = label
  }

  private mutating func field(in parent: Int, oneof: Int? = nil, extendee: String = "") throws(SchemaError) {
    let label: ProtobufLabel? = try self.label([.optional, .required, .repeated])
    let type: String = try self.lexer.dottedName()
    let id: Int = try self.numbered(extendee.isEmpty ? .field : .extensionField, in: parent)
    self.setType(type, label: label, of: id)
    self.tree.nodes[id].oneof = oneof
    self.tree.nodes[id].extendeeName = extendee
    guard type == "group", try self.lexer.take("{") else { return try self.lexer.expect(";") }
    let name: String = self.tree.nodes[id].name
    self.tree.nodes[id].fieldKind = .group
    self.tree.nodes[id].typeName = name
    self.tree.nodes[id].name = name.lowercased()
    try self.messageBody(self.tree.add(.message, name, to: parent))
  }

  /// Returns the entry type, which the caller adds to the children of `parent`.
  private mutating func map(in parent: Int) throws(SchemaError) -> Int {
    try self.lexer.expect("map")
    try self.lexer.expect("<")
    let key: String = try self.lexer.dottedName()
    try self.lexer.expect(",")
    let value: String = try self.lexer.dottedName()
    try self.lexer.expect(">")
    let id: Int = try self.numbered(.field, in: parent)
    try self.lexer.expect(";")
    let name: String = ProtobufTree.entryName(ofMap: self.tree.nodes[id].name)
    self.setType(name, label: .repeated, of: id)
    let entry: Int = try self.tree.add(.message, name, to: parent)
    self.tree.nodes[entry].options = [ProtobufOption(path: ["map_entry"], value: .word("true"))]
    for (number, name, type) in [(1, "key", key), (2, "value", value)] {
      let field: Int = try self.tree.add(.field, name, to: entry)
      self.tree.nodes[field].number = number
      self.setType(type, label: self.tree.syntax(of: id) == .proto2 ? .optional : nil, of: field)
    }
    return self.tree.nodes[parent].children.removeLast()
  }

  private mutating func reserved(in parent: Int) throws(SchemaError) -> Bool {
    guard try self.lexer.take("reserved") else { return false }
    try self.ranges(.reservedRange, in: parent)
    return true
  }

  private mutating func ranges(_ kind: ProtobufNode.Kind, in parent: Int) throws(SchemaError) {
    let first: Int = self.tree.nodes.count
    repeat {
      if kind == .reservedRange, self.lexer.token == "\"" || ProtobufLexer.isIdentifier(self.lexer.token) {
        try self.tree.add(.reservedName, self.lexer.token == "\"" ? self.lexer.text() : self.lexer.advance(), to: parent)
        continue
      }
      let id: Int = try self.tree.add(kind, "", to: parent)
      let start: Int = try self.lexer.int32()
      self.tree.nodes[id].number = start
      self.tree.nodes[id].last =
        try !self.lexer.take("to") ? start : self.lexer.take("max") ? self.tree.numberMax(in: parent) : self.lexer.int32()
    } while try self.lexer.take(",")
    let options: [ProtobufOption] = kind == .extensionRange ? try self.optionList() : []
    guard options.isEmpty || self.tree.nodes.count - first <= 8 else { throw self.lexer.failure("more than 8 ranges share options") }
    for id in first..<self.tree.nodes.count { self.tree.nodes[id].options = options }
    try self.lexer.expect(";")
  }

  private mutating func method(of service: Int) throws(SchemaError) {
    try self.lexer.expect("rpc")
    let id: Int = try self.tree.add(.method, self.lexer.identifier(), to: service)
    for isResponse in [false, true] {
      if isResponse { try self.lexer.expect("returns") }
      try self.lexer.expect("(")
      let argument: Int = try self.tree.add(.argument, "", to: id)
      self.tree.nodes[argument].label = try self.label([.stream])
      self.tree.nodes[argument].typeName = try self.lexer.dottedName()
      try self.lexer.expect(")")
    }
    guard try self.lexer.take("{") else { return try self.lexer.expect(";") }
    if try self.hasMember(in: id) { throw self.lexer.expected("an option") }
  }

  /// Also reads an empty statement.
  private mutating func optionStatement(of id: Int) throws(SchemaError) -> Bool {
    guard try self.lexer.take("option") else { return try self.lexer.take(";") }
    let options: [ProtobufOption] = try self.option()
    self.tree.nodes[id].options += options
    try self.lexer.expect(";")
    return true
  }

  private mutating func optionList() throws(SchemaError) -> [ProtobufOption] {
    guard try self.lexer.take("[") else { return [] }
    var options: [ProtobufOption] = []
    repeat { options += try self.option() } while try self.lexer.take(",")
    try self.lexer.expect("]")
    return options
  }

  private mutating func option() throws(SchemaError) -> [ProtobufOption] {
    var path: [String] = []
    repeat { path.append(try self.optionName("(", ")")) } while try self.lexer.take(".")
    try self.lexer.expect("=")
    return try self.values(of: path, depth: path.count)
  }

  private mutating func optionName(_ open: String, _ close: String) throws(SchemaError) -> String {
    guard try self.lexer.take(open) else { return try self.lexer.identifier() }
    var name: String = try self.lexer.dottedName()
    if try self.lexer.take("/") { name += try "/" + self.lexer.dottedName() }
    try self.lexer.expect(close)
    return "[\(name)]"
  }

  private mutating func values(of path: [String], depth: Int) throws(SchemaError) -> [ProtobufOption] {
    guard depth <= ProtobufOption.nestingMax else {
      throw self.lexer.failure("an option is nested more than \(ProtobufOption.nestingMax) deep")
    }
    guard try self.lexer.take("[") else { return [ProtobufOption(path: path, value: try self.value(depth: depth))] }
    var options: [ProtobufOption] = []
    while try !self.lexer.take("]") {
      options.append(ProtobufOption(path: path, value: try self.value(depth: depth)))
      if self.lexer.token != "]" { try self.lexer.expect(",") }
    }
    return options
  }

  private mutating func value(depth: Int) throws(SchemaError) -> ProtobufOption.Value {
    if self.lexer.token == "\"" { return .string(try self.lexer.string()) }
    guard self.lexer.token == "{" || self.lexer.token == "<" else { return .word(try self.lexer.word()) }
    let close: String = try self.lexer.advance() == "{" ? "}" : ">"
    var members: [ProtobufOption] = []
    while try !self.lexer.take(close) {
      let name: String = try self.optionName("[", "]")
      _ = try self.lexer.take(":")
      members += try self.values(of: [name], depth: depth + 1)
      _ = try self.lexer.take(self.lexer.token == ";" ? ";" : ",")
    }
    return .message(members)
  }
}
