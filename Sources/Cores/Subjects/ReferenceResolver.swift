import Schemas

/// Collects one schema with everything that it refers to, within `SchemaLimits`. Of references with the same name, the first counts.
struct ReferenceResolver {
  /// Of all texts.
  private var byteCount: Int = 0
  private let state: RegistryState
  private var resolved: [ReferencedSchema] = []
  private var names: Set<[UInt8]> = []
  private var path: [VersionKey] = []

  private init(_ state: RegistryState) { self.state = state }

  static func source(
    of content: SchemaContent, in subject: Subject, _ state: RegistryState, inlines: Bool = false, _ allows: Authorizer
  ) throws(RegistryError) -> SchemaSource {
    guard let format = content.format else { throw .invalid("the schema type '\(content.type)' is not AVRO, JSON or PROTOBUF") }
    var resolver: ReferenceResolver = ReferenceResolver(state)
    try resolver.visit(content, in: subject, allows)
    return SchemaSource(format: format, text: content.text, references: resolver.resolved, inlines: inlines)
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
      self.path.append(key)
      try self.visit(target.content, in: key.subject, allows)
      self.path.removeLast()
      self.resolved.append(ReferencedSchema(name: reference.name, text: target.content.text))
    }
  }
}

extension RegistryState {
  func source(of version: SchemaVersion, inlines: Bool = false, _ allows: Authorizer = { _ in true }) throws(RegistryError) -> SchemaSource
  {
    try ReferenceResolver.source(of: version.content, in: version.key.subject, self, inlines: inlines, allows)
  }

  /// The version that a reference names.
  func target(_ key: VersionKey, _ allows: Authorizer) throws(RegistryError) -> SchemaVersion {
    try RegistryPermission.read(subject: key.subject.description).require(allows)
    guard let version = self[key] else { throw .invalid("the referenced \(key) does not exist") }
    return version
  }
}
