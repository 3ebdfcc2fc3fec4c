import Base
import JSON
import Schemas

/// The schema in a request to register, look up or check. It is parsed at most once, and only if that is needed.
struct Submission {
  let subject: Subject
  /// With the text as it was sent.
  var content: SchemaContent
  let id: Int?
  /// The version that it must become. `VersionKey.latest` asks for the next one.
  let version: Int?
  let normalizes: Bool
  private var schema: ParsedSchema?

  init(_ subject: Subject, _ request: RegistryRequest, _ state: RegistryState, _ allows: Authorizer) throws(RegistryError) {
    var body: JSONValue = try request.json()
    for name in ["schemaTagsToAdd", "schemaTagsToRemove", "propagateSchemaTags"] where DataContract.essence(body[name]) != nil {
      throw .unsupported("'\(name)'")
    }
    // A request with only metadata or rules applies them to the latest schema.
    if body.member("schema") == nil, body.member("metadata") ?? body.member("ruleSet") != nil, let latest = state.latest(of: subject) {
      try latest.readPermission.require(allows)
      for name in ["schema", "schemaType", "references"] { body = body.setting(name, to: latest.json[name]) }
    }
    guard let id = (body.member("id") ?? -1).asInt else { throw .invalid("'id' must be a 32-bit integer") }
    guard let version = (body.member("version") ?? 0).asInt, version >= VersionKey.latest else {
      throw RegistryError(.invalidVersion, "'version' must be a positive 32-bit integer.")
    }
    (self.subject, self.id, self.version) = (subject, id < 0 ? nil : id, version == 0 ? nil : version)
    self.normalizes = request.flag("normalize") || state.config(of: subject)["normalize"] == true
    self.content = try SchemaContent(body)
    try Self.checkSize(self.content.text)
    try self.content.contract.validate()
    try self.pinReferences(state, allows)
  }

  private mutating func pinReferences(_ state: RegistryState, _ allows: Authorizer) throws(RegistryError) {
    guard self.content.references.count <= SchemaLimits.referenceCountMax else {
      throw .invalid("more than \(SchemaLimits.referenceCountMax) references")
    }
    var targets: [[UInt8]: VersionKey] = [:]
    for (index, reference) in self.content.references.enumerated() {
      let key: VersionKey = try state.target(reference.target(from: self.subject), allows).key
      guard reference.name.utf8.count <= Subject.bytesMax else { throw .invalid("a reference's name exceeds \(Subject.bytesMax) bytes") }
      guard targets.updateValue(key, forKey: Array(reference.name.utf8)) ?? key == key else {
        throw .invalid("two references have the name '\(reference.name)'")
      }
      self.content.references[index].version = key.number
    }
  }

  mutating func parsed(_ state: RegistryState, _ allows: Authorizer) throws(RegistryError) -> ParsedSchema {
    if let schema = self.schema { return schema }
    guard self.content.text.utf8.contains(where: { $0 > 0x20 }) else { throw .invalid("the schema is empty") }
    var resolver: ReferenceResolver = ReferenceResolver(state)
    let schema: ParsedSchema = try resolver.parse(self.content, in: self.subject, allows)
    self.schema = schema
    return schema
  }

  /// The stricter checks for a new version, which stored and imported schemas need not pass.
  mutating func validate(_ state: RegistryState, _ allows: Authorizer) throws(RegistryError) {
    for reference in self.content.references where state[reference.target(from: self.subject)]?.isDeleted == true {
      throw .invalid("the referenced \(reference.target(from: self.subject)) is deleted")
    }
    guard state.config(of: self.subject)["validateNewSchemas"] != false, case .avro(let schema) = try self.parsed(state, allows) else {
      return
    }
    do { try schema.validate() } catch { throw .invalid(error.description) }
  }

  /// What is stored. An import keeps its text, and so its GUID.
  mutating func storedContent(_ state: RegistryState, _ allows: Authorizer) throws(RegistryError) -> SchemaContent {
    let schema: ParsedSchema = try self.parsed(state, allows)
    var content: SchemaContent = self.content
    if self.id == nil || content.isSerialized {
      (content.text, content.references) = (self.text(of: schema), self.ordered(content.references))
    }
    try Self.checkSize(content.text)
    if content != self.content {
      // Later versions are compared with the stored form, so it must be within the limits too.
      var resolver: ReferenceResolver = ReferenceResolver(state)
      self.schema = try resolver.parse(content, in: self.subject, allows)
    }
    return content
  }

  func text(of schema: ParsedSchema) -> String { self.normalizes ? schema.normalizedText : schema.canonicalText }

  /// Whether a stored schema is the same in everything but its text.
  func resembles(_ stored: SchemaContent) -> Bool {
    self.content.type == stored.type && self.ordered(self.content.references) == self.ordered(stored.references)
      && self.content.contract.finds(stored.contract)
  }

  private func ordered(_ references: [SchemaReference]) -> [SchemaReference] {
    self.normalizes ? references.ordered { ($0.subject, $0.version) < ($1.subject, $1.version) } : references
  }

  private static func checkSize(_ text: String) throws(RegistryError) {
    guard text.utf8.count <= SchemaLimits.textBytesMax else {
      throw RegistryError(.schemaTooLarge, "The schema has more than \(SchemaLimits.textBytesMax) bytes.")
    }
  }
}
