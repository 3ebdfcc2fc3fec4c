import JSON

/// Checks the keywords of every reachable subschema and builds the graph.
final class JSONSchemaCompiler {
  private typealias Node = JSONSchemaNode
  private typealias Source = JSONSchemaSource

  private var resolver: JSONSchemaResolver
  private var graph: JSONSchemaGraph = JSONSchemaGraph()
  private var indexes: [Node: Int] = [:]
  /// The targets of references. They are compiled one after another, so a chain of references needs no stack.
  private var targets: [Source] = []
  private var patternBudget: JSONSchemaBudget = JSONSchemaBudget()

  init(_ resolver: JSONSchemaResolver) { self.resolver = resolver }

  func run() throws(SchemaError) -> JSONSchemaGraph {
    _ = (self.add(Node(kind: .anything)), self.add(Node(kind: .nothing)))
    self.graph.root = try self.compile(self.resolver.root)
    var compiled: [Int] = []
    while compiled.count < self.targets.count { compiled.append(try self.compile(self.targets[compiled.count])) }
    var ends: [Int] = self.graph.nodes.enumerated().map { $1.kind == .reference ? compiled[$1.list[0]] : $0 }
    for start in ends.indices {
      var (end, chain): (Int, [Int]) = (start, [])
      while self.graph.nodes[end].kind == .reference {
        guard chain.count < ends.count else { throw self.targets[self.graph.nodes[end].list[0]].error("$ref refers only to itself") }
        chain.append(end)
        end = ends[end]
      }
      for index in chain { ends[index] = end }
    }
    self.graph.targets = ends
    return self.graph
  }

  private func add(_ node: Node, isPart: Bool = false) -> Int {
    var node: Node = node
    node.isPart = isPart
    if let index = self.indexes[node] { return index }
    self.indexes[node] = self.graph.nodes.count
    self.graph.nodes.append(node)
    return self.graph.nodes.count - 1
  }

  /// Compiles the subschemas first, so that only this small function recurses.
  private func compile(_ source: Source) throws(SchemaError) -> Int {
    if let node = source.node { return node }
    if let flag = source.flag { return flag ? JSONSchemaGraph.anything : JSONSchemaGraph.nothing }
    guard source.isObject else { throw source.error("a schema must be an object or a boolean") }
    var fingerprint: UInt64 = 0
    for child in source.isOnlyReference ? [] : source.subschemas(includesDefinitions: false) {
      let index: Int = try self.compile(child)
      fingerprint = Self.mix(Array(child.name.text.utf8), into: fingerprint &+ self.graph.nodes[index].fingerprint)
    }
    return try self.build(source, fingerprint: fingerprint)
  }

  private static func mix(_ bytes: [UInt8], into hash: UInt64) -> UInt64 { bytes.reduce(hash) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 } }

  @inline(never)
  private func build(_ source: Source, fingerprint: UInt64) throws(SchemaError) -> Int {
    try self.resolver.budget.spend(steps: 2)
    var parts: [Node] = []
    for keyword in ["$ref", "$recursiveRef", "$dynamicRef"] {
      if let reference = source[keyword] { parts.append(try self.reference(reference)) }
    }
    // Types come last, because `unevaluatedProperties` and `unevaluatedItems` need the results of the other parts.
    if !source.isOnlyReference, !source.members.isEmpty { parts += try self.untypedParts(source) + self.typedParts(source) }
    var node: Node = parts.first ?? Node(kind: .anything)
    if parts.count > 1 { node = Node(kind: .allOf, list: parts.map { self.add($0, isPart: true) }) }
    node.hasDefault = source["default"] != nil
    if case .string("bytes")? = source["connect.type"]?.value { node.isConnectBytes = true }
    node.fingerprint = fingerprint
    for keyword in ["$ref", "title", "description", "type", "const", "enum", "required", "pattern"] {
      guard let bytes = source[keyword]?.value.bytes else { continue }
      try self.resolver.budget.spend(bytes: bytes.count)
      node.fingerprint = Self.mix(bytes, into: node.fingerprint)
    }
    let index: Int = self.add(node)
    source.node = index
    return index
  }

  private func reference(_ source: Source) throws(SchemaError) -> Node {
    let text: String = try source.string()
    var node: Node = Node(kind: .unsupported)
    guard let target = try self.resolver.target(of: source) else {
      node.rules.text = JSONSchemaName("\(source.name) '\(text)': meta-schemas are not built in")
      return node
    }
    // A dynamic reference with one possible target is an ordinary one.
    let anchors: [Source] =
      source.name.text == "$ref" ? [] : self.resolver.dynamicAnchors[String(text.drop { $0 != "#" }.dropFirst())] ?? []
    try self.resolver.budget.spend(steps: anchors.count)
    guard anchors.count > 1, anchors.contains(where: { $0 === target }) else { return self.link(to: target) }
    node.rules.text = JSONSchemaName("\(source.name) '\(text)': it has several possible targets")
    node.list = anchors.map { self.add(self.link(to: $0)) }
    return node
  }

  private func link(to source: Source) -> Node {
    let number: Int = source.target ?? self.targets.count
    if source.target == nil { self.targets.append(source) }
    source.target = number
    return Node(kind: .reference, list: [number])
  }

  private func untypedParts(_ source: Source) throws(SchemaError) -> [Node] {
    var parts: [Node] = []
    for kind: Node.Kind in [.enum, .const, .allOf, .anyOf, .oneOf, .not, .if] {
      guard let member = source[kind.rawValue] else { continue }
      var node: Node = Node(kind: kind)
      switch kind {
      case .enum:
        guard case .array(let values) = member.value else { throw member.error("expected an array") }
        for value in values { node.rules.allowed.insert(try JSONSchemaText.comparable.bytes(of: value)) }
      case .const: node.rules.allowed = [try JSONSchemaText.comparable.bytes(of: member.value)]
      case .not: try self.attach(member, as: "not", to: &node)
      case .if: for keyword in ["if", "then", "else"] { try self.attach(source[keyword], as: keyword, to: &node) }
      default: node.list = try member.items().map(self.compile)
      }
      parts.append(node)
    }
    return parts
  }

  private func typedParts(_ source: Source) throws(SchemaError) -> [Node] {
    let all: [Node] = try [
      self.array(source), self.object(source), self.number(source), self.string(source), Node(kind: .null), Node(kind: .boolean),
    ]
    var (declared, parts): ([Node], [Node]) = ([], [])
    if let type = source["type"] {
      for item in type.isArray ? type.children : [type] {
        let name: String = try item.string()
        guard var node = all.first(where: { $0.typeName == (name == "integer" ? "number" : name) }) else {
          throw item.error("unknown type '\(JSONSchemaName(name))'")
        }
        (node.rules.requiresType, node.rules.requiresInteger) = (true, name == "integer")
        if !declared.contains(where: { $0.typeName == name }) { declared.append(node) }
      }
      parts = type.isArray ? [Node(kind: .anyOf, list: declared.map { self.add($0, isPart: true) })] : declared
    }
    for node in all where !declared.contains(where: { $0.kind == node.kind }) {
      if Self.keywords(of: node.kind).contains(where: { source[$0] != nil }) { parts.append(node) }
    }
    return parts
  }

  private static func keywords(of kind: Node.Kind) -> [String] {
    switch kind {
    case .string: ["minLength", "maxLength", "pattern"]
    case .number: ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]
    case .array: ["items", "prefixItems", "additionalItems", "unevaluatedItems", "minItems", "maxItems", "uniqueItems", "contains"]
    case .object:
      [
        "properties", "patternProperties", "additionalProperties", "unevaluatedProperties", "propertyNames", "required", "minProperties",
        "maxProperties", "dependencies", "dependentRequired", "dependentSchemas",
      ]
    default: []
    }
  }

  private func attach(_ source: Source?, as keyword: String, isNamed: Bool = false, to node: inout Node) throws(SchemaError) {
    guard let source else { return }
    let slot: Node.Slot = Node.Slot(keyword: keyword, name: isNamed ? source.name : JSONSchemaName(""))
    node.slots.append(slot)
    node.children[slot] = try self.compile(source)
  }

  private func node(_ kind: Node.Kind, counts: [String], of source: Source) throws(SchemaError) -> Node {
    var node: Node = Node(kind: kind, draft: source.draft)
    for keyword in counts {
      guard let member = source[keyword] else { continue }
      guard let value = try JSONSchemaNumber(member.value), value.isInteger else { throw member.error("expected an integer") }
      node.rules.limits.append(Node.Limit(keyword: keyword, value: value))
    }
    return node
  }

  private func pattern(_ text: String, at source: Source) throws(SchemaError) -> JSONSchemaName {
    let name: JSONSchemaName = JSONSchemaName(text)
    guard self.graph.patterns[name] == nil else { return name }
    do { self.graph.patterns[name] = try JSONSchemaPattern(text, budget: &self.patternBudget) } catch {
      throw source.error("invalid regular expression: \(error)")
    }
    return name
  }

  private func string(_ source: Source) throws(SchemaError) -> Node {
    var node: Node = try self.node(.string, counts: ["maxLength", "minLength"], of: source)
    if let member = source["pattern"] { node.rules.text = try self.pattern(member.string(), at: member) }
    return node
  }

  private func number(_ source: Source) throws(SchemaError) -> Node {
    var node: Node = Node(kind: .number, draft: source.draft)
    for keyword in Self.keywords(of: .number) {
      guard let member = source[keyword] else { continue }
      var value: JSONValue = member.value
      if source.draft == .draft4, keyword.hasPrefix("exclusive") {
        guard let flag = member.flag else { throw member.error("expected a boolean in draft 4") }
        guard flag, let bound = source[keyword == "exclusiveMinimum" ? "minimum" : "maximum"] else { continue }
        value = bound.value
      }
      guard let number = try JSONSchemaNumber(value) else { throw member.error("expected a number") }
      if keyword == "multipleOf", number <= JSONSchemaNumber(count: 0) { throw member.error("expected a positive number") }
      node.rules.limits.append(Node.Limit(keyword: keyword, value: number))
    }
    return node
  }

  private func array(_ source: Source) throws(SchemaError) -> Node {
    let counts: [String] = ["maxItems", "minItems"] + (source["contains"] == nil ? [] : ["maxContains", "minContains"])
    var node: Node = try self.node(.array, counts: counts, of: source)
    if let member = source["uniqueItems"] {
      guard let flag = member.flag else { throw member.error("expected a boolean") }
      node.rules.requiresUniqueItems = flag
    }
    let isModern: Bool = source.draft == .draft2020
    let tuple: Source? = isModern ? source["prefixItems"] : source["items"].flatMap { $0.isArray ? $0 : nil }
    node.list = try tuple?.items().map(self.compile) ?? []
    node.rules.isTuple = tuple != nil || isModern && source["items"]?.flag != nil
    if !node.rules.isTuple { try self.attach(source["items"], as: "items", to: &node) }
    try self.attach(source[isModern && node.rules.isTuple ? "items" : "additionalItems"], as: "additionalItems", to: &node)
    for keyword in ["contains", "unevaluatedItems"] { try self.attach(source[keyword], as: keyword, to: &node) }
    return node
  }

  private func object(_ source: Source) throws(SchemaError) -> Node {
    var node: Node = try self.node(.object, counts: ["maxProperties", "minProperties"], of: source)
    node.rules.required = try source["required"]?.names() ?? []
    for keyword in ["properties", "patternProperties", "dependencies", "dependentRequired", "dependentSchemas"] {
      guard let member = source[keyword] else { continue }
      guard member.isObject else { throw member.error("expected an object") }
      for child in member.children {
        if keyword == "dependentRequired" || keyword == "dependencies" && child.isArray {
          node.rules.dependencies.append([child.name] + (try child.names()))
        } else {
          try self.attach(child, as: keyword == "dependentSchemas" ? "dependencies" : keyword, isNamed: true, to: &node)
        }
        if keyword == "patternProperties" { node.namePatterns.append(try self.pattern(child.name.text, at: child)) }
      }
    }
    for keyword in ["additionalProperties", "unevaluatedProperties", "propertyNames"] {
      try self.attach(source[keyword], as: keyword, to: &node)
    }
    return node
  }
}
