import JSON

/// Checks, batch by batch, what a producer such as kcat writes to `_schemas`. It cannot know whether that is an old backup, whose
/// versions and deletions would mean newer schemas. So a connection may replace or delete only the versions that it has added.
struct ProducerCheck: Sendable {
  /// The last one whose batch passed, and the IDs of the versions that it has added.
  private var connection: (id: UInt64, added: [VersionKey: Int]) = (0, [:])

  /// The first of these records that loses a schema or changes what one means. Another registry may delete, softly and then for good.
  mutating func firstLoss(by records: [RegistryRecord], from connectionID: UInt64, isRegistry: Bool, in present: RegistryState) -> String? {
    var state: RegistryState = present
    var added: [VersionKey: Int] = self.connection.id == connectionID ? self.connection.added : [:]
    for record in records {
      let meaning: RecordKey? = JSONValue(objectIn: record.key).flatMap { try? RecordKey($0) }
      guard case .schema(let key)? = meaning else {
        var live: [VersionKey] = []
        if case .deleteSubject(let subject)? = meaning, !isRegistry {
          live = state.versions(of: subject).filter { !$0.isDeleted && added[$0.key] != $0.id }.map { $0.key }
        }
        let count: Int = state.versionCount
        state.replay(key: record.key, value: record.value)
        if let key = live.first(where: { state[$0]?.isDeleted == true }) { return "delete \(key)" }
        if state.versionCount < count, !isRegistry { return "permanently delete soft-deleted versions" }
        continue
      }
      let old: SchemaVersion? = state[key].flatMap { added[key] == $0.id ? nil : $0 }
      if state.replay(key: record.key, value: record.value) != nil {
        // Compaction keeps a skipped record, and drops the good one before it.
        if old != nil { return "replace \(key)" }
        guard !isRegistry, let number = record.value.flatMap({ JSONValue(objectIn: $0) })?["id"]?.asInt,
          let owner = state.byID[SchemaID(context: key.subject.context, number: number)].first, added[owner.key] != number
        else { continue }
        return "give the ID \(number) of \(owner.key) to another schema"
      }
      switch (old, state[key]) {
      case (let old?, nil): if !old.isDeleted || !isRegistry { return "permanently delete \(key)" }
      case (let old?, let new?):
        if old.id != new.id || old.content.text != new.content.text && !old.content.isReprint(of: new.content) { return "replace \(key)" }
        if new.isDeleted, !old.isDeleted, !isRegistry { return "delete \(key)" }
      case (nil, let new):
        added[key] = new?.id
        guard let new else { continue }
        if let older = state.referrers[key].first, new.id - older.id > UsedIDs.gap, present[older.key] != nil, present[key] == nil {
          return "make \(older.key) refer to the newer \(key)"
        }
        for target in new.content.references.map({ $0.target(from: key.subject) }) where target.subject.context == key.subject.context {
          if (state[target]?.id ?? 0) - new.id > UsedIDs.gap { return "make \(key) refer to the newer \(target)" }
        }
      }
    }
    self.connection = (connectionID, added)
    return nil
  }
}
