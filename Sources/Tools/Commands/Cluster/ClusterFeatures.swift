import ArgumentParser
import CommandSupport
import JSON
import KafkaClient
import Wire

/// `apus cluster features`
struct ClusterFeatures: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "features", abstract: "Show or change the cluster's feature levels.",
    discussion: """
      Example: apus cluster features --upgrade transaction.version=2

      Exit codes: 0 success; 1 request rejected; 64 usage error.
      """)

  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Raise a level; may be repeated.", valueName: "feature=level"))
  var upgrade: [PairArgument] = []
  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Lower a level; 0 disables the feature.", valueName: "feature=level"))
  var downgrade: [PairArgument] = []
  @Flag(name: .long, help: "Lower a level even if that weakens the protection of committed records.") var unsafe: Bool = false
  @Flag(name: .long, help: "Validate the change without applying it.") var validateOnly: Bool = false
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws { _ = try self.updates() }

  private func updates() throws -> [FeatureUpdate] {
    if self.unsafe, self.downgrade.isEmpty { throw ValidationError("--unsafe needs --downgrade.") }
    let lowering: FeatureUpdate.Kind = self.unsafe ? .unsafeDowngrade : .safeDowngrade
    return try (self.upgrade + self.downgrade).map { pair in
      guard let level = Int16(pair.value), level >= 0 else { throw ValidationError("The level of \(pair.name) must be a number, from 0.") }
      return FeatureUpdate(pair.name, level: level, kind: self.upgrade.contains(pair) ? .upgrade : lowering)
    }
  }

  func run() async throws {
    let updates = try self.updates()
    try await TopicCommand.withAdmin(self.client) { admin in
      if updates.isEmpty { return try await self.list(admin) }
      var table = ResultTable(["feature", "level"])
      for update in updates { table.add([.string(update.name), .integer(Int64(update.level))]) }
      if !self.validateOnly { try self.confirmation.ask("Set these levels? Some cannot be changed back.", details: table.lines) }
      try await admin.updateFeatures(updates, validateOnly: self.validateOnly)
      table.print(json: self.json)
    }
  }

  private func list(_ admin: KafkaAdmin) async throws {
    let response = try await admin.apiVersions(of: nil)
    var table = ResultTable(["feature", "level", "supportedMin", "supportedMax"])
    for feature in response.supportedFeatures.sorted(by: { $0.name < $1.name }) {
      let level = response.finalizedFeatures.first { $0.name == feature.name }?.maxVersionLevel ?? 0
      table.add([.string(feature.name)] + [level, feature.minVersion, feature.maxVersion].map { .integer(Int64($0)) })
    }
    table.print(json: self.json)
  }
}
