import JSON
import Schemas

/// Comparing a schema with a subject's versions, at the subject's compatibility level.
extension RegistryMachine {
  func check(_ subject: Subject, version: Int?, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError)
    -> JSONValue
  {
    try self.state.requireSupportedConfig(subject)
    var versions: [SchemaVersion] = self.state.versions(of: subject).filter { !$0.isDeleted }
    if version == VersionKey.latest {
      versions = versions.suffix(1)
    } else if let version {
      versions = versions.filter { $0.key.number == version }
      if versions.isEmpty { throw RegistryError(.versionNotFound, "Version \(version) not found.") }
    }
    let reasons: [String]
    var warnings: JSONMembers = []
    do throws(RegistryError) {
      var submission: Submission = try Submission(subject, request, self.state, self.reader, allows)
      submission.content.contract = self.state.contract(for: submission)
      try submission.validate(self.state, allows)
      reasons = try self.incompatibilities(&submission, with: versions, allows)
      warnings = submission.warnings
    } catch {
      guard error.code == .invalidSchema, request.flag("verbose") else { throw error }
      reasons = [error.message]
    }
    var members: JSONMembers = [("is_compatible", .bool(reasons.isEmpty))]
    if request.flag("verbose") { members.append(("messages", .array(reasons.map { .string($0) }))) }
    return .object(members + warnings)
  }

  /// The conflicts with the newest live version that has any.
  func incompatibilities(_ submission: inout Submission, with versions: [SchemaVersion], _ allows: Authorizer)
    throws(RegistryError) -> [String]
  {
    let schema: SchemaSource = try submission.parsed(self.state, allows).source
    let config: JSONValue = self.state.config(of: submission.subject)
    let level: CompatibilityLevel = try CompatibilityLevel(config["compatibilityLevel"] ?? .null)
    if level == .unchecked { return [] }
    let isLenient: Bool = config["compatibilityPolicy"]?.asString?.uppercased() == "LENIENT"
    let group: String? = config["compatibilityGroup"]?.asString
    for version in versions.reversed() where !version.isDeleted {
      if let group, version.content.contract.property(group) != submission.content.contract.property(group) { continue }
      var reasons: [String] = []
      func compare(_ reader: SchemaSource, _ writer: SchemaSource, _ summary: String) throws(RegistryError) {
        let found: [Incompatibility] = try self.reader.ask(reader.incompatibilities(reading: writer, isLenient: isLenient))
        reasons += found.map { "{errorType:'\($0.rule)', description:'\(summary) at \($0.path): \($0.explanation)'}" }
      }
      let number: Int = version.key.number
      do throws(RegistryError) {
        let old: SchemaSource = try self.state.source(of: version)
        _ = try self.reader.ask(old.summary)
        if level.checksBackward { try compare(schema, old, "The new schema cannot read version \(number)") }
        if level.checksForward { try compare(old, schema, "Version \(number) cannot read the new schema") }
      } catch {
        if error.code == .fault { throw error.comparing(with: version.key) }
        reasons = ["{errorType:'\(Incompatibility.undecidable)', description:'Version \(number) cannot be parsed. \(error.message)'}"]
      }
      if !reasons.isEmpty { return reasons + ["{oldSchemaVersion: \(number), compatibility: '\(level.rawValue)'}"] }
      if !level.isTransitive { break }
    }
    return []
  }
}
