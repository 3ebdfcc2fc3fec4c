import Base
import JSON
import Model

/// What the records of `_schemas` say. Only `replay` changes it, and it parses no schema.
///
/// Compaction forgets a hard-deleted schema, but its ID may still be in records and in the caches of clients. So hard deletion first
/// writes a DELETE_SUBJECT record for the subject `__retired-id-N`, which never exists. Its value has the ID and the schema's fingerprint.
public struct RegistryState: Sendable {
  /// Of all contexts, including the IDs of deleted schemas.
  public private(set) var highestID: Int = 0
  /// Including soft-deleted ones.
  public private(set) var versionCount: Int = 0
  public var subjectCount: Int { self.histories.count }

  private(set) var byID: VersionIndex<SchemaID> = VersionIndex()
  private(set) var byGUID: VersionIndex<String> = VersionIndex()
  private(set) var referrers: VersionIndex<VersionKey> = VersionIndex()
  private(set) var configs: [Subject: JSONValue] = [:]
  private(set) var modes: [Subject: RegistryMode] = [:]
  private(set) var contexts: Set<Subject> = [.defaultContext]
  /// The fingerprints of hard-deleted schemas.
  private(set) var retired: [SchemaID: String] = [:]
  /// The restores and promotions after which IDs have been skipped. See `RegistryMachine.takeover`.
  private(set) var takeovers: Set<String> = []
  /// IDs that stand for different texts, each with the version that was written last.
  private(set) var disputed: [SchemaID: VersionKey] = [:]
  /// IDs whose version a record with another ID has overwritten.
  private(set) var overwritten: [SchemaID: VersionKey] = [:]
  var races: WriteRaces = WriteRaces()

  /// Ascending and never empty.
  private var histories: [Subject: [SchemaVersion]] = [:]
  /// The spellings in the log that differ from `RecordKey.bytes`.
  private var spellings: [RecordKey: Set<[UInt8]>] = [:]
  /// Versions that are in the log without a tombstone, and that another record hides.
  private var hidden: [VersionKey: SchemaID] = [:]
  private let md5: @Sendable ([UInt8]) -> [UInt8]

  public init(md5: @escaping @Sendable ([UInt8]) -> [UInt8]) { self.md5 = md5 }

  /// Applies the next record of the log. Returns the reason if the record is skipped.
  @discardableResult
  public mutating func replay(key: [UInt8], value: [UInt8]?, at offset: Int64? = nil) -> String? {
    guard let keyJSON = JSONValue(objectIn: key) else { return "the key is not a JSON object" }
    do throws(RegistryError) {
      let meaning: RecordKey = try RecordKey(keyJSON)
      if meaning == .noop { return nil }
      guard let value, !value.isEmpty else {
        self.spellings[meaning]?.remove(key)
        if self.spellings[meaning]?.isEmpty == true { self.spellings[meaning] = nil }
        self.erase(meaning)
        return nil
      }
      if key != meaning.bytes { self.spellings[meaning, default: []].insert(key) }
      guard let json = JSONValue(objectIn: value) else { return "the value is not a JSON object" }
      if case .schema = meaning, let id = json["id"]?.asInt { self.highestID = max(self.highestID, id) }
      if let sequence = keyJSON["seq"]?.asInt, !self.races.admits(key, sequence: sequence, at: offset) {
        if case .schema(let version) = meaning, let id = json["id"]?.asInt { self.hide(version, id: id) }
        return WriteRaces.reason
      }
      // Only Redpanda and Karapace write these, and neither compares the texts under an ID.
      let mayDiffer: Bool = keyJSON.asMembers?.last?.0 != "magic" || ["schemaType", "references"].contains(json.asMembers?.last?.0)
      try self.apply(meaning, json, mayDiffer: mayDiffer)
      return nil
    } catch {
      return error.message
    }
  }

  mutating func reserveIDs(through id: Int) { self.highestID = max(self.highestID, id) }

  private mutating func erase(_ key: RecordKey) {
    switch key {
    case .schema(let version): self.remove(version)
    case .config(let subject): self.configs[subject] = nil
    case .mode(let subject): self.modes[subject] = nil
    case .context(let context): if context != .defaultContext { self.contexts.remove(context) }
    case .deleteSubject, .clearSubject, .noop: break
    }
  }

  private mutating func apply(_ key: RecordKey, _ value: JSONValue, mayDiffer: Bool) throws(RegistryError) {
    switch key {
    case .schema(let version): try self.insert(version, value, mayDiffer: mayDiffer)
    case .config(let subject):
      if let level = value.member("compatibilityLevel") { _ = try CompatibilityLevel(level) }
      self.configs[subject] = .object(value.sortedMembers.filter { !["subject", "offset", "ts"].contains($0.0) && $0.1 != .null })
    case .mode(let subject): self.modes[subject] = try RegistryMode(value["mode"] ?? .null)
    case .context(let context): self.contexts.insert(context)
    case .deleteSubject(let subject):
      if let takeover = value["takeover"]?.asString {
        self.takeovers.insert(takeover)
        self.highestID = max(self.highestID, value["highestId"]?.asInt ?? 0)
      }
      if let id = value["retiredId"]?.asInt, let fingerprint = value["fingerprint"]?.asString {
        self.retired[SchemaID(context: subject.context, number: id)] = fingerprint
        self.highestID = max(self.highestID, id)
      }
      guard var history = self.histories.removeValue(forKey: subject) else { return }
      let last: Int = value["version"]?.asInt ?? 0
      for index in history.indices where last <= 0 || history[index].key.number <= last { history[index].isDeleted = true }
      self.histories[subject] = history
    case .clearSubject(let scope):
      for subject in self.subjects(in: scope) {
        for version in self.versions(of: subject).reversed() where version.isDeleted {
          self.remove(version.key)
          self.hide(version.key, id: version.id)
        }
      }
    case .noop: break
    }
  }

  private mutating func insert(_ key: VersionKey, _ value: JSONValue, mayDiffer: Bool) throws(RegistryError) {
    guard let id = value["id"]?.asInt, id >= 0 else { throw RegistryError(.storeFailed, "\(key) has no valid ID") }
    let content: SchemaContent = try SchemaContent(value, isStored: true)
    let digest: String? = value["md5"]?.asString ?? self.digest(fromGUIDIn: value, content)
    let guid: String = digest.flatMap(Self.guid(base64:)) ?? self.guid(of: content)
    var version: SchemaVersion = SchemaVersion(key: key, id: id, guid: guid, content: content, digest: digest)
    version.isDeleted = value["deleted"] == true
    if let entry = self.byID[version.schemaID].first(where: { $0.key != key }), let other = self[entry.key] {
      if other.content.text.hasSameBytes(as: content.text) {
        // Versions with one ID share the memory of the text.
        version.content.text = other.content.text
      } else if !other.content.isReprint(of: content) {
        guard mayDiffer || version.isDeleted || self.disputed[version.schemaID] != nil else {
          self.hide(key, id: id)
          throw RegistryError(.storeFailed, "\(key) has ID \(id), which belongs to another schema")
        }
        self.disputed[version.schemaID] = version.isDeleted ? self.disputed[version.schemaID] ?? other.key : key
      }
    }
    self.contexts.insert(key.subject.parent)
    if let old = self[key], old.id != id { self.overwritten[old.schemaID] = key }
    self.remove(key)
    let position: Int = self.position(of: key)
    self.histories[key.subject, default: []].insert(version, at: position)
    self.index(version, isPresent: true)
  }

  private mutating func remove(_ key: VersionKey) {
    self.hidden[key] = nil
    guard let version = self[key] else { return }
    let position: Int = self.position(of: key)
    self.histories[key.subject, default: []].remove(at: position)
    if self.versions(of: key.subject).isEmpty { self.histories[key.subject] = nil }
    self.index(version, isPresent: false)
  }

  private mutating func hide(_ key: VersionKey, id: Int) {
    if self[key] == nil { self.hidden[key] = SchemaID(context: key.subject.context, number: id) }
  }

  private mutating func index(_ version: SchemaVersion, isPresent: Bool) {
    self.versionCount += isPresent ? 1 : -1
    self.byID.set(version, under: version.schemaID, isPresent: isPresent)
    self.byGUID.set(version, under: version.guid, isPresent: isPresent)
    for reference in version.content.references {
      self.referrers.set(version, under: reference.target(from: version.key.subject), isPresent: isPresent)
    }
  }

  private func position(of key: VersionKey) -> Int { self.versions(of: key.subject).partitionPoint { $0.key.number >= key.number } }

  // MARK: Queries

  /// Ascending, including soft-deleted ones.
  func versions(of subject: Subject) -> [SchemaVersion] { self.histories[subject] ?? [] }
  func latest(of subject: Subject) -> SchemaVersion? { self.versions(of: subject).last { !$0.isDeleted } }
  func subjects(where isIncluded: (Subject) -> Bool) -> [Subject] { self.histories.keys.filter(isIncluded).sorted() }
  func subjects(in scope: Subject) -> [Subject] { scope.name.isEmpty ? self.subjects(where: scope.covers) : [scope] }

  subscript(key: VersionKey) -> SchemaVersion? {
    let history: [SchemaVersion] = self.versions(of: key.subject)
    if key.number == VersionKey.latest { return self.latest(of: key.subject) ?? history.last }
    let position: Int = self.position(of: key)
    return position < history.count && history[position].key == key ? history[position] : nil
  }

  func require(_ subject: Subject, includesDeleted: Bool) throws(RegistryError) {
    guard self.versions(of: subject).contains(where: { includesDeleted || !$0.isDeleted }) else { throw .missing(subject) }
  }

  func version(_ key: VersionKey, includesDeleted: Bool) throws(RegistryError) -> SchemaVersion {
    if let version = self[key], includesDeleted || !version.isDeleted { return version }
    try self.require(key.subject, includesDeleted: includesDeleted)
    throw RegistryError(.versionNotFound, "Version \(key.number) not found.")
  }

  /// One for each spelling. A spelling without one would be back once compaction has dropped the tombstones.
  func tombstones(for key: RecordKey) -> [RegistryRecord] {
    let others: [[UInt8]] = (self.spellings[key] ?? []).ordered { $0.lexicographicallyPrecedes($1) }
    return (others + [key.bytes]).map { RegistryRecord(key: $0, value: nil) }
  }

  /// Deleting versions of one subject lets compaction drop the records that hide others. These tombstones keep those from appearing.
  func tombstones(hiddenBy versions: [SchemaVersion]) -> [RegistryRecord] {
    let ids: Set<SchemaID> = Set(versions.map { $0.schemaID })
    let keys: [VersionKey] = self.hidden.filter { $0.key.subject == versions.first?.key.subject || ids.contains($0.value) }.keys.sorted()
    return keys.flatMap { self.tombstones(for: .schema($0)) }
  }

  func guid(of content: SchemaContent) -> String { Self.guid(digest: self.md5(content.hashedBytes)) }

  /// The GUID of a new version, and the digest to store if it differs from Confluent's.
  ///
  /// Confluent's covers only the subject and version of a reference. After a loss, those can name another schema, and old records would be
  /// decoded by it. So it also covers the referenced IDs that may follow a gap.
  func identity(of content: SchemaContent, in subject: Subject) -> (guid: String, digest: String?) {
    let numbers: [Int] = content.references.compactMap { self[$0.target(from: subject)]?.id }.filter { $0 > UsedIDs.gap }
    let digest: [UInt8] = self.md5(content.hashedBytes + numbers.flatMap { " \($0)".utf8 })
    return (Self.guid(digest: digest), numbers.isEmpty ? nil : Self.base64(digest: digest))
  }

  /// A backup from the REST API has a GUID instead of the digest.
  private func digest(fromGUIDIn value: JSONValue, _ content: SchemaContent) -> String? {
    guard !content.references.isEmpty, let guid = value["guid"]?.asString, guid != self.guid(of: content),
      let number = UInt128(guid.filter { $0 != "-" }, radix: 16)
    else { return nil }
    return Self.base64(digest: (0..<16).map { UInt8(truncatingIfNeeded: number >> (120 - 8 * $0)) })
  }

  private static func base64(digest: [UInt8]) -> String {
    String(Base64Text.urlSafe(digest).prefix(22).map { $0 == "-" ? "+" : $0 == "_" ? "/" : $0 }) + "=="
  }

  private static func guid(base64: String) -> String? {
    let urlSafe: String = String(base64.prefix(22).map { $0 == "+" ? "-" : $0 == "/" ? "_" : $0 })
    guard let id = KafkaUUID(urlSafe) else { return nil }
    var digest: [UInt8] = []
    for half in [id.high, id.low] {
      for shift in stride(from: 56, through: 0, by: -8) { digest.append(UInt8(truncatingIfNeeded: half >> shift)) }
    }
    return Self.guid(digest: digest)
  }

  private static func guid(digest: [UInt8]) -> String {
    var text: [UInt8] = []
    func digit(_ value: UInt8) -> UInt8 { value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "a") + value - 10 }
    for (index, byte) in digest.enumerated() {
      if (4...10).contains(index), index.isMultiple(of: 2) { text.append(UInt8(ascii: "-")) }
      text.append(digit(byte >> 4))
      text.append(digit(byte & 15))
    }
    return String(decoding: text, as: UTF8.self)
  }
}
