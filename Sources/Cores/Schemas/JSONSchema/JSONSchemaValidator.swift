import JSON

/// Validates one value. A check returns false for an invalid value and throws if it cannot tell, so `not` never accepts by mistake.
/// The recursive functions pass node indexes and build no messages, to keep their stack frames small.
final class JSONSchemaValidator {
  /// Subschemas applied within each other. A level of a recursive schema usually takes two or three.
  private static let depthMax: Int = 3 * SchemaLimits.nestingMax

  private struct Failure {
    var keyword: String = ""
    var reason: String = ""
    /// From the field up to the root. It grows as the checks return.
    var path: [String] = []
  }

  private let graph: JSONSchemaGraph
  private var budget: JSONSchemaBudget = JSONSchemaBudget()
  private var depth: Int = 0
  private var failure: Failure = Failure()
  /// The path of a thrown error, like that of a failure.
  private var errorPath: [String] = []
  /// A stack of the positions of evaluated members and items. Those of the current schema object begin at `scope`.
  private var evaluated: [Int] = []
  private var scope: Int = 0

  init(_ graph: JSONSchemaGraph) { self.graph = graph }

  func run(_ value: JSONValue) throws(SchemaError) {
    try Self.checkStructure(value, depth: 0)
    do { if try self.check(value, self.graph.root) { return } } catch {
      throw SchemaError("$\(self.errorPath.reversed().joined()): \(error)")
    }
    throw SchemaError("$\(self.failure.path.reversed().joined()): \(self.failure.keyword): \(self.failure.reason)")
  }

  private static func checkStructure(_ value: JSONValue, depth: Int) throws(SchemaError) {
    guard depth < SchemaLimits.nestingMax else { throw SchemaError("more than \(SchemaLimits.nestingMax) nested arrays and objects") }
    switch value {
    case .number(let number) where !number.isFinite: throw SchemaError("\(number) is not a JSON number")
    case .array(let items): for item in items { try Self.checkStructure(item, depth: depth + 1) }
    case .object(let members):
      var seen: Set<JSONSchemaName> = []
      for (name, member) in members {
        guard seen.insert(JSONSchemaName(name)).inserted else { throw SchemaError("duplicate field '\(JSONSchemaName(name))'") }
        try Self.checkStructure(member, depth: depth + 1)
      }
    default: break
    }
  }

  private func fail(_ keyword: String, _ reason: @autoclosure () -> String, field: JSONSchemaName? = nil) -> Bool {
    self.failure = Failure(keyword: keyword, reason: reason(), path: field.map { [".\($0)"] } ?? [])
    return false
  }

  private func child(_ node: Int, _ keyword: String) -> Int? { self.graph.nodes[node][keyword] }
  private func kind(_ node: Int) -> JSONSchemaNode.Kind { self.graph.nodes[node].kind }
  private func list(_ node: Int) -> [Int] { self.graph.nodes[node].list }

  /// Returns the node that `index` refers to.
  private func enter(_ index: Int) throws(SchemaError) -> Int {
    try self.budget.spend(steps: 1)
    self.depth += 1
    guard self.depth <= Self.depthMax else { throw SchemaError("cannot check more than \(Self.depthMax) nested subschemas") }
    if !self.graph[index].isPart { self.scope = self.evaluated.count }
    return self.graph.targets[index]
  }

  private func forget(from mark: Int) { self.evaluated.removeLast(self.evaluated.count - mark) }

  private func check(_ value: JSONValue, _ index: Int?) throws(SchemaError) -> Bool {
    guard let index else { return true }
    let (mark, outer): (Int, Int) = (self.evaluated.count, self.scope)
    let node: Int = try self.enter(index)
    var isValid: Bool = try self.checkRules(value, node)
    if isValid {
      switch self.kind(node) {
      case .allOf, .anyOf, .oneOf: isValid = try self.checkBranches(value, node)
      case .not, .if: isValid = try self.checkCondition(value, node)
      case .array, .object: isValid = try self.checkContents(value, node)
      default: break
      }
    }
    if !isValid { self.forget(from: mark) }
    (self.scope, self.depth) = (outer, self.depth - 1)
    return isValid
  }

  private func checkCondition(_ value: JSONValue, _ node: Int) throws(SchemaError) -> Bool {
    let matches: Bool = try self.check(value, self.child(node, self.kind(node).rawValue))
    if self.kind(node) == .if { return try self.check(value, self.child(node, matches ? "then" : "else")) }
    return !matches || self.fail("not", "the value matches the excluded schema")
  }

  private func checkBranches(_ value: JSONValue, _ node: Int) throws(SchemaError) -> Bool {
    var failures: [Failure] = []
    for branch in self.list(node) where try !self.check(value, branch) {
      if self.kind(node) == .allOf { return false }
      failures.append(self.failure)
    }
    return self.judgeBranches(value, node, failures: failures)
  }

  @inline(never)
  private func judgeBranches(_ value: JSONValue, _ node: Int, failures: [Failure]) -> Bool {
    let matches: Int = self.list(node).count - failures.count
    if self.kind(node) == .oneOf, matches > 1 { return self.fail("oneOf", "the value matches \(matches) alternatives, not exactly one") }
    if self.kind(node) == .allOf || matches > 0 { return true }
    // If only one alternative has the value's type, its failure says the most.
    let close: [Failure] = failures.filter { $0.keyword != "type" || !$0.path.isEmpty }
    if close.isEmpty { return self.fail("type", "\(Self.kind(of: value).rawValue) is not among the allowed types") }
    if close.count > 1 { return self.fail(self.kind(node).rawValue, "the value matches none of the \(failures.count) alternatives") }
    self.failure = close[0]
    return false
  }

  // MARK: Members and items

  /// A subschema to apply to a member or an item.
  private struct Application {
    var keyword: String
    var node: Int
    var value: JSONValue
    var position: Int
  }

  private func checkContents(_ value: JSONValue, _ node: Int) throws(SchemaError) -> Bool {
    guard Self.kind(of: value) == self.kind(node) else { return true }
    var contained: Int = 0
    for isUnevaluated in [false, true] {
      for next in try isUnevaluated ? self.unevaluated(in: value, node) : self.applications(to: value, node) {
        let mark: Int = self.evaluated.count
        let isValid: Bool
        do { isValid = try self.check(next.value, next.node) } catch {
          self.errorPath += Self.path(of: next, in: value)
          throw error
        }
        guard self.record(next, in: value, node, isValid: isValid, mark: mark, contained: &contained) else { return false }
      }
    }
    return try self.checkContains(contained, node)
  }

  private static func path(of application: Application, in value: JSONValue) -> [String] {
    guard case .object(let members) = value else { return ["[\(application.position)]"] }
    return application.keyword == "dependencies" ? [] : [".\(JSONSchemaName(members[application.position].0))"]
  }

  /// Returns whether validation continues.
  @inline(never)
  private func record(_ done: Application, in value: JSONValue, _ node: Int, isValid: Bool, mark: Int, contained: inout Int) -> Bool {
    if done.keyword == "dependencies" { return isValid }
    self.forget(from: mark)
    if done.keyword == "contains" {
      if isValid { contained += 1 }
      if isValid, self.graph.nodes[node].draft == .draft2020 { self.evaluated.append(done.position) }
      return true
    }
    if isValid {
      if done.keyword != "propertyNames" { self.evaluated.append(done.position) }
      return true
    }
    if done.keyword == "propertyNames" || self.graph[done.node].kind == .nothing { self.failure.keyword = done.keyword }
    self.failure.path += Self.path(of: done, in: value)
    return false
  }

  @inline(never)
  private func applications(to value: JSONValue, _ index: Int) throws(SchemaError) -> [Application] {
    let node: JSONSchemaNode = self.graph.nodes[index]
    var result: [Application] = []
    func add(_ keyword: String, _ child: Int?, _ value: JSONValue, _ position: Int) {
      if let child { result.append(Application(keyword: keyword, node: child, value: value, position: position)) }
    }
    if case .array(let items) = value {
      try self.budget.spend(bytes: 4 * items.count)
      let keyword: String = node.rules.isTuple ? "additionalItems" : "items"
      let (rest, contains): (Int?, Int?) = (node[keyword], node["contains"])
      for (position, item) in items.enumerated() {
        let isListed: Bool = position < node.list.count
        add(isListed || node.draft == .draft2020 ? "items" : keyword, isListed ? node.list[position] : rest, item, position)
        add("contains", contains, item, position)
      }
    } else if case .object(let members) = value {
      let (rest, names): (Int?, Int?) = (node["additionalProperties"], node["propertyNames"])
      for (position, (name, member)) in members.enumerated() {
        let count: Int = result.count
        add("properties", node["properties", JSONSchemaName(name)], member, position)
        for pattern in node.namePatterns where try self.graph.matches(name, pattern: pattern, budget: &self.budget) {
          add("patternProperties", node["patternProperties", pattern], member, position)
        }
        if result.count == count { add("additionalProperties", rest, member, position) }
        add("propertyNames", names, .string(name), position)
        add("dependencies", node["dependencies", JSONSchemaName(name)], value, position)
      }
    }
    return result
  }

  @inline(never)
  private func unevaluated(in value: JSONValue, _ node: Int) throws(SchemaError) -> [Application] {
    let keyword: String = self.kind(node) == .array ? "unevaluatedItems" : "unevaluatedProperties"
    guard let child = self.child(node, keyword) else { return [] }
    try self.budget.spend(bytes: 4 * (self.evaluated.count - self.scope))
    let seen: Set<Int> = Set(self.evaluated[self.scope...])
    var contents: [JSONValue] = []
    if case .array(let items) = value { contents = items } else if case .object(let members) = value { contents = members.map { $0.1 } }
    return contents.indices.filter { !seen.contains($0) }.map {
      Application(keyword: keyword, node: child, value: contents[$0], position: $0)
    }
  }

  @inline(never)
  private func checkContains(_ count: Int, _ index: Int) throws(SchemaError) -> Bool {
    let node: JSONSchemaNode = self.graph.nodes[index]
    guard node["contains"] != nil else { return true }
    if count == 0, node.limit("minContains") == nil { return self.fail("contains", "no item matches") }
    return try self.checkLimits(JSONSchemaNumber(count: count), node, isContains: true)
  }

  // MARK: Keywords without subschemas

  private static func kind(of value: JSONValue) -> JSONSchemaNode.Kind {
    switch value {
    case .null: .null
    case .bool: .boolean
    case .integer, .number, .numberText: .number
    case .string: .string
    case .array: .array
    case .object: .object
    }
  }

  private func key(of value: JSONValue) throws(SchemaError) -> [UInt8] {
    // The key of a number can be much shorter than its text.
    try self.budget.spend(bytes: 4 * value.bytes.count)
    return try JSONSchemaText.comparable.bytes(of: value)
  }

  @inline(never)
  private func checkRules(_ value: JSONValue, _ index: Int) throws(SchemaError) -> Bool {
    let node: JSONSchemaNode = self.graph.nodes[index]
    switch node.kind {
    case .nothing: return self.fail("false", "the schema allows no value here")
    case .unsupported: throw SchemaError("cannot check \(node.rules.text?.text ?? "")")
    case .enum, .const: return try node.rules.allowed.contains(self.key(of: value)) || self.fail(node.typeName, "the value is not allowed")
    case Self.kind(of: value): break
    default: return !node.rules.requiresType || self.fail("type", "expected \(node.typeName), found \(Self.kind(of: value).rawValue)")
    }
    switch value {
    case .string(let text):
      if let pattern = node.rules.text, try !self.graph.matches(text, pattern: pattern, budget: &self.budget) {
        return self.fail("pattern", "the text does not match '\(pattern)'")
      }
      if node.rules.limits.isEmpty { return true }
      try self.budget.spend(bytes: text.utf8.count)
      return try self.checkLimits(JSONSchemaNumber(count: text.unicodeScalars.count), node)
    case .array(let items):
      var seen: Set<[UInt8]> = []
      for item in node.rules.requiresUniqueItems ? items : [] where try !seen.insert(self.key(of: item)).inserted {
        return self.fail("uniqueItems", "item \(seen.count) repeats an earlier one")
      }
      return try self.checkLimits(JSONSchemaNumber(count: items.count), node)
    case .object(let members):
      guard try self.checkRequired(members, node) else { return false }
      return try self.checkLimits(JSONSchemaNumber(count: members.count), node)
    default:
      if case .numberText(let text) = value { try self.budget.spend(bytes: text.utf8.count) }
      guard node.rules.requiresInteger || !node.rules.limits.isEmpty, let number = try JSONSchemaNumber(value) else { return true }
      // In draft 4, 1.0 is not an integer.
      if node.rules.requiresInteger, !number.isInteger || node.draft == .draft4 && value.bytes.contains(where: ".eE".utf8.contains) {
        return self.fail("type", "expected integer, found \(JSONSchemaName(value.text))")
      }
      return try self.checkLimits(number, node)
    }
  }

  private func checkRequired(_ members: [(String, JSONValue)], _ node: JSONSchemaNode) throws(SchemaError) -> Bool {
    let names: [JSONSchemaName] = members.map { JSONSchemaName($0.0) }
    for list in node.rules.dependencies + [node.rules.required, names] { try self.budget.spend(bytes: list.reduce(0) { $0 + $1.size }) }
    let present: Set<JSONSchemaName> = Set(names)
    for name in node.rules.required where !present.contains(name) { return self.fail("required", "the field is missing", field: name) }
    for list in node.rules.dependencies where present.contains(list[0]) {
      guard let name = list.first(where: { !present.contains($0) }) else { continue }
      return self.fail(node.draft <= .draft7 ? "dependencies" : "dependentRequired", "'\(list[0])' requires this field", field: name)
    }
    return true
  }

  private func checkLimits(_ number: JSONSchemaNumber, _ node: JSONSchemaNode, isContains: Bool = false) throws(SchemaError) -> Bool {
    for limit in node.rules.limits where limit.keyword.hasSuffix("Contains") == isContains {
      try self.budget.spend(bytes: limit.value.digits.count)
      if limit.keyword == "multipleOf" {
        if try !number.isMultiple(of: limit.value) { return self.fail(limit.keyword, "\(number) is not a multiple of \(limit.value)") }
      } else if number == limit.value {
        if limit.keyword.hasPrefix("exclusive") { return self.fail(limit.keyword, "\(number) is excluded") }
      } else if (number > limit.value) == limit.isUpper {
        return self.fail(limit.keyword, "\(number) is \(limit.isUpper ? "more" : "less") than \(limit.value)")
      }
    }
    return true
  }
}
