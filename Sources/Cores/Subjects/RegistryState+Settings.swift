import JSON

/// Which earlier versions a new one is compared with, and in which direction.
enum CompatibilityLevel: String, CaseIterable {
  case unchecked = "NONE"
  case backward = "BACKWARD"
  case backwardTransitive = "BACKWARD_TRANSITIVE"
  case forward = "FORWARD"
  case forwardTransitive = "FORWARD_TRANSITIVE"
  case full = "FULL"
  case fullTransitive = "FULL_TRANSITIVE"

  init(_ json: JSONValue) throws(RegistryError) {
    guard let level = Self(rawValue: json.asString?.uppercased() ?? "") else {
      let names: String = Self.allCases.map { $0.rawValue }.joined(separator: ", ")
      throw RegistryError(.invalidLevel, "Invalid compatibility level. Valid values are \(names).")
    }
    self = level
  }

  var checksBackward: Bool { [.backward, .backwardTransitive, .full, .fullTransitive].contains(self) }
  var checksForward: Bool { [.forward, .forwardTransitive, .full, .fullTransitive].contains(self) }
  var isTransitive: Bool { [.backwardTransitive, .forwardTransitive, .fullTransitive].contains(self) }
}

/// Which changes a subject accepts.
enum RegistryMode: String {
  case readWrite = "READWRITE"
  case readOnly = "READONLY"
  /// Read-only whatever the subjects' own modes are.
  case readOnlyOverride = "READONLY_OVERRIDE"
  /// Registrations bring their IDs, and compatibility is not checked.
  case importing = "IMPORT"
  /// Like `importing`. Only another registry sets it.
  case forward = "FORWARD"

  init(_ json: JSONValue) throws(RegistryError) {
    guard let mode = Self(rawValue: json.asString?.uppercased() ?? "") else {
      throw RegistryError(.invalidMode, "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE, IMPORT.")
    }
    self = mode
  }
}

/// `/config` and `/mode`. A subject inherits from its context, and a context from `Subject.allContexts`.
extension RegistryState {
  func config(of scope: Subject) -> JSONValue {
    var seen: Set<String> = []
    var members: JSONMembers = [scope, scope.parent, .allContexts].flatMap { self.configs[$0]?.asMembers ?? [] }
    members.append(("compatibilityLevel", .string(CompatibilityLevel.backward.rawValue)))
    return .object(members.filter { seen.insert($0.0).inserted })
  }

  func mode(of scope: Subject) -> RegistryMode {
    let chain: [RegistryMode] = [scope, scope.parent, .allContexts].compactMap { self.modes[$0] }
    return chain.contains(.readOnlyOverride) || self.modes[.defaultContext] == .readOnlyOverride
      ? .readOnlyOverride : chain.first ?? .readWrite
  }

  /// The subject itself, unless it is an alias. Only one is followed.
  func target(ofAlias subject: Subject) -> Subject {
    guard !subject.name.isEmpty, let name = self.configs[subject]?["alias"]?.asString, !name.isEmpty else { return subject }
    return Subject(name, in: subject.context)
  }

  private static func contract(_ prefix: String, in config: JSONValue) -> DataContract {
    DataContract(metadata: config.member(prefix + "Metadata"), ruleSet: config.member(prefix + "RuleSet"))
  }

  func hasContractSettings(_ subject: Subject) -> Bool {
    ["default", "override"].contains { Self.contract($0, in: self.config(of: subject)) != DataContract() }
  }

  /// The metadata and rules that a new version gets.
  func contract(for submission: Submission) -> DataContract {
    let own: DataContract = submission.content.contract.inheriting(self.latest(of: submission.subject)?.content.contract)
    let config: JSONValue = self.config(of: submission.subject)
    return Self.contract("default", in: config).merged(with: own).merged(with: Self.contract("override", in: config))
  }

  func requireWritable(_ scope: Subject) throws(RegistryError) {
    guard [.readOnly, .readOnlyOverride].contains(self.mode(of: scope)) else { return }
    throw RegistryError(.notPermitted, (scope == .defaultContext ? "The registry" : "Subject '\(scope)'") + " is in read-only mode.")
  }

  /// Another registry may have stored a setting that this one cannot apply.
  func requireSupportedConfig(_ subject: Subject) throws(RegistryError) {
    for (name, value) in self.config(of: subject).asMembers ?? [] where !Self.supports(name, value) {
      throw .unsupported("the setting '\(name)', which applies to subject '\(subject)': set it to null")
    }
  }

  private static func supports(_ name: String, _ value: JSONValue) -> Bool {
    switch name {
    case "compatibilityLevel": true
    case "compatibilityGroup", "alias", "aliasForDeks": value.asString.map { $0.utf8.count <= Subject.bytesMax } ?? false
    case "normalize", "validateNewSchemas", "validateFields", "validateRules": value == true || value == false
    case "compatibilityPolicy": ["STRICT", "LENIENT"].contains(value.asString?.uppercased())
    case "defaultMetadata", "overrideMetadata":
      (try? DataContract(metadata: value).validate()) != nil && !DataContract(metadata: value).hasSensitiveProperties
    case "defaultRuleSet", "overrideRuleSet": (try? DataContract(ruleSet: value).validate()) != nil
    default: false
    }
  }

  func describeConfig(_ scope: Subject, inherits: Bool) throws(RegistryError) -> JSONValue {
    let inherited: JSONValue = self.config(of: scope)
    if inherits || scope == .defaultContext || scope == .allContexts { return inherited }
    guard let own = self.configs[scope] else { throw RegistryError(.configNotFound, "Subject '\(scope)' has no configuration of its own.") }
    return own.setting("compatibilityLevel", to: inherited["compatibilityLevel"])
  }

  func describeMode(_ scope: Subject, inherits: Bool) throws(RegistryError) -> JSONValue {
    guard let mode = inherits || scope == .defaultContext || scope == .allContexts ? self.mode(of: scope) : self.modes[scope] else {
      throw RegistryError(.modeNotFound, "Subject '\(scope)' has no mode of its own.")
    }
    return .object([("mode", .string(mode.rawValue))])
  }

  /// Settings that the body leaves out keep their values. Null removes one.
  func planConfig(_ scope: Subject, _ body: JSONValue, _ allows: Authorizer) throws(RegistryError) -> RegistryDecision {
    // Otherwise it could steer another user's registrations there.
    if let alias = body["alias"]?.asString, !alias.isEmpty {
      try RegistryPermission.write(subject: Subject(alias, in: scope.context).description).require(allows)
    }
    try scope.validate(allowsContext: true)
    try self.requireWritable(scope)
    var config: JSONValue = self.configs[scope] ?? .object([])
    for (field, value) in body.asMembers ?? [] {
      // A client may send back what it read, with the new level beside the old one.
      if field == "compatibilityLevel", body.member("compatibility") != nil { continue }
      let name: String = field == "compatibility" ? "compatibilityLevel" : field
      if value == .null {
        config = config.setting(name, to: nil)
      } else if let flag = value.asString.flatMap(Bool.init), !Self.supports(name, value), Self.supports(name, .bool(flag)) {
        config = config.setting(name, to: .bool(flag))
      } else if Self.supports(name, value) {
        config = config.setting(name, to: name == "compatibilityLevel" ? .string(try CompatibilityLevel(value).rawValue) : value)
      } else {
        throw .unsupported("this value of the setting '\(name)'")
      }
    }
    let members: JSONMembers = config.sortedMembers
    let key: RecordKey = .config(scope)
    return RegistryDecision(body, records: members.isEmpty ? self.tombstones(for: key) : [key.record(Self.naming(scope) + members)])
  }

  func planConfigDeletion(_ scope: Subject) throws(RegistryError) -> RegistryDecision {
    guard let old = try? self.describeConfig(scope, inherits: false) else { throw .missing(scope) }
    try self.requireWritable(scope)
    return RegistryDecision(old, records: self.tombstones(for: .config(scope)))
  }

  func planMode(_ scope: Subject, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError) -> RegistryDecision {
    try scope.validate(allowsContext: true)
    let value: JSONValue? = try request.json()["mode"]
    if case .null? = value { return RegistryDecision(.object([]), records: self.tombstones(for: .mode(scope))) }
    let mode: RegistryMode = try RegistryMode(value ?? .null)
    if mode == .forward { throw RegistryError(.invalidMode, "This registry forwards nothing. Use the mode IMPORT.") }
    if mode == .importing {
      try RegistryPermission.alterRegistry.require(allows)
      guard request.flag("force") || self.mode(of: scope) == mode || self.subjects(in: scope).allSatisfy({ self.latest(of: $0) == nil })
      else { throw RegistryError(.notPermitted, "Cannot import while subjects exist. Delete them, or pass force=true.") }
    }
    let members: JSONMembers = [("mode", .string(mode.rawValue))]
    return RegistryDecision(.object(members), records: [RecordKey.mode(scope).record(Self.naming(scope) + members)])
  }

  func planModeDeletion(_ scope: Subject, isRecursive: Bool) throws(RegistryError) -> RegistryDecision {
    guard let old = (try? self.describeMode(scope, inherits: false)) ?? (isRecursive ? .object([]) : nil) else { throw .missing(scope) }
    let inner: [Subject] = isRecursive ? self.modes.keys.filter { $0.parent == scope && $0 != scope }.sorted() : []
    return RegistryDecision(old, records: (inner + [scope]).flatMap { self.tombstones(for: .mode($0)) })
  }

  static func naming(_ scope: Subject) -> JSONMembers { scope == .defaultContext ? [] : [("subject", .string(scope.description))] }
}
