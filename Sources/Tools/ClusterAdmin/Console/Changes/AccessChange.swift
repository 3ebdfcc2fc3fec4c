import AccessControl
import CommandSupport
import Console
import JSON
import KafkaClient
import Model

/// The console's changes to users, ACLs and quotas.
struct AccessChange {
  typealias Effect = ConsoleChange.Effect

  private let arguments: ConsoleArguments
  private let isPreview: Bool
  private let admin: KafkaAdmin

  init(_ change: ConsoleChange) { (self.arguments, self.isPreview, self.admin) = (change.arguments, change.isPreview, change.admin) }

  /// Takes `name` and `password`. A preview needs no password.
  func setPassword(isNew: Bool) async throws -> Effect {
    let name: String = try self.arguments.text("name")
    if isNew { try Self.check(user: name) }
    guard self.isPreview else {
      _ = try await UserAccount(name, self.admin).setPassword(isNew: isNew) { Secret(try self.arguments.text("password")) }
      return Effect()
    }
    _ = try await UserAccount(name, self.admin).credentials(isNew: isNew)
    if isNew { return Effect(sentences: ["Creates user \(name) for SCRAM-SHA-256 and SCRAM-SHA-512."]) }
    return Effect(
      sentences: ["Clients and console sessions of user \(name) can no longer log in with the old password."], isDestructive: true)
  }

  func deleteUser() async throws -> Effect {
    let name: String = try self.arguments.text("name")
    guard self.isPreview else {
      _ = try await UserAccount(name, self.admin).delete()
      return Effect()
    }
    _ = try await UserAccount(name, self.admin).credentials(isNew: false)
    return Effect(
      sentences: [
        "User \(name) can no longer log in. Open connections work until they re-authenticate.", "The user's ACLs and quotas remain.",
      ],
      isDestructive: true)
  }

  private static func check(user: String?) throws {
    if user?.hasPrefix("User:") == true { throw CommandFailure("write the user's name without the User: prefix") }
  }

  /// From the members of `AclReport.json`.
  private func acl() throws -> AclBinding {
    func code<Code: AclCode>(_ key: String, _: Code.Type) throws -> Int8 {
      if let code = Code(name: try self.arguments.text(key)) { return code.rawValue }
      throw CommandFailure("'\(key)' must be one of \(Code.allCases.map { $0.name }.joined(separator: ", "))")
    }
    do {
      return try AclBinding(
        resourceType: code("resourceType", AclResourceType.self), name: self.arguments.text("name"),
        patternType: code("patternType", AclPatternType.self), principal: self.arguments.text("principal"),
        host: self.arguments.text("host"),
        operation: code("operation", AclOperation.self), permission: code("permission", AclPermission.self))
    } catch let error as ApiError { throw CommandFailure(error.message ?? "\(error)") }
  }

  func createAcl() async throws -> Effect {
    let acl: AclBinding = try self.acl()
    guard self.isPreview else { return try ConsoleChange.conclude(await self.admin.createAcls([acl]).compactMap { $0 }, of: 1) }
    let existing: [AclBinding] = try await self.admin.describeAcls()
    if existing.contains(acl) { throw ConsoleRefusal(409, "this ACL exists already") }
    var effect: Effect = Effect(sentences: ["Adds the ACL: \(acl)."], isDestructive: acl.permission == .deny)
    if acl.permission == .deny { effect.sentences.append("A denial overrides every ACL that allows access, at once.") }
    if acl.pattern.name.contains("*"), !acl.pattern.isWildcard {
      effect.sentences.append("The * in this name is no wildcard. To match the start of names, use PREFIXED without it.")
    }
    if !existing.contains(where: { $0.pattern.covers(acl.pattern.resourceType, acl.pattern.name) }) {
      effect.sentences.append("It is the first ACL of this resource. With allow.everyone.if.no.acl.found=true, other users lose access.")
    }
    return effect
  }

  func deleteAcl() async throws -> Effect {
    let acl: AclBinding = try self.acl()
    let filter: AclFilter = try AclFilter(
      resourceType: acl.pattern.resourceType.rawValue, name: acl.pattern.name, patternType: acl.pattern.patternType.rawValue,
      principal: "\(acl.principal)", host: acl.host, operation: acl.operation.rawValue, permission: acl.permission.rawValue)
    let found: [AclBinding] = self.isPreview ? try await self.admin.describeAcls(filter) : try await self.admin.deleteAcls(filter)
    if found.isEmpty { throw ConsoleRefusal(404, "there is no such ACL") }
    guard self.isPreview else { return Effect() }
    let result: String = acl.permission == .allow ? "loses this access at once, unless" : "gains this access at once, if"
    return Effect(sentences: ["Deletes the ACL: \(acl).", "\(acl.principal) \(result) another rule allows it."], isDestructive: true)
  }

  /// Takes the members of `QuotaReport.json`, with the values as strings. Null deletes a quota.
  func setQuotas() async throws -> Effect {
    let components: [(type: String, name: String?)] = try self.arguments.pairs("entity").map { ($0, $1) }
    if components.contains(where: { $0.name == "" }) { throw CommandFailure("a name in 'entity' is empty; the default entity is null") }
    let entity: QuotaEntity
    do { entity = try QuotaEntity(components: components) } catch { throw CommandFailure("\(error)") }
    var (values, removed): ([QuotaKey: Double], [QuotaKey]) = ([:], [])
    for (name, text) in try self.arguments.pairs("quotas") {
      guard let key = QuotaKey(rawValue: name) else { throw CommandFailure("unknown quota '\(name)'") }
      if let text { values[key] = try QuotaReport.value(text, of: key, for: entity) } else { removed.append(key) }
    }
    if !values.isEmpty { try Self.check(user: entity.user?.text) }
    try await self.admin.alterQuotas(entity, set: values, remove: removed, validateOnly: self.isPreview)
    guard self.isPreview else { return Effect() }
    let current: [QuotaKey: Double] = try await self.admin.describeQuotas().first { $0.entity == entity }?.values ?? [:]
    func text(_ value: Double?) -> String { value.map { QuotaReport.json($0).text } ?? "not set" }
    let changed: [QuotaKey] = QuotaKey.allCases.filter { values[$0] != nil || removed.contains($0) }
    return Effect(
      sentences: changed.map { "\($0.rawValue) of \(entity) changes from \(text(current[$0])) to \(text(values[$0]))." },
      isDestructive: !removed.isEmpty)
  }
}
