import JSON
import Schemas

/// Comparing a schema with a subject's versions, at the subject's compatibility level.
extension RegistryMachine {
  mutating func check(_ subject: Subject, version: Int?, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError)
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
    do throws(RegistryError) {
      var submission: Submission = try Submission(subject, request, self.state, allows)
      submission.content.contract = submission.content.contract.inheriting(self.state.latest(of: subject)?.content.contract)
      try submission.validate(self.state, allows)
      reasons = try self.incompatibilities(&submission, with: versions, allows)
    } catch {
      guard error.code == .invalidSchema, request.flag("verbose") else { throw error }
      reasons = [error.message]
    }
    var members: JSONMembers = [("is_compatible", .bool(reasons.isEmpty))]
    if request.flag("verbose") { members.append(("messages", .array(reasons.map { .string($0) }))) }
    return .object(members)
  }

  /// The conflicts with the newest live version that has any.
  mutating func incompatibilities(_ submission: inout Submission, with versions: [SchemaVersion], _ allows: Authorizer)
    throws(RegistryError) -> [String]
  {
    let schema: ParsedSchema = try submission.parsed(self.state, allows)
    let config: JSONValue = self.state.config(of: submission.subject)
    let level: CompatibilityLevel = try CompatibilityLevel(config["compatibilityLevel"] ?? .null)
    if level == .unchecked { return [] }
    let group: String? = config["compatibilityGroup"]?.asString
    for version in versions.reversed() where !version.isDeleted {
      if let group, version.content.contract.property(group) != submission.content.contract.property(group) { continue }
      var reasons: [String] = []
      func report(_ found: [Incompatibility], _ summary: String) {
        reasons += found.map { "{errorType:'\($0.rule)', description:'\(summary) at \($0.path): \($0.explanation)'}" }
      }
      let number: Int = version.key.number
      do throws(RegistryError) {
        let old: ParsedSchema = try self.cache.schema(of: version, in: self.state)
        if level.checksBackward { report(schema.incompatibilities(reading: old), "The new schema cannot read version \(number)") }
        if level.checksForward { report(old.incompatibilities(reading: schema), "Version \(number) cannot read the new schema") }
      } catch {
        reasons = ["{errorType:'\(Incompatibility.undecidable)', description:'Version \(number) cannot be parsed. \(error.message)'}"]
      }
      if !reasons.isEmpty { return reasons + ["{oldSchemaVersion: \(number), compatibility: '\(level.rawValue)'}"] }
      if !level.isTransitive { break }
    }
    return []
  }
}
