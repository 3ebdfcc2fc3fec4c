import Base
import JSON

/// A schema's metadata and rules. The registry stores and serves them, and clients run the rules.
struct DataContract: Equatable {
  static let bytesMax: Int = 64 << 10
  private static let versionProperty: String = "confluent:version"
  private static let ruleLists: [String] = ["migrationRules", "domainRules", "encodingRules"]
  /// In the order in which they are hashed.
  private static let ruleFields: [String] = [
    "name", "doc", "kind", "mode", "type", "tags", "params", "expr", "onSuccess", "onFailure", "disabled",
  ]

  var metadata: JSONValue?
  var ruleSet: JSONValue?

  func property(_ name: String) -> String? { self.metadata?["properties"]?[name]?.asString }

  /// The version that the metadata says it belongs to.
  var version: String? {
    get { self.property(Self.versionProperty) }
    set {
      guard newValue != self.version else { return }
      let properties: JSONValue = (self.metadata?["properties"] ?? .null).setting(Self.versionProperty, to: newValue.map { .string($0) })
      self.metadata = (self.metadata ?? .null).setting("properties", to: properties)
    }
  }

  /// A new version keeps the parts that its request leaves out.
  func inheriting(_ previous: DataContract?) -> DataContract {
    var previous: DataContract? = previous
    previous?.version = nil
    return DataContract(metadata: self.metadata ?? previous?.metadata, ruleSet: self.ruleSet ?? previous?.ruleSet)
  }

  /// Confluent's merge: `other` wins for each property, tagged path and rule name.
  func merged(with other: DataContract) -> DataContract {
    func merge(_ own: JSONValue?, _ theirs: JSONValue?) -> JSONValue? {
      guard let own, let theirs, theirs != .null else { return own ?? theirs }
      guard let members = theirs.asMembers else { return theirs }
      return members.reduce(own) { result, member in
        guard let new = member.1.asArray, let old = result[member.0]?.asArray, Self.ruleLists.contains(member.0) else {
          return result.setting(member.0, to: merge(result[member.0], member.1))
        }
        return result.setting(member.0, to: .array(old.filter { rule in !new.contains { $0["name"] == rule["name"] } } + new))
      }
    }
    return DataContract(metadata: merge(self.metadata, other.metadata), ruleSet: merge(self.ruleSet, other.ruleSet))
  }

  func hasRule(ofType type: String) -> Bool {
    Self.ruleLists.contains { self.ruleSet?[$0]?.asArray?.contains { $0["type"]?.asString == type } == true }
  }

  /// Whether a request with this contract finds `stored`. It need not name the version.
  func finds(_ stored: DataContract) -> Bool {
    var stored: DataContract = stored
    if self.version == nil { stored.version = nil }
    return self == stored
  }

  /// Clients fail on a schema whose contract they cannot read, so the shape is checked before it is stored.
  func validate() throws(RegistryError) {
    func isText(_ value: JSONValue) -> Bool { value.asString != nil }
    func isList(_ value: JSONValue?) -> Bool { value == nil || value?.asArray?.allSatisfy(isText) == true }
    func isMap(_ value: JSONValue?, of isValid: (JSONValue) -> Bool) -> Bool {
      value == nil || value?.asMembers?.allSatisfy { isValid($0.1) } == true
    }
    guard (self.metadata?.bytes.count ?? 0) + (self.ruleSet?.bytes.count ?? 0) <= Self.bytesMax else {
      throw RegistryError(.schemaTooLarge, "Metadata and rules have more than \(Self.bytesMax) bytes.")
    }
    if let metadata = self.metadata {
      guard metadata.asMembers != nil, isMap(metadata.member("properties"), of: isText), isMap(metadata.member("tags"), of: isList) else {
        throw .invalid("'metadata' must map 'properties' to strings and 'tags' to arrays of strings")
      }
    }
    guard let ruleSet = self.ruleSet else { return }
    for list in Self.ruleLists {
      guard ruleSet.asMembers != nil, let rules = (ruleSet.member(list) ?? .array([])).asArray else {
        throw RegistryError(.invalidRuleSet, "'ruleSet' must be an object with arrays of rules.")
      }
      let modes: [JSONValue] = list == "migrationRules" ? ["UPGRADE", "DOWNGRADE", "UPDOWN"] : ["WRITE", "READ", "WRITEREAD"]
      var names: Set<String> = []
      for rule in rules {
        let kind: JSONValue? = Self.field("kind", of: rule)
        guard let name = rule["name"]?.asString, names.insert(name).inserted, rule["type"]?.asString != nil,
          kind == "TRANSFORM" || kind == "CONDITION", modes.contains(Self.field("mode", of: rule) ?? .null),
          isList(rule.member("tags")), isMap(rule.member("params"), of: isText)
        else {
          throw RegistryError(.invalidRuleSet, "Each of '\(list)' needs a unique name, a type, and valid kind, mode, tags and params.")
        }
      }
    }
  }

  var hasSensitiveProperties: Bool { Self.essence(self.metadata?["sensitive"]) != nil }

  /// The contract's part of the GUID.
  var hashedBytes: [UInt8] {
    var bytes: [UInt8] = []
    func add(_ value: JSONValue?) {
      guard let value else { return }
      if case .bool(true) = value { bytes.append(1) }
      bytes += (value.asString ?? "").utf8
      for text in Self.sortedTexts(value.asArray ?? []) { add(text) }
      for (name, member) in value.sortedMembers {
        bytes += name.utf8
        add(member)
      }
    }
    if let metadata = self.metadata {
      bytes.append(1)
      for name in ["tags", "properties", "sensitive"] { add(metadata[name]) }
    }
    if let ruleSet = self.ruleSet {
      bytes.append(1)
      for rule in Self.ruleLists.flatMap({ ruleSet[$0]?.asArray ?? [] }) {
        for name in Self.ruleFields { add(Self.field(name, of: rule)) }
      }
      add(ruleSet["enableAt"])
    }
    return bytes
  }

  static func == (a: Self, b: Self) -> Bool {
    Self.essence(a.metadata) == Self.essence(b.metadata) && Self.essence(a.ruleSet) == Self.essence(b.ruleSet)
  }

  private static func field(_ name: String, of rule: JSONValue) -> JSONValue? {
    if let value = rule.member(name) { return value }
    return if name == "kind" { "TRANSFORM" } else if name == "mode" { "WRITEREAD" } else { nil }
  }

  private static func sortedTexts(_ values: [JSONValue]) -> [JSONValue] {
    values.ordered { ($0.asString ?? "").utf16.lexicographicallyPrecedes(($1.asString ?? "").utf16) }
  }

  /// A value without what differs between clients: the order of members and tags, and members that are null, false or empty.
  static func essence(_ value: JSONValue?) -> JSONValue? {
    guard let value else { return nil }
    switch value {
    case .null, .bool(false): return nil
    case .array(let values): return values.isEmpty ? nil : .array(Self.sortedTexts(values).compactMap(Self.essence))
    case .object:
      let members: JSONMembers = value.sortedMembers.compactMap { name, member in Self.essence(member).map { (name, $0) } }
      return members.isEmpty ? nil : .object(members)
    case .bool, .integer, .number, .numberText, .string: return value
    }
  }
}
