import JSON

/// A version of the specification.
enum JSONSchemaDraft: Comparable {
  case draft4, draft6, draft7, draft2019, draft2020

  init?(url: String) {
    let scheme: Int = url.hasPrefix("https://") ? 8 : 7
    switch url.dropFirst(scheme).dropLast(url.hasSuffix("#") ? 1 : 0) {
    case "json-schema.org/draft-04/schema": self = .draft4
    case "json-schema.org/draft-06/schema": self = .draft6
    case "json-schema.org/draft-07/schema": self = .draft7
    case "json-schema.org/draft/2019-09/schema": self = .draft2019
    case "json-schema.org/draft/2020-12/schema": self = .draft2020
    default: return nil
    }
  }

  /// False for the keywords of other drafts.
  func reads(_ keyword: String) -> Bool {
    switch keyword {
    case "id": self == .draft4
    case "$id", "const", "contains", "propertyNames": self >= .draft6
    case "if", "then", "else": self >= .draft7
    case "dependencies": self <= .draft7
    case "$anchor", "dependentRequired", "dependentSchemas", "minContains", "maxContains", "unevaluatedItems", "unevaluatedProperties":
      self >= .draft2019
    case "$recursiveRef", "$recursiveAnchor": self == .draft2019
    case "additionalItems": self <= .draft2019
    case "$dynamicRef", "$dynamicAnchor", "prefixItems": self == .draft2020
    default: true
    }
  }
}

/// A value in a schema document. Its children are created on first use and inherit its base URI and draft.
final class JSONSchemaSource {
  let value: JSONValue
  let name: JSONSchemaName
  var base: String
  var draft: JSONSchemaDraft
  /// Its node, once it is compiled.
  var node: Int?
  /// Its number among the targets of references.
  var target: Int?
  private weak var parent: JSONSchemaSource?

  init(_ value: JSONValue, name: String, base: String, draft: JSONSchemaDraft, parent: JSONSchemaSource? = nil) {
    (self.value, self.name, self.base, self.draft) = (value, JSONSchemaName(name), base, draft)
    self.parent = parent
  }

  private(set) lazy var members: [JSONSchemaName: JSONSchemaSource] = {
    guard case .object(let pairs) = self.value else { return [:] }
    return Dictionary(pairs.map { (JSONSchemaName($0.0), self.child($0.1, named: $0.0)) }) { $1 }
  }()

  /// The items of an array, or the members of an object sorted by name.
  private(set) lazy var children: [JSONSchemaSource] = {
    guard case .array(let items) = self.value else { return self.members.keys.sorted().compactMap { self.members[$0] } }
    return items.indices.map { self.child(items[$0], named: String($0)) }
  }()

  private func child(_ value: JSONValue, named name: String) -> JSONSchemaSource {
    JSONSchemaSource(value, name: name, base: self.base, draft: self.draft, parent: self)
  }

  subscript(keyword: String) -> JSONSchemaSource? {
    self.members[JSONSchemaName(keyword)].flatMap { self.draft.reads(keyword) ? $0 : nil }
  }

  var isArray: Bool { if case .array = self.value { true } else { false } }
  var isObject: Bool { if case .object = self.value { true } else { false } }
  var flag: Bool? { if case .bool(let flag) = self.value { flag } else { nil } }
  /// Up to draft 7, `$ref` overrides the keywords next to it.
  var isOnlyReference: Bool { self.draft <= .draft7 && self.value["$ref"] != nil }
  private var path: String { (self.parent.map { $0.path + "/" } ?? "") + self.name.description }

  func error(_ reason: String) -> SchemaError { SchemaError("\(self.path): \(reason)") }

  func string() throws(SchemaError) -> String {
    guard case .string(let text) = self.value else { throw self.error("expected a string") }
    return text
  }

  func items() throws(SchemaError) -> [JSONSchemaSource] {
    guard self.isArray else { throw self.error("expected an array") }
    return self.children
  }

  /// An array of strings, sorted.
  func names() throws(SchemaError) -> [JSONSchemaName] {
    try self.items().map { item throws(SchemaError) in JSONSchemaName(try item.string()) }.sorted()
  }

  func subschemas(includesDefinitions: Bool) -> [JSONSchemaSource] {
    self.children.flatMap { child -> [JSONSchemaSource] in
      guard self.draft.reads(child.name.text) else { return [] }
      return switch child.name.text {
      case "definitions", "$defs": includesDefinitions ? child.children : []
      case "properties", "patternProperties", "dependentSchemas", "allOf", "anyOf", "oneOf", "prefixItems": child.children
      case "dependencies": child.children.filter { !$0.isArray }
      case "items": child.isArray ? child.children : [child]
      case "additionalProperties", "additionalItems", "unevaluatedProperties", "unevaluatedItems", "propertyNames", "contains", "not",
        "if", "then", "else":
        [child]
      default: []
      }
    }
  }
}
