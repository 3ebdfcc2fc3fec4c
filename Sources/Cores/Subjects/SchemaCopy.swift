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
    for (id, fingerprint) in self.state.retired.sorted(by: { $0.key.number < $1.key.number }) {
      records.append(RegistryMachine.record(retiring: id, fingerprint: fingerprint))
    }
    records.append(IDGap.record("copy-\(self.state.highestID)", through: self.state.highestID))
    func text(_ bytes: [UInt8]?) -> JSONValue { .string(String(decoding: bytes ?? [], as: UTF8.self)) }
    return records.flatMap { JSONValue.object([("key", text($0.key)), ("payload", text($0.value))]).bytes + [UInt8(ascii: "\n")] }
  }

  public var versionCount: Int { self.state.versionCount }

  /// The versions, soft deletions and settings that `present` lacks. A late restore may have put the versions under other subjects.
  public func missingParts(in present: RegistryState) -> [String] {
    var (versions, changes, kept): ([String], [String], Set<Subject>) = ([], [], [])
    for version in self.versions {
      let same: [SchemaVersion] = present.byID[version.schemaID].compactMap { present[$0.key] }.filter {
        $0.content.text.hasSameBytes(as: version.content.text) || $0.content.isReprint(of: version.content)
      }
      if let found = same.first(where: { $0.key == version.key }) {
        kept.insert(version.key.subject)
        if version.isDeleted, !found.isDeleted { changes.append("the deletion of \(version.key)") }
      } else if same.count < self.state.byID[version.schemaID].count {
        versions.append(version.key.description)
      }
    }
    let scopes: [Subject] =
      self.state.configs.filter { present.configs[$0.key] != $0.value }.map { $0.key }
      + self.state.modes.filter { present.modes[$0.key] != $0.value }.map { $0.key }
    for scope in Set(scopes).sorted() where kept.contains(scope) || self.state.versions(of: scope).isEmpty {
      changes.append(scope == .defaultContext ? "the global settings" : "the settings of '\(scope)'")
    }
    return versions + changes
  }

  /// In the order of their IDs, so that a schema follows those that it refers to.
  private var versions: [SchemaVersion] {
    self.state.subjects { _ in true }.flatMap(self.state.versions(of:)).sorted { ($0.id, $0.key) < ($1.id, $1.key) }
  }
}
