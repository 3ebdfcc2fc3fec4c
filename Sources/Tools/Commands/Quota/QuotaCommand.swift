import AccessControl
import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient
import Model

/// `apus quota`
struct QuotaCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "quota", abstract: "Set, list and delete quotas of users, client ids and IP addresses.",
    discussion: "Exit codes: 0 success; 1 request rejected or cluster unreachable, with the reason on stderr; 64 usage error.",
    subcommands: [QuotaSet.self, QuotaList.self, QuotaDelete.self])

  static func key(_ name: String) throws -> QuotaKey {
    if let key = QuotaKey(rawValue: name.lowercased()) { return key }
    throw ValidationError("Unknown quota '\(name)'. Use one of: \(QuotaKey.allCases.map { $0.rawValue }.joined(separator: ", ")).")
  }
}

struct QuotaOptions: ParsableArguments {
  @Option(name: .long, help: ArgumentHelp("A user, without the User: prefix.", valueName: "name")) var user: String?
  @Flag(name: .long, help: "Each user that has no quota of its own.") var defaultUser: Bool = false
  @Option(name: .long, help: ArgumentHelp("A client id; may be combined with a user.", valueName: "id")) var clientId: String?
  @Flag(name: .long, help: "Each client id that has no quota of its own.") var defaultClientId: Bool = false
  @Option(name: .long, help: ArgumentHelp("An IP address.", valueName: "address")) var ip: String?
  @Flag(name: .long, help: "Each IP address that has no quota of its own.") var defaultIp: Bool = false
  @Flag(name: .long, help: "Print JSON.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func entity(isRequired: Bool = true) throws -> QuotaEntity {
    var entity = QuotaEntity()
    let parts: [(QuotaEntityType, String?, Bool)] = [
      (.user, self.user, self.defaultUser), (.clientID, self.clientId, self.defaultClientId), (.ip, self.ip, self.defaultIp),
    ]
    try NameCheck.validate(parts.compactMap { $0.1 })
    for (type, name, isDefault) in parts where name != nil || isDefault {
      if name != nil, isDefault { throw ValidationError("Specify --\(type.rawValue) or --default-\(type.rawValue), not both.") }
      entity[type] = QuotaEntity.Name(name)
    }
    if entity.components.isEmpty {
      if isRequired { throw ValidationError("Specify --user, --client-id or --ip, or one of their --default- forms.") }
      return entity
    }
    do { return try QuotaEntity(components: entity.components) } catch { throw ValidationError("\(error)") }
  }
}

/// `apus quota set`
struct QuotaSet: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "set", abstract: "Set quotas of an entity and keep its others.",
    discussion: """
      Example: apus quota set --user alice producer_byte_rate=10MiB

      Users and client ids have producer_byte_rate, consumer_byte_rate, request_percentage and controller_mutation_rate. IP addresses \
      have connection_creation_rate. Rates are per second.

      Exit codes: 0 success; 1 rejected; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The quotas. Byte rates may have a unit.", valueName: "key=value")) var quotas: [PairArgument]
  @OptionGroup var options: QuotaOptions

  func validate() throws {
    if self.options.user?.hasPrefix("User:") == true { throw ValidationError("Specify --user without the User: prefix.") }
    _ = try self.values()
  }

  func values() throws -> [QuotaKey: Double] {
    let entity = try self.options.entity()
    var values: [QuotaKey: Double] = [:]
    for pair in self.quotas {
      let key = try QuotaCommand.key(pair.name)
      let value: Double
      do { value = try QuotaReport.value(pair.value, of: key, for: entity) } catch { throw ValidationError("\(error)") }
      if values.updateValue(value, forKey: key) != nil { throw ValidationError("\(key.rawValue) is given twice.") }
    }
    return values
  }

  func run() async throws {
    let (entity, values) = (try self.options.entity(), try self.values())
    try await TopicCommand.withAdmin(self.options.client) { try await $0.alterQuotas(entity, set: values) }
    if self.options.json { Listing.print(QuotaReport.json(entity, values)) }
  }
}

/// `apus quota delete`
struct QuotaDelete: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "delete", abstract: "Delete quotas of an entity.",
    discussion: "Exit codes: 0 success, also if the quota was not set; 1 rejected; 64 usage error.")

  @Argument(help: "The quotas to delete. Default: all.") var keys: [String] = []
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var options: QuotaOptions

  func validate() throws { _ = (try self.options.entity(), try self.keys.map(QuotaCommand.key)) }

  func run() async throws {
    let entity = try self.options.entity()
    let all = QuotaKey.allCases.filter { ($0 == .connectionCreationRate) == (entity.ip != nil) }
    let keys = self.keys.isEmpty ? all : try self.keys.map(QuotaCommand.key)
    try self.confirmation.ask("Delete the quotas \(keys.map { $0.rawValue }.joined(separator: ", "))?")
    try await TopicCommand.withAdmin(self.options.client) { try await $0.alterQuotas(entity, remove: keys) }
    if self.options.json {
      Listing.print(.object([("entity", QuotaReport.json(entity)), ("keys", .array(keys.map { .string($0.rawValue) }))]))
    }
  }
}

/// `apus quota list`
struct QuotaList: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "list", abstract: "List all quotas, or those of matching entities.",
    discussion: "Exit codes: 0 success; 1 rejected; 64 usage error.")

  @OptionGroup var options: QuotaOptions

  func validate() throws { _ = try self.options.entity(isRequired: false) }

  func run() async throws {
    let entity = try self.options.entity(isRequired: false)
    var filter = QuotaFilter()
    for type in QuotaEntityType.allCases { filter.conditions[type] = entity[type].map { .exact($0) } }
    try await TopicCommand.withAdmin(self.options.client) { admin in
      let quotas = try await admin.describeQuotas(filter)
      if self.options.json { return Listing.print(.array(quotas.map { QuotaReport.json($0.entity, $0.values) })) }
      let rows = quotas.flatMap { quota in
        QuotaKey.allCases.compactMap { key in quota.values[key].map { ["\(quota.entity)", key.rawValue, QuotaReport.json($0).text] } }
      }
      Listing.print(["ENTITY", "QUOTA", "VALUE"], rows)
    }
  }
}
