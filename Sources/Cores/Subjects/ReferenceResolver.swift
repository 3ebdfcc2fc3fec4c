import Schemas

/// Parses one schema with everything that it refers to, within `SchemaLimits`. Of references with the same name, the first counts.
struct ReferenceResolver {
  /// Of all texts.
  private(set) var byteCount: Int = 0
  /// Whether a reference is to the latest version, so that its target can change. Only other registries store those.
  private(set) var followsLatest: Bool = false

  private let state: RegistryState
  /// Whether an Avro schema gets the definitions of the referenced types.
  private let inlines: Bool
  private var resolved: [ReferencedSchema] = []
  private var names: Set<[UInt8]> = []
  private var path: [VersionKey] = []

  init(_ state: RegistryState, inlines: Bool = false) { (self.state, self.inlines) = (state, inlines) }

  mutating func parse(_ content: SchemaContent, in subject: Subject, _ allows: Authorizer) throws(RegistryError) -> ParsedSchema {
    guard let format = content.format else { throw .invalid("the schema type '\(content.type)' is not AVRO, JSON or PROTOBUF") }
    try self.visit(content, in: subject, allows)
    do {
      if self.inlines { return try ParsedSchema(inliningAvro: content.text, references: self.resolved) }
      return try ParsedSchema(format: format, parsing: content.text, references: self.resolved)
    } catch {
      throw .invalid(error.description)
    }
  }

  private mutating func visit(_ content: SchemaContent, in subject: Subject, _ allows: Authorizer) throws(RegistryError) {
    self.byteCount += content.text.utf8.count
    guard self.byteCount <= SchemaLimits.totalBytesMax else {
      throw RegistryError(.schemaTooLarge, "The schema and its references have more than \(SchemaLimits.totalBytesMax) bytes.")
    }
    guard self.names.count <= SchemaLimits.referenceCountMax else {
      throw .invalid("more than \(SchemaLimits.referenceCountMax) references")
    }
    guard self.path.count <= SchemaLimits.referenceDepthMax else {
      throw .invalid("references are nested more than \(SchemaLimits.referenceDepthMax) deep")
    }
    for reference in content.references {
      let key: VersionKey = reference.target(from: subject)
      guard !self.path.contains(key) else { throw .invalid("the references form a cycle through \(key)") }
      guard self.names.insert(Array(reference.name.utf8)).inserted else { continue }
      let target: SchemaVersion = try self.state.target(key, allows)
      guard target.content.type == content.type else { throw .invalid("the referenced \(key) has the type \(target.content.type)") }
      if key.number == VersionKey.latest { self.followsLatest = true }
      self.path.append(key)
      try self.visit(target.content, in: key.subject, allows)
      self.path.removeLast()
      self.resolved.append(ReferencedSchema(name: reference.name, text: target.content.text))
    }
  }
}

extension RegistryState {
  /// The version that a reference names.
  func target(_ key: VersionKey, _ allows: Authorizer) throws(RegistryError) -> SchemaVersion {
    try RegistryPermission.read(subject: key.subject.description).require(allows)
    guard let version = self[key] else { throw .invalid("the referenced \(key) does not exist") }
    return version
  }
}
