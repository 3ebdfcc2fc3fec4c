import Base
import JSON

/// The reads that need no parsed schema. They leave out the subjects that the user may not read.
extension RegistryState {
  func listContexts(_ request: RegistryRequest) throws(RegistryError) -> JSONValue {
    let prefix: [UInt8] = Subject(contextName: request["contextPrefix"] ?? "").context
    return try request.page(self.contexts.sorted().filter { $0.context.starts(with: prefix) }) { .string($0.contextName) }
  }

  func listSubjects(_ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> JSONValue {
    let (listsLive, listsDeleted): (Bool, Bool) = (!request.listsDeletedOnly, request.listsDeleted)
    let subjects: [Subject] = self.subjects(matching: request, allows).filter { self.latest(of: $0) == nil ? listsDeleted : listsLive }
    return try request.page(subjects) { .string($0.description) }
  }

  func listSchemas(_ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> JSONValue {
    let (listsDeleted, isLatestOnly): (Bool, Bool) = (request.listsDeleted, request.flag("latestOnly"))
    var listed: [SchemaVersion] = []
    for subject in self.subjects(matching: request, allows) {
      let versions: [SchemaVersion] = self.versions(of: subject).filter { listsDeleted || !$0.isDeleted }
      listed += versions.suffix(isLatestOnly ? 1 : versions.count)
    }
    if let type = request["ruleType"] { listed.removeAll { !$0.content.contract.hasRule(ofType: type) } }
    return try request.page(listed) { $0.json }
  }

  func listVersions(_ subject: Subject, _ request: RegistryRequest) throws(RegistryError) -> JSONValue {
    let negates: Bool = request.flag("deletedAsNegative")
    let (listsLive, listsDeleted): (Bool, Bool) = (!request.listsDeletedOnly, request.listsDeleted || negates)
    try self.require(subject, includesDeleted: listsDeleted)
    let versions: [SchemaVersion] = self.versions(of: subject).filter { $0.isDeleted ? listsDeleted : listsLive }
    return try request.page(versions) { .int(negates && $0.isDeleted ? -$0.key.number : $0.key.number) }
  }

  func listReferrers(_ key: VersionKey, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> JSONValue {
    let target: SchemaVersion = try self.version(key, includesDeleted: true)
    let versions: [SchemaVersion] = self.readable(self.referrers[target.key], includesDeleted: request.listsDeleted, allows)
    return try request.page(Set(versions.map { $0.id }).sorted()) { .int($0) }
  }

  func listSubjects(id: Int, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> JSONValue {
    try request.page(Set(self.versions(id: id, request, allows).map { $0.key.subject }).sorted()) { .string($0.description) }
  }

  func listIDs(guid: String, _ allows: Authorizer) throws(RegistryError) -> JSONValue {
    _ = try self.version(guid: guid, allows)
    var seen: Set<SchemaID> = []
    let versions: [SchemaVersion] = self.readable(self.byGUID[guid], includesDeleted: true, allows).filter { seen.insert($0.schemaID).0 }
    return .array(versions.map { .object([("context", .string($0.key.subject.contextName)), ("id", .int($0.id))]) })
  }

  func versions(id: Int, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> [SchemaVersion] {
    self.readable(self.byID[try self.version(id: id, request, allows).schemaID], includesDeleted: request.listsDeleted, allows)
  }

  /// The parameter `subject` selects the context. A plain name is also looked for in the other contexts.
  func version(id: Int, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> SchemaVersion {
    let subject: Subject = self.target(ofAlias: Subject(request["subject"] ?? ""))
    var entries: [VersionIndex<SchemaID>.Entry] = self.byID[SchemaID(context: subject.context, number: id)]
    if self.contexts.count > 1, subject.context.isEmpty, entries.isEmpty || !subject.name.isEmpty {
      for context in self.contexts.sorted() {
        let found: [VersionIndex<SchemaID>.Entry] = self.byID[SchemaID(context: context.context, number: id)]
        guard found.contains(where: { subject.name.isEmpty || $0.key.subject.name == subject.name }) else { continue }
        entries = found
        break
      }
    }
    // The subject's own version comes first. Of different texts, the registry that allowed them served the last.
    let last: VersionKey? = entries.first.flatMap { self.disputed[SchemaID(context: $0.key.subject.context, number: id)] }
    let best: Int? = entries.firstIndex { $0.key.subject.name == subject.name } ?? entries.firstIndex { $0.key == last }
    if let best, let version = self[entries[best].key], allows(version.readPermission) { return version }
    return try self.firstReadable(entries, name: String(id), allows)
  }

  /// Whether a record may carry this ID. A soft-deleted version counts, because it still decodes. A name that ends with `*` is a prefix.
  public func has(_ tag: SchemaTag, inAnyOf subjects: [String]) -> Bool {
    (subjects + subjects.map { self.target(ofAlias: Subject($0)).description }).contains { text in
      let isPrefix: Bool = text.hasSuffix("*")
      let subject: Subject = Subject(String(text.dropLast(isPrefix ? 1 : 0)))
      let entries: [(id: Int, key: VersionKey)] =
        if case .id(let id) = tag { self.byID[SchemaID(context: subject.context, number: Int(id))] } else { self.byGUID[tag.description] }
      return entries.contains {
        isPrefix ? $0.key.subject.context == subject.context && $0.key.subject.name.starts(with: subject.name) : $0.key.subject == subject
      }
    }
  }

  func version(guid: String, _ allows: Authorizer) throws(RegistryError) -> SchemaVersion {
    try self.firstReadable(self.byGUID[guid], name: guid, allows)
  }

  func versionWithMetadata(_ subject: Subject, _ request: RegistryRequest) throws(RegistryError) -> SchemaVersion {
    let (names, values, listsDeleted): ([String], [String], Bool) = (request.values("key"), request.values("value"), request.listsDeleted)
    guard names.count == values.count else { throw RegistryError(.badRequest, "Each 'key' needs one 'value'.") }
    try self.require(subject, includesDeleted: listsDeleted)
    for version in self.versions(of: subject).reversed() where listsDeleted || !version.isDeleted {
      if zip(names, values).allSatisfy({ version.content.contract.property($0) == $1 }) { return version }
    }
    throw .missingSchema
  }

  /// A `subjectPrefix` that starts with `:*:` matches in all contexts.
  private func subjects(matching request: RegistryRequest, _ allows: Authorizer) -> [Subject] {
    let prefix: Subject = Subject(request["subjectPrefix"] ?? ":*:")
    let isWildcard: Bool = prefix.name.starts(with: ":*:".utf8)
    let start: ArraySlice<UInt8> = prefix.name.dropFirst(isWildcard ? 3 : 0)
    return self.subjects { (isWildcard || $0.context == prefix.context) && $0.name.starts(with: start) }
      .filter { allows(.read(subject: $0.description)) }
  }

  private func readable(_ entries: [(id: Int, key: VersionKey)], includesDeleted: Bool, _ allows: Authorizer) -> [SchemaVersion] {
    entries.compactMap { self[$0.key] }.filter { (includesDeleted || !$0.isDeleted) && allows($0.readPermission) }
  }

  private func firstReadable(_ entries: [(id: Int, key: VersionKey)], name: String, _ allows: Authorizer) throws(RegistryError)
    -> SchemaVersion
  {
    if entries.isEmpty { throw RegistryError(.schemaNotFound, "Schema \(name) not found") }
    for entry in entries {
      if let version = self[entry.key], allows(version.readPermission) { return version }
    }
    throw RegistryError(.forbidden, "Not authorized to read any subject of schema \(name).")
  }
}
