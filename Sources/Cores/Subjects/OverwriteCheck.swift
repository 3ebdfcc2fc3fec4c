import JSON

/// Decides whether a backup may be appended to `_schemas`. After a loss, the backup and the topic both number their versions from 1, so
/// the backup's versions, references and deletions would mean the newer schemas.
///
/// A backup that has all the topic's versions continues its history, and may change anything. Any other may only add.
public enum OverwriteCheck {
  /// Names a version that the backup does not have, so that it may only add.
  public static func firstVersion(of present: RegistryState, unknownTo backup: [RegistryRecord]) -> String? {
    var ids: [VersionKey: Set<Int>] = [:]
    for record in backup { if let (key, id) = Self.version(in: record) { ids[key, default: []].insert(id) } }
    return present.subjects { _ in true }.flatMap(present.versions(of:)).first { ids[$0.key]?.contains($0.id) != true }?.key.description
  }

  private static func version(in record: RegistryRecord) -> (key: VersionKey, id: Int)? {
    guard let json = JSONValue(objectIn: record.key), case .schema(let key)? = try? RecordKey(json) else { return nil }
    return record.value.flatMap { JSONValue(objectIn: $0) }?["id"]?.asInt.map { (key, $0) }
  }

  public static func conflicts(of backup: [RegistryRecord], with present: RegistryState) -> [String] {
    var (result, shared, clashes): (RegistryState, Set<VersionKey>, [String]) = (present, [], [])
    for record in backup {
      let isSkipped: Bool = result.replay(key: record.key, value: record.value) != nil
      guard let (key, number) = Self.version(in: record) else { continue }
      let id: SchemaID = SchemaID(context: key.subject.context, number: number)
      if let old = present[key], old.id == number {
        if !isSkipped, result[key]?.content == old.content { shared.insert(key) }
      } else if let owner = present.byID[id].first, isSkipped || result.disputed[id] != present.disputed[id] {
        clashes.append("give the ID \(number) of \(owner.key) to another schema")
      } else {
        // A schema cannot have meant one that was registered after it.
        if present[key] == nil, let older = present.referrers[key].first, number - older.id > UsedIDs.gap {
          clashes.append("make \(older.key) refer to the newer \(key)")
        }
        for target in result[key]?.content.references.map({ $0.target(from: key.subject) }) ?? [] where !shared.contains(target) {
          if present[target]?.id ?? 0 > number { clashes.append("make \(key) refer to the newer \(target)") }
        }
      }
    }
    if shared.count == present.versionCount { return [] }
    var changes: [String] = []
    for old in present.subjects(where: { _ in true }).flatMap(present.versions(of:)) {
      guard let new = result[old.key], new.id == old.id, new.content == old.content else {
        changes.append("replace \(old.key)")
        continue
      }
      if new.isDeleted != old.isDeleted { changes.append("\(new.isDeleted ? "delete" : "undelete") \(old.key)") }
    }
    for scope in present.configs.keys.sorted() where present.configs[scope] != result.configs[scope] {
      changes.append(scope == .defaultContext ? "change the global settings" : "change the settings of '\(scope)'")
    }
    return changes + clashes
  }
}
