import JSON

/// The schema IDs that are skipped because another cluster may have used them.
public enum IDGap {
  /// The record to append to a backup with IDs that this cluster has never seen. The backup's source may have gone on after them.
  ///
  /// - Parameter name: differs between two restores, and so does the gap.
  public static func record(after backup: [RegistryRecord], in present: RegistryState, noted: UsedIDs?, name: String) -> RegistryRecord? {
    var result: RegistryState = present
    for record in backup { result.replay(key: record.key, value: record.value) }
    guard result.highestID > max(present.highestID, noted?.id ?? 0) else { return nil }
    return Self.record(name, through: Self.end(of: name, after: result.highestID))
  }

  static func end(of name: String, after id: Int) -> Int {
    let gap: Int = UsedIDs.gap + name.utf8.reduce(0) { ($0 * 257 + Int($1)) % 999_983 }
    return id + max(0, min(gap, (Int(Int32.max) - id) / 2))
  }

  /// Other registries take it for the deletion of a subject that does not exist.
  static func record(_ name: String, through id: Int) -> RegistryRecord {
    let subject: String = "__takeover-\(name)"
    return RecordKey.deleteSubject(Subject(subject)).record([
      ("subject", .string(subject)), ("version", .int(1)), ("takeover", .string(name)), ("highestId", .int(id)),
    ])
  }
}
