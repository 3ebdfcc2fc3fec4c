import JSON

/// Soft deletion hides a version and keeps its ID readable. Hard deletion, which must follow it, writes tombstones.
extension RegistryMachine {
  func delete(_ subject: Subject, isPermanent: Bool) throws(RegistryError) -> RegistryDecision {
    let history: [SchemaVersion] = self.state.versions(of: subject)
    guard let last = history.last else { throw .missing(subject) }
    try self.state.requireWritable(subject)
    let live: [SchemaVersion] = history.filter { !$0.isDeleted }
    guard live.isEmpty == isPermanent else {
      throw isPermanent
        ? RegistryError(.subjectNotSoftDeleted, "Subject '\(subject)' must be soft deleted before it is deleted permanently.")
        : RegistryError(.subjectSoftDeleted, "Subject '\(subject)' was soft deleted. Pass permanent=true to delete it permanently.")
    }
    let versions: [SchemaVersion] = isPermanent ? history : live
    // The record covers all versions, not only the live ones, because compaction drops the earlier record with this key.
    let soft: RegistryRecord? = isPermanent ? nil : RecordKey.deleteSubject(subject).record(last.keyMembers)
    return RegistryDecision(.array(versions.map { .int($0.key.number) }), records: try self.records(deleting: versions, softlyBy: soft))
  }

  func delete(_ key: VersionKey, isPermanent: Bool) throws(RegistryError) -> RegistryDecision {
    var version: SchemaVersion = try self.state.version(key, includesDeleted: true)
    try self.state.requireWritable(key.subject)
    guard version.isDeleted == isPermanent else {
      throw isPermanent
        ? RegistryError(.versionNotSoftDeleted, "The \(version.key) must be soft deleted before it is deleted permanently.")
        : RegistryError(.versionSoftDeleted, "The \(version.key) was soft deleted. Pass permanent=true to delete it permanently.")
    }
    version.isDeleted = true
    let records: [RegistryRecord] = try self.records(deleting: [version], softlyBy: isPermanent ? nil : version.record)
    return RegistryDecision(.int(version.key.number), records: records)
  }

  func delete(context: Subject) throws(RegistryError) -> RegistryDecision {
    try context.validate(allowsContext: true)
    try self.state.requireWritable(context)
    guard self.state.subjects(in: context).isEmpty else {
      throw RegistryError(.contextNotEmpty, "Context '\(context.contextName)' is not empty.")
    }
    return RegistryDecision(.object([]), records: self.state.tombstones(for: .context(context)))
  }

  /// The versions are of one subject. Without a record for soft deletion, they are deleted permanently.
  private func records(deleting versions: [SchemaVersion], softlyBy soft: RegistryRecord?) throws(RegistryError) -> [RegistryRecord] {
    let keys: Set<VersionKey> = Set(versions.map { $0.key })
    for version in versions {
      for referrer in self.state.referrers[version.key] where !keys.contains(referrer.key) {
        if soft != nil, self.state[referrer.key]?.isDeleted == true { continue }
        throw RegistryError(.referenceExists, "The schema with ID \(referrer.id) refers to \(version.key).")
      }
    }
    var records: [RegistryRecord] = self.state.tombstones(hiddenBy: versions)
    if let soft { return records + [soft] }
    var seen: Set<Int> = []
    for version in versions.reversed() {
      let isLastUse: Bool = seen.insert(version.id).inserted && self.state.byID[version.schemaID].allSatisfy { keys.contains($0.key) }
      if isLastUse, !self.mutant.is(.forgetsRetiredIDs) {
        records.append(Self.record(retiring: version.schemaID, fingerprint: version.fingerprint))
      }
      records += self.state.tombstones(for: .schema(version.key))
    }
    if let subject = versions.first?.key.subject, versions.count == self.state.versions(of: subject).count, !subject.name.isEmpty {
      records += self.state.tombstones(for: .deleteSubject(subject))
      if self.state.configs[subject] != nil { records += self.state.tombstones(for: .config(subject)) }
      if self.state.modes[subject] != nil { records += self.state.tombstones(for: .mode(subject)) }
    }
    return records
  }

  /// See `RegistryState`.
  static func record(retiring id: SchemaID, fingerprint: String) -> RegistryRecord {
    let subject: Subject = Subject("\(Subject.retiredPrefix)\(id.number)", in: id.context)
    return RecordKey.deleteSubject(subject).record([
      ("subject", .string(subject.description)), ("version", 1), ("retiredId", .int(id.number)), ("fingerprint", .string(fingerprint)),
    ])
  }
}
