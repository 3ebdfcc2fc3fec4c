/// Applies Confluent's compatibility rules to one pair of nodes. Confluent ignores changes to some keywords. Such a change is
/// accepted if the reader evidently allows as much as the writer, and is undecidable otherwise.
final class JSONSchemaDiff {
  typealias Pair = JSONSchemaComparison.Pair

  enum Finding {
    case broken(rule: String, explanation: String)
    /// The findings of two subschemas.
    case nested(Pair)
  }

  let comparison: JSONSchemaComparison
  let writers: JSONSchemaGraph
  let readers: JSONSchemaGraph
  let writer: JSONSchemaNode
  let reader: JSONSchemaNode
  private let pair: Pair
  private var findings: [(String, Finding)] = []

  init(_ pair: Pair, in comparison: JSONSchemaComparison) {
    (self.pair, self.comparison) = (pair, comparison)
    (self.writers, self.readers) = pair.isSwapped ? (comparison.reader, comparison.writer) : (comparison.writer, comparison.reader)
    (self.writer, self.reader) = (self.writers[pair.writer], self.readers[pair.reader])
  }

  /// The findings, with their paths from this pair.
  func run() throws(SchemaError) -> [(String, Finding)] {
    try self.comparison.budget.spend(bytes: self.writer.size + self.reader.size)
    if self.pair.isExact {
      if try !self.isUnchanged() { self.undecidable("", "the schema changed") }
    } else if self.writer.kind.isCombined, self.reader.kind.isCombined {
      try self.compareCombined()
    } else if self.writer.kind != self.reader.kind {
      try self.compareKinds()
    } else {
      try self.compareKeywords()
      self.compareLimits()
    }
    // A pattern that ran out of steps ends the whole comparison.
    try self.comparison.budget.spend()
    return self.findings
  }

  func add(_ rule: String, _ path: String, _ explanation: String) {
    if self.comparison.tolerated.contains(rule) { return }
    self.findings.append((path, .broken(rule: rule, explanation: explanation)))
  }

  func undecidable(_ path: String, _ reason: String) {
    self.add(Incompatibility.undecidable, path, "cannot tell whether the reader accepts all of the writer's values: \(reason)")
  }

  /// A missing subschema allows anything.
  private func pair(_ writer: Int?, _ reader: Int?, isExact: Bool = false) -> Pair {
    Pair(
      writer: self.writers.targets[writer ?? JSONSchemaGraph.anything], reader: self.readers.targets[reader ?? JSONSchemaGraph.anything],
      isSwapped: self.pair.isSwapped, isExact: isExact)
  }

  func fits(_ writer: Int?, _ reader: Int?, isExact: Bool = false) throws(SchemaError) -> Bool {
    try self.comparison.holds(self.pair(writer, reader, isExact: isExact))
  }

  /// Like `fits`, and reports why not.
  @discardableResult
  func descend(_ writer: Int?, _ reader: Int?, _ path: String) throws(SchemaError) -> Bool {
    if try self.fits(writer, reader) { return true }
    self.findings.append((path, .nested(self.pair(writer, reader))))
    return false
  }

  private func isUnchanged() throws(SchemaError) -> Bool {
    guard self.writer.kind == self.reader.kind, self.writer.rules == self.reader.rules, self.writer.slots == self.reader.slots,
      self.writer.list.count == self.reader.list.count
    else { return false }
    for (old, new) in zip(self.writer.list, self.reader.list) where try !self.fits(old, new, isExact: true) { return false }
    for slot in self.writer.slots where try !self.fits(self.writer.children[slot], self.reader.children[slot], isExact: true) {
      return false
    }
    return true
  }

  private func compareKinds() throws(SchemaError) {
    if self.writer.kind == .nothing || self.reader.kind == .anything || self.writer.isConnectBytes && self.reader.isConnectBytes { return }
    var options: [(Int, Int)] = []
    if self.reader.kind.isCombined, self.reader.kind != .allOf || self.reader.list.count == 1 {
      options = self.reader.list.map { (self.pair.writer, $0) }
    } else if self.writer.kind.isCombined, self.writer.kind == .allOf || self.writer.list.count == 1 {
      options = self.writer.list.map { ($0, self.pair.reader) }
    }
    // Asking for all options at once saves a comparison of this pair for each one that fails.
    var hasFit: Bool = false
    for (old, new) in options where try self.fits(old, new) { hasFit = true }
    if hasFit { return }
    for node in [self.reader, self.writer] where node.kind == .unsupported { return self.undecidable("", node.rules.text?.text ?? "") }
    self.add(
      "TYPE_CHANGED", "",
      "the writer has \(Self.describe(self.writer, self.writers)) and the reader has \(Self.describe(self.reader, self.readers))")
  }

  private static func describe(_ node: JSONSchemaNode, _ graph: JSONSchemaGraph) -> String {
    guard node.kind.isCombined, node.list.count <= 8 else { return node.typeName }
    return "\(node.typeName)(\(node.list.map { graph[$0].typeName }.joined(separator: ", ")))"
  }

  private func compareKeywords() throws(SchemaError) {
    let (old, new): (JSONSchemaNode.Rules, JSONSchemaNode.Rules) = (self.writer.rules, self.reader.rules)
    switch self.reader.kind {
    case .object: try self.compareObjects()
    case .array: try self.compareArrays()
    case .string:
      guard let pattern = new.text, pattern != old.text else { return }
      self.add(old.text == nil ? "PATTERN_ADDED" : "PATTERN_CHANGED", "pattern", "only the reader requires the pattern '\(pattern)'")
    case .number:
      if new.requiresInteger, !old.requiresInteger { self.add("TYPE_NARROWED", "", "the writer has number and the reader has integer") }
    case .enum, .const:
      guard let lost = old.allowed.subtracting(new.allowed).min(by: { $0.lexicographicallyPrecedes($1) }) else { return }
      let rule: String = new.allowed.isSubset(of: old.allowed) ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED"
      self.add(rule, self.reader.typeName, "the reader does not allow \(JSONSchemaName(String(decoding: lost, as: UTF8.self)))")
    case .not:
      let inner: Pair = self.pair(self.writer["not"], self.reader["not"])
      if try self.comparison.holds(Pair(writer: inner.reader, reader: inner.writer, isSwapped: !inner.isSwapped)) { return }
      self.add("NOT_TYPE_EXTENDED", "not", "the reader excludes values that the writer does not")
    case .if:
      for keyword in ["if", "then", "else"] where try !self.fits(self.writer[keyword], self.reader[keyword], isExact: keyword == "if") {
        self.undecidable(keyword, "'\(keyword)' changed")
      }
    case .unsupported: if try !self.isUnchanged() { self.undecidable("", new.text?.text ?? "") }
    default: break
    }
  }

  /// Such as `MAX_LENGTH` for `maxLength`.
  static func ruleName(of keyword: String) -> String { keyword.map { $0.isUppercase ? "_\($0)" : $0.uppercased() }.joined() }

  private func compareLimits() {
    func limits(of node: JSONSchemaNode) -> [JSONSchemaNode.Limit] {
      guard node["contains"] != nil, node.limit("minContains") == nil else { return node.rules.limits }
      return node.rules.limits + [JSONSchemaNode.Limit(keyword: "minContains", value: JSONSchemaNumber(count: 1))]
    }
    for limit in limits(of: self.reader) {
      let old: JSONSchemaNumber? = limits(of: self.writer).first { $0.keyword == limit.keyword }?.value
      var change: String = "_ADDED"
      if let old, limit.keyword == "multipleOf" {
        do { if try old.isMultiple(of: limit.value) { continue } } catch { return self.undecidable(limit.keyword, error.description) }
        change = (try? limit.value.isMultiple(of: old)) == true ? "_EXPANDED" : "_CHANGED"
      } else if let old {
        if limit.isUpper ? old <= limit.value : old >= limit.value { continue }
        change = limit.isUpper ? "_DECREASED" : "_INCREASED"
      } else if self.reader.draft == .draft4, limit.keyword.hasPrefix("exclusive") {
        // Draft 4 only flags a bound as exclusive. If the bound moved, its own rule decides.
        if self.writer.limit(limit.isUpper ? "maximum" : "minimum") != limit.value { continue }
      }
      let explanation: String = "\(limit.keyword) is \(old?.description ?? "not set") in the writer and \(limit.value) in the reader"
      self.add(Self.ruleName(of: limit.keyword) + change, limit.keyword, explanation)
    }
  }
}
