/// The rules for objects and arrays. A content model is open if it allows any undeclared property or item, closed if it allows none,
/// and partially open if it has a schema for them.
extension JSONSchemaDiff {
  func compareObjects() throws(SchemaError) {
    let wasRequired: Set<JSONSchemaName> = Set(self.writer.rules.required)
    let nowRequired: Set<JSONSchemaName> = Set(self.reader.rules.required)
    for name in self.reader.rules.required where !wasRequired.contains(name) {
      // Confluent applies this rule only to properties that both schemas declare.
      guard self.writer["properties", name] != nil, let new = self.reader["properties", name] else { continue }
      if self.readers.nodes[new].hasDefault { continue }
      self.add("REQUIRED_ATTRIBUTE_ADDED", "required/\(name)", "only the reader requires '\(name)', and it has no default")
    }
    for name in self.writer.names(in: "properties") {
      if let new = self.reader["properties", name] {
        try self.descend(self.writer["properties", name], new, "properties/\(name)")
      } else if let rest = self.schema(ofUndeclared: name, in: self.reader, self.readers) {
        try self.removed("PROPERTY", self.writer["properties", name], rest: rest, "properties/\(name)")
      }
    }
    for name in self.reader.names(in: "properties") where self.writer["properties", name] == nil {
      try self.addedProperty(name, isRequired: nowRequired.contains(name))
    }
    try self.compareDependencies()
    try self.compareRest("Properties")
    try self.comparePatterns()
    if try !self.fits(self.writer["propertyNames"], self.reader["propertyNames"]) {
      self.undecidable("propertyNames", "'propertyNames' changed")
    }
  }

  func compareArrays() throws(SchemaError) {
    if self.writer["items"] != nil {
      try self.descend(self.writer["items"], self.reader["items"], "items")
    } else if let new = self.reader["items"], self.readers[new].kind != .anything {
      self.add("SCHEMA_ADDED", "items", "only the reader has a schema for all items")
    }
    let (old, new, rest): ([Int], [Int], Int) = (self.writer.list, self.reader.list, Self.rest("Items", of: self.writer))
    for index in 0..<max(old.count, new.count) {
      let path: String = "items/\(index)"
      if index >= new.count {
        try self.removed("ITEM", old[index], rest: Self.rest("Items", of: self.reader), path)
      } else if index < old.count {
        try self.descend(old[index], new[index], path)
      } else if self.writers[rest].kind != .anything {
        try self.added("ITEM", new[index], rest: rest, path)
      } else if self.readers[new[index]].kind != .anything {
        self.add("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", path, "the reader restricts an item for which the writer allows any value")
      }
    }
    try self.compareRest("Items")
    if self.reader.rules.requiresUniqueItems, !self.writer.rules.requiresUniqueItems {
      self.add("UNIQUE_ITEMS_ADDED", "uniqueItems", "only the reader requires unique items")
    }
    if let old = self.writer["contains"], try !self.fits(old, self.reader["contains"], isExact: self.reader.limit("maxContains") != nil) {
      self.undecidable("contains", "'contains' changed")
    }
  }

  /// The schema of undeclared "Properties" or "Items".
  private static func rest(_ noun: String, of node: JSONSchemaNode) -> Int {
    node["additional" + noun] ?? node["unevaluated" + noun] ?? JSONSchemaGraph.anything
  }

  /// Nil after reporting a pattern that cannot be checked.
  private func schema(ofUndeclared name: JSONSchemaName, in node: JSONSchemaNode, _ graph: JSONSchemaGraph) -> Int? {
    do {
      for pattern in node.namePatterns where try graph.matches(name.text, pattern: pattern, budget: &self.comparison.budget) {
        return node["patternProperties", pattern]
      }
    } catch {
      self.undecidable("properties/\(name)", error.description)
      return nil
    }
    return Self.rest("Properties", of: node)
  }

  private func removed(_ noun: String, _ old: Int?, rest: Int, _ path: String) throws(SchemaError) {
    if try self.fits(old, rest) { return }
    if self.readers[rest].kind == .nothing {
      return self.add("\(noun)_REMOVED_FROM_CLOSED_CONTENT_MODEL", path, "the reader does not allow this \(noun.lowercased())")
    }
    try self.descend(old, rest, path)
    self.add(
      "\(noun)_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", path,
      "only the writer declares this \(noun.lowercased()), and the reader's schema for undeclared ones does not cover it")
  }

  private func added(_ noun: String, _ new: Int, rest: Int, _ path: String) throws(SchemaError) {
    if try self.descend(rest, new, path) { return }
    self.add(
      "\(noun)_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", path,
      "only the reader declares this \(noun.lowercased()), and it does not cover the writer's schema for undeclared ones")
  }

  private func addedProperty(_ name: JSONSchemaName, isRequired: Bool) throws(SchemaError) {
    guard let new = self.reader["properties", name], let rest = self.schema(ofUndeclared: name, in: self.writer, self.writers) else {
      return
    }
    let (path, hasDefault): (String, Bool) = ("properties/\(name)", self.readers.nodes[new].hasDefault)
    if self.writers[rest].kind == .anything, self.writer.namePatterns.isEmpty {
      if self.readers[new].kind == .anything { return }
      let subject: String = !isRequired ? "OPTIONAL_PROPERTY" : hasDefault ? "REQUIRED_PROPERTY_WITH_DEFAULT" : "REQUIRED_PROPERTY"
      return self.add(
        "\(subject)_ADDED_TO_OPEN_CONTENT_MODEL", path,
        "the reader restricts '\(name)', but the writer allows any value there because its additionalProperties is not false")
    }
    // Confluent accepts a new property that matches none of the writer's patterns, even if the writer allows any value for it.
    if rest != JSONSchemaGraph.anything { try self.added("PROPERTY", new, rest: rest, path) }
    if isRequired, !hasDefault {
      self.add(
        "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", path, "only the reader declares '\(name)', and requires it without a default")
    }
  }

  private func compareRest(_ noun: String) throws(SchemaError) {
    for keyword in ["additional" + noun, "unevaluated" + noun] {
      let old: Int = self.writer[keyword] ?? JSONSchemaGraph.anything
      guard let new = self.reader[keyword], try !self.fits(old, new) else { continue }
      if self.readers[new].kind == .nothing {
        self.add(Self.ruleName(of: keyword) + "_REMOVED", keyword, "only the writer allows undeclared \(noun.lowercased())")
      } else if self.writers[old].kind == .anything {
        self.add(Self.ruleName(of: keyword) + "_NARROWED", keyword, "only the reader restricts undeclared \(noun.lowercased())")
      } else {
        try self.descend(old, new, keyword)
      }
    }
  }

  private func compareDependencies() throws(SchemaError) {
    var before: [JSONSchemaName: Set<JSONSchemaName>] = [:]
    for list in self.writer.rules.dependencies { before[list[0]] = Set(list) }
    for list in self.reader.rules.dependencies {
      let old: Set<JSONSchemaName>? = before[list[0]]
      guard let name = list.dropFirst().first(where: { old?.contains($0) != true }) else { continue }
      let change: String = old == nil ? "ADDED" : old?.isSubset(of: Set(list)) == true ? "EXTENDED" : "CHANGED"
      self.add("DEPENDENCY_ARRAY_\(change)", "dependencies/\(list[0])", "only the reader requires '\(name)' together with '\(list[0])'")
    }
    for name in self.reader.names(in: "dependencies") {
      if let old = self.writer["dependencies", name] {
        try self.descend(old, self.reader["dependencies", name], "dependencies/\(name)")
      } else {
        self.add("DEPENDENCY_SCHEMA_ADDED", "dependencies/\(name)", "only the reader has a schema that depends on '\(name)'")
      }
    }
  }

  private func comparePatterns() throws(SchemaError) {
    let keyword: String = "patternProperties"
    for pattern in self.writer.namePatterns {
      if let new = self.reader[keyword, pattern] {
        try self.descend(self.writer[keyword, pattern], new, "\(keyword)/\(pattern)")
      } else if try !self.fits(self.writer[keyword, pattern], Self.rest("Properties", of: self.reader)) {
        self.undecidable("\(keyword)/\(pattern)", "only the writer has this pattern")
      }
    }
    let declared: [JSONSchemaName] = self.writer.names(in: "properties")
    for pattern in self.reader.namePatterns where self.writer[keyword, pattern] == nil {
      // The writer's schemas for names that the new pattern may match.
      var affected: [Int?] = [Self.rest("Properties", of: self.writer)] + self.writer.namePatterns.map { self.writer[keyword, $0] }
      try self.comparison.budget.spend(bytes: self.writer.size)
      for name in declared where (try? self.readers.matches(name.text, pattern: pattern, budget: &self.comparison.budget)) != false {
        affected.append(self.writer["properties", name])
      }
      let new: Int? = self.reader[keyword, pattern]
      for old in affected where try !self.fits(old, new) {
        self.undecidable("\(keyword)/\(pattern)", "only the reader has this pattern")
        break
      }
    }
  }
}
