import JSON

/// What a broker knew when `_schemas` lost records. It may be the only copy of those schemas, so the broker saves it.
public struct SchemaCopy: Sendable {
  private let state: RegistryState

  init(_ state: RegistryState) { self.state = state }

  /// Nil if a line is not as `lines` writes it.
  public init?(lines: [UInt8], md5: @escaping @Sendable ([UInt8]) -> [UInt8]) {
    var state: RegistryState = RegistryState(md5: md5)
    for line in lines.split(separator: UInt8(ascii: "\n")) where line.contains(where: { $0 > UInt8(ascii: " ") }) {
      guard let json = JSONValue(objectIn: Array(line)), let key = json["key"]?.asString, let value = json["payload"]?.asString
      else { return nil }
      // An ID with different texts is skipped here, and must keep the file.
      if state.replay(key: Array(key.utf8), value: Array(value.utf8)) != nil { return nil }
    }
    self.state = state
  }

  /// The input for `apus produce _schemas --json`.
  public var lines: [UInt8] {
    var records: [RegistryRecord] = self.versions.map { $0.record }
    for (scope, config) in self.state.configs.sorted(by: { $0.key < $1.key }) {
      records.append(RecordKey.config(scope).record(RegistryState.naming(scope) + (config.asMembers ?? [])))
    }
    for (scope, mode) in self.state.modes.sorted(by: { $0.key < $1.key }) {
      records.append(RecordKey.mode(scope).record(RegistryState.naming(scope) + [("mode", .string(mode.rawValue))]))
    }
    func text(_ bytes: [UInt8]?) -> JSONValue { .string(String(decoding: bytes ?? [], as: UTF8.self)) }
    return records.flatMap { JSONValue.object([("key", text($0.key)), ("payload", text($0.value))]).bytes + [UInt8(ascii: "\n")] }
  }

  /// The names of the versions that `present` lacks. A late restore may have put them under other subjects.
  public func missingVersions(in present: RegistryState) -> [String] {
    self.versions.filter { version in
      let same: [VersionKey] = present.byID[version.schemaID].map { $0.key }.filter { key in
        present[key].map { $0.content.text.hasSameBytes(as: version.content.text) || $0.content.isReprint(of: version.content) } == true
      }
      return !same.contains(version.key) && same.count < self.state.byID[version.schemaID].count
    }.map { $0.key.description }
  }

  /// In the order of their IDs, so that a schema follows those that it refers to.
  private var versions: [SchemaVersion] {
    self.state.subjects { _ in true }.flatMap(self.state.versions(of:)).sorted { ($0.id, $0.key) < ($1.id, $1.key) }
  }
}
