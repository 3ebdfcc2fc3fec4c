import JSON
import Schemas

/// Looking up and registering schemas. The work depends on the subject's versions, not on the size of the registry.
extension RegistryMachine {
  func lookUp(_ subject: Subject, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> SchemaVersion {
    let includesDeleted: Bool = request.listsDeleted
    try self.state.require(subject, includesDeleted: includesDeleted)
    var submission: Submission = try Submission(subject, request, self.state, self.reader, allows)
    let versions: [SchemaVersion] = self.state.versions(of: subject).filter { includesDeleted || !$0.isDeleted }
    if let found = try self.findInheriting(&submission, among: versions, allows) { return found }
    guard submission.content.format == .protobuf else { throw .missingSchema }
    submission.isLookup = true
    if let found = try self.find(&submission, among: versions, allows) { return found }
    for version in versions.reversed() where submission.resembles(version.content) {
      guard let stored = try? self.reader.ask(self.state.source(of: version).summary), submission.hasText(of: stored) else { continue }
      throw RegistryError(
        .schemaNotFound,
        "Schema not found. Version \(version.key.number) has the same declarations, but numbers its nested messages differently. "
          + "Let the serializer register its schema, or declare maps after nested messages.")
    }
    throw .missingSchema
  }

  func register(_ subject: Subject, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> RegistryDecision {
    var submission: Submission = try Submission(subject, request, self.state, self.reader, allows)
    // A client may cache the response, so it gets the schema in the form that it sent.
    let format: String? = request["format"] ?? (submission.content.isSerialized ? "serialized" : nil)
    var live: [SchemaVersion] = self.state.versions(of: subject).filter { !$0.isDeleted }
    if let number = submission.version { live = number == VersionKey.latest ? live.suffix(1) : live.filter { $0.key.number == number } }
    if let id = submission.id { live = live.filter { $0.id == id } }
    // A version from before a default rule was set would be without that rule.
    if submission.id == nil, self.state.hasContractSettings(subject) { submission.content.contract = self.state.contract(for: submission) }
    if let found = try self.findInheriting(&submission, among: live, allows) {
      return RegistryDecision(request.fitted(try self.formatted(found, as: format, allows).json))
    }

    try subject.validate(allowsContext: false)
    try self.state.requireWritable(subject)
    if submission.content.contract.hasSensitiveProperties { throw .unsupported("encrypting 'sensitive' metadata") }
    guard [.importing, .forward].contains(self.state.mode(of: subject)) == (submission.id != nil) else {
      let reason: String = submission.id == nil ? "is in import mode, which needs an 'id'" : "is not in import mode"
      throw RegistryError(.notPermitted, "Subject '\(subject)' \(reason).")
    }
    let version: SchemaVersion =
      if let id = submission.id {
        try self.importedVersion(&submission, id: id, allows)
      } else {
        try self.newVersion(&submission, isForced: request.flag("force"), allows)
      }
    let members: JSONMembers = try self.formatted(version, as: format, allows).json.asMembers ?? []
    return RegistryDecision(request.fitted(.object(members + submission.warnings)), records: self.records(adding: version))
  }

  /// Tries the submission as it is, and then with the metadata and rules of the latest version, which it keeps.
  private func findInheriting(_ submission: inout Submission, among versions: [SchemaVersion], _ allows: Authorizer)
    throws(RegistryError) -> SchemaVersion?
  {
    if let found = try self.find(&submission, among: versions, allows) { return found }
    let inherited: DataContract = self.state.contract(for: submission)
    guard submission.id == nil, inherited != submission.content.contract else { return nil }
    submission.content.contract = inherited
    return try self.find(&submission, among: versions, allows)
  }

  private func find(_ submission: inout Submission, among versions: [SchemaVersion], _ allows: Authorizer) throws(RegistryError)
    -> SchemaVersion?
  {
    let candidates: [SchemaVersion] = versions.reversed().filter { submission.resembles($0.content) }
    // This needs no parser, so it also finds a migrated schema that is invalid here.
    if let found = candidates.first(where: { $0.content.text.hasSameBytes(as: submission.content.text) }), submission.meansItsText {
      return found
    }
    let text: String = try submission.parsed(self.state, allows).text
    if let found = candidates.first(where: { $0.content.text.hasSameBytes(as: text) }) { return found }
    var fault: RegistryError?
    for candidate in candidates {
      do throws(RegistryError) {
        let stored: SchemaSummary = try self.reader.ask(self.state.source(of: candidate).summary)
        if submission.matches(stored, of: candidate.key) || self.mutant.is(.ignoresMessageIndexes) && submission.hasText(of: stored) {
          return candidate
        }
      } catch {
        if error.code == .fault, !candidate.isDeleted { fault = error.comparing(with: candidate.key) }
      }
    }
    // That version may be the same schema.
    if let fault { throw fault }
    // Java's serializer sends the schema of a generated class, in which the referenced types are defined.
    guard submission.content.format == .avro, submission.content.references.isEmpty, submission.id == nil else { return nil }
    for version in versions.reversed() where !version.isDeleted && version.content.canBeInlined {
      guard submission.content.contract.finds(version.content.contract) else { continue }
      do throws(RegistryError) {
        let stored: SchemaSummary = try self.reader.ask(self.state.source(of: version, inlines: true).summary)
        if submission.matches(stored, of: version.key) { return version }
      } catch {
        if error.code == .fault { fault = error.comparing(with: version.key) }
      }
    }
    if let fault { throw fault }
    return nil
  }

  private func newVersion(_ submission: inout Submission, isForced: Bool, _ allows: Authorizer) throws(RegistryError)
    -> SchemaVersion
  {
    let subject: Subject = submission.subject
    try self.state.requireSupportedConfig(subject)
    let key: VersionKey = try self.nextKey(of: subject)
    if let number = submission.version, number != VersionKey.latest, number != key.number {
      throw .invalid("the next version is \(key.number), not \(number)")
    }
    if submission.version != nil || submission.content.contract.version ?? self.state.latest(of: subject)?.content.contract.version != nil {
      submission.content.contract.version = String(key.number)
    }
    try submission.validate(self.state, allows)
    let content: SchemaContent = try submission.storedContent(self.state, allows)
    let history: [SchemaVersion] = self.state.versions(of: subject)
    if isForced {
      try RegistryPermission.alterConfig(subject: subject.description).require(allows)
    } else {
      let reasons: [String] = try self.incompatibilities(&submission, with: history, allows)
      guard reasons.isEmpty else {
        let start: String = "Schema being registered is incompatible with an earlier schema for subject \"\(subject)\""
        throw RegistryError(.incompatibleSchema, "\(start), details: [\(reasons.joined(separator: ", "))]")
      }
    }
    let deleted: SchemaVersion? = try self.find(&submission, among: history.filter { $0.isDeleted }, allows)
    let sent: SchemaContent = submission.meansItsText ? submission.content : content
    if let same = deleted ?? self.version(with: content, in: subject) ?? self.version(with: sent, in: subject) {
      return same.copy(as: key)
    }
    let last: Int = self.mutant.is(.forgetsLostIDs) ? self.lastSkippedID : max(self.lastSkippedID, self.lastLostID)
    guard last < Int32.max else { throw RegistryError(.notPermitted, "The highest schema ID is in use.") }
    let (guid, digest): (String, String?) = self.state.identity(of: content, in: subject)
    return SchemaVersion(key: key, id: last + 1, guid: guid, content: content, digest: digest)
  }

  private var lastSkippedID: Int {
    guard let takeover = self.takeover, !self.state.takeovers.contains(takeover) else { return self.state.highestID }
    if self.mutant.is(.reusesSchemaIDs) { return self.state.highestID }
    return IDGap.end(of: takeover, after: self.state.highestID)
  }

  private func importedVersion(_ submission: inout Submission, id: Int, _ allows: Authorizer) throws(RegistryError)
    -> SchemaVersion
  {
    let number: Int = submission.version ?? VersionKey.latest
    let key: VersionKey = number > 0 ? VersionKey(subject: submission.subject, number: number) : try self.nextKey(of: submission.subject)
    if let existing = self.state[key], existing.id != id { throw RegistryError(.notPermitted, "The \(key) already has ID \(existing.id).") }
    let content: SchemaContent = try submission.storedContent(self.state, allows)
    let version: SchemaVersion = SchemaVersion(key: key, id: id, guid: self.state.guid(of: content), content: content)
    let owners: [SchemaVersion] = self.state.byID[version.schemaID].compactMap { self.state[$0.key] }
    if !owners.isEmpty {
      if let same = try self.find(&submission, among: owners, allows) { return same.copy(as: key) }
    } else if let fingerprint = self.state.retired[version.schemaID], fingerprint != version.fingerprint {
      // The deleted schema may have been stored in canonical form.
      var canonical: SchemaContent = content
      canonical.text = try submission.parsed(self.state, allows).text
      let restored: SchemaVersion = SchemaVersion(key: key, id: id, guid: self.state.guid(of: canonical), content: canonical)
      if restored.fingerprint == fingerprint { return restored }
    } else {
      return version
    }
    throw RegistryError(.notPermitted, "ID \(id) was assigned to another schema, and IDs are never reused.")
  }

  private func nextKey(of subject: Subject) throws(RegistryError) -> VersionKey {
    let last: SchemaVersion? =
      self.mutant.is(.reusesDeletedVersions) ? self.state.latest(of: subject) : self.state.versions(of: subject).last
    var number: Int = (last?.key.number ?? 0) + 1
    // A stored schema that refers to a lost version must not come to mean the new one.
    while !self.state.referrers[VersionKey(subject: subject, number: number)].isEmpty { number += 1 }
    guard number <= Int32.max else { throw RegistryError(.invalidVersion, "The highest version of subject '\(subject)' is in use.") }
    return VersionKey(subject: subject, number: number)
  }

  /// A version of any subject in the same context. The content is compared, because GUIDs can collide.
  private func version(with content: SchemaContent, in subject: Subject) -> SchemaVersion? {
    var guids: [String] = [self.state.guid(of: content)]
    if !content.references.isEmpty { guids.append(self.state.identity(of: content, in: subject).guid) }
    for entry in guids.flatMap({ self.state.byGUID[$0] }) where entry.key.subject.context == subject.context {
      if let version = self.state[entry.key], version.content == content { return version }
    }
    return nil
  }

  private func records(adding version: SchemaVersion) -> [RegistryRecord] {
    let subject: Subject = version.key.subject
    var records: [RegistryRecord] = []
    if !self.state.contexts.contains(subject.parent) {
      records.append(RecordKey.context(subject.parent).record([("tenant", "default"), ("context", .string(subject.contextName))]))
    }
    let deleted: [SchemaVersion] = self.state.versions(of: subject).filter { $0.isDeleted && $0.id == version.id }
    if !deleted.isEmpty { records += self.state.tombstones(hiddenBy: deleted) }
    if let takeover = self.takeover, !self.state.takeovers.contains(takeover), version.id > self.lastSkippedID {
      records.append(IDGap.record(takeover, through: self.lastSkippedID))
    }
    records.append(version.record)
    // A schema that is deleted and registered over and over leaves only one version.
    for old in deleted where old.key.number < version.key.number {
      if self.state.referrers[old.key].isEmpty { records += self.state.tombstones(for: .schema(old.key)) }
    }
    return records
  }
}

extension SchemaVersion {
  fileprivate func copy(as key: VersionKey) -> SchemaVersion {
    SchemaVersion(key: key, id: self.id, guid: self.guid, content: self.content, digest: self.digest)
  }
}
