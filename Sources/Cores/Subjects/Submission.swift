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
  /// A lookup creates nothing, so it settles for less than a registration. See `matches`.
  var isLookup: Bool = false
  /// The version whose warning this text may have been written to remove. A serializer's schema never is.
  private let mayRemoveWarning: VersionKey?
  private let reader: SchemaReader
  private let form: SchemaSource.Form
  private(set) var schema: Parsed?

  /// The schema as it would be stored.
  struct Parsed {
    let text: String
    let source: SchemaSource
    let summary: SchemaSummary
  }

  init(_ subject: Subject, _ request: RegistryRequest, _ state: RegistryState, _ reader: SchemaReader, _ allows: Authorizer)
    throws(RegistryError)
  {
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
    let content: SchemaContent = try SchemaContent(body)
    (self.content, self.reader) = (content, reader)
    let isHandwritten: Bool = content.format == .protobuf && !content.isSerialized && !content.text.contains("map_entry")
    self.mayRemoveWarning = isHandwritten && state.mode(of: subject) == .readWrite ? state.latest(of: subject)?.key : nil
    self.form = !self.normalizes ? .stored : request.flag("normalize") && !content.isSerialized ? .normalizedForJava : .normalized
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

  mutating func parsed(_ state: RegistryState, _ allows: Authorizer) throws(RegistryError) -> Parsed {
    if let schema = self.schema { return schema }
    guard self.content.text.utf8.contains(where: { $0 > 0x20 }) else { throw .invalid("the schema is empty") }
    var stored: SchemaContent = self.content
    stored.text = try self.reader.ask(ReferenceResolver.source(of: stored, in: self.subject, state, allows).text(self.form))
    try Self.checkSize(stored.text)
    // Later versions are compared with the stored form, so it must parse too.
    stored.references = self.ordered(stored.references)
    let source: SchemaSource = try ReferenceResolver.source(of: stored, in: self.subject, state, allows)
    let schema: Parsed = Parsed(text: stored.text, source: source, summary: try self.reader.ask(source.summary))
    self.schema = schema
    return schema
  }

  /// The stricter checks for a new version, which stored and imported schemas need not pass.
  mutating func validate(_ state: RegistryState, _ allows: Authorizer) throws(RegistryError) {
    let config: JSONValue = state.config(of: self.subject)
    let contracts: [DataContract?] = [self.content.contract, state.latest(of: self.subject)?.content.contract]
    if config["validateFields"] == true, contracts.contains(where: { $0?.property("confluent:reserved") != nil }) {
      throw .unsupported("checking 'confluent:reserved': set 'validateFields' to false")
    }
    if config["validateNewSchemas"] == false { return }
    for reference in self.content.references where state[reference.target(from: self.subject)]?.isDeleted == true {
      throw .invalid("the referenced \(reference.target(from: self.subject)) is deleted")
    }
    let flaw: String = try self.parsed(state, allows).summary.flaw
    if !flaw.isEmpty { throw .invalid(flaw) }
  }

  /// What is stored. An import keeps its text, and so its GUID.
  mutating func storedContent(_ state: RegistryState, _ allows: Authorizer) throws(RegistryError) -> SchemaContent {
    let text: String = try self.parsed(state, allows).text
    var content: SchemaContent = self.content
    if self.id == nil || content.isSerialized { (content.text, content.references) = (text, self.ordered(content.references)) }
    return content
  }

  /// For a response.
  var warnings: JSONMembers {
    guard let texts = self.schema?.summary.warnings, !texts.isEmpty else { return [] }
    return [("warnings", .array(texts.map { .string($0) }))]
  }

  /// False if its sender does not count the map entries that the text spells out.
  var meansItsText: Bool { self.form != .normalizedForJava || self.content.format != .protobuf || !self.content.text.contains("map_entry") }

  /// After `parsed`. A descriptor has no layout, and each registry prints it in its own way, so only its normalized form is comparable.
  func hasText(of stored: SchemaSummary) -> Bool {
    guard let own = self.schema?.summary else { return false }
    return self.normalizes || self.content.isSerialized
      ? own.normalizedText.hasSameBytes(as: stored.normalizedText) : own.canonicalText.hasSameBytes(as: stored.canonicalText)
  }

  /// Whether its records mean the same under the stored schema.
  func matches(_ stored: SchemaSummary, of key: VersionKey) -> Bool {
    guard let own = self.schema?.summary, self.hasText(of: stored) else { return false }
    if self.isLookup { return own.rivalIndexes == stored.rivalIndexes }
    return own.messageIndexes == stored.messageIndexes && (key != self.mayRemoveWarning || own.warnings.count >= stored.warnings.count)
  }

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
