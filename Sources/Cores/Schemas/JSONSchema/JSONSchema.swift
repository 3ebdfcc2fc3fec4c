import JSON

/// A JSON Schema of draft 4, 6, 7, 2019-09 or 2020-12. Without a known `$schema`, it is draft 7.
public struct JSONSchema: Schema {
  public let canonicalText: String
  public let normalizedText: String
  private let graph: JSONSchemaGraph

  public init(parsing text: String, references: [ReferencedSchema]) throws(SchemaError) {
    guard references.count <= SchemaLimits.referenceCountMax else {
      throw SchemaError("the schema has more than \(SchemaLimits.referenceCountMax) references")
    }
    guard references.reduce(text.utf8.count, { $0 + $1.text.utf8.count }) <= SchemaLimits.totalBytesMax else {
      throw SchemaError("the schema and its references are larger than \(SchemaLimits.totalBytesMax) bytes")
    }
    let value: JSONValue = try Self.parse(ArraySlice(text.utf8), "the schema")
    let canonical: [UInt8] = try JSONSchemaText.canonical.bytes(of: value)
    guard canonical.count <= SchemaLimits.textBytesMax else {
      throw SchemaError("the canonical schema is larger than \(SchemaLimits.textBytesMax) bytes")
    }
    self.canonicalText = String(decoding: canonical, as: UTF8.self)
    self.normalizedText = String(decoding: try JSONSchemaText.normalized.bytes(of: value), as: UTF8.self)
    var resolver: JSONSchemaResolver = try JSONSchemaResolver(root: value)
    for reference in references {
      try resolver.add(Self.parse(ArraySlice(reference.text.utf8), "reference '\(reference.name)'"), named: reference.name)
    }
    self.graph = try JSONSchemaCompiler(resolver).run()
  }

  /// What cannot be enforced.
  var warnings: [String] {
    let references: [String] = self.graph.nodes.filter { $0.kind == .unsupported }.map { "cannot check \($0.rules.text?.text ?? "")" }
    return (self.graph.patterns.values.compactMap { $0.problem }.sorted() + references).map {
      "Apus \($0). `apus produce` and the console reject the values that this applies to."
    }
  }

  /// What `compatibilityPolicy=LENIENT` allows. It assumes that records have only declared properties.
  private static let lenientRules: [String] = [
    "ADDITIONAL_PROPERTIES_REMOVED", "ADDITIONAL_PROPERTIES_NARROWED", "UNEVALUATED_PROPERTIES_REMOVED", "UNEVALUATED_PROPERTIES_NARROWED",
    "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
  ]

  public func incompatibilities(reading writer: JSONSchema) -> [Incompatibility] {
    self.incompatibilities(reading: writer, isLenient: false)
  }

  func incompatibilities(reading writer: JSONSchema, isLenient: Bool) -> [Incompatibility] {
    if self.graph.root == writer.graph.root, self.graph.targets == writer.graph.targets, self.graph.nodes == writer.graph.nodes {
      return []
    }
    let comparison: JSONSchemaComparison = JSONSchemaComparison(writer: writer.graph, reader: self.graph)
    if isLenient { comparison.tolerated = Self.lenientRules }
    do { return try comparison.run() } catch {
      return [Incompatibility(rule: Incompatibility.undecidable, path: "#/", explanation: error.description)]
    }
  }

  /// Does not validate: a consumer shows what was written.
  public func decode(_ payload: ArraySlice<UInt8>, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    let start: Int = output.count
    try Self.parse(payload, "the record", bytesMax: SchemaLimits.decodedBytesMax).append(to: &output)
    guard output.count - start <= SchemaLimits.decodedBytesMax else {
      throw SchemaError("the record is larger than \(SchemaLimits.decodedBytesMax) bytes")
    }
  }

  public func encode(_ value: JSONValue, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    try JSONSchemaValidator(self.graph).run(value)
    value.append(to: &output)
  }

  private static func parse(
    _ bytes: ArraySlice<UInt8>, _ subject: String, bytesMax: Int = SchemaLimits.textBytesMax
  ) throws(SchemaError) -> JSONValue {
    guard bytes.count <= bytesMax else { throw SchemaError("\(subject) is larger than \(bytesMax) bytes") }
    do { return try bytes.withUnsafeBytes { try JSONParser.parse($0, keepsNumberText: true) } } catch {
      throw SchemaError("\(subject) is not valid JSON: \(error)")
    }
  }
}
