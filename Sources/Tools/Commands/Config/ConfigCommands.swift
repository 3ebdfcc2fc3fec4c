import ArgumentParser
import CommandSupport
import ConfigCore
import KafkaClient

/// `apus broker config`
struct BrokerConfigCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "config", abstract: "Show broker configs with their sources, or change them without a restart.",
    discussion: """
      Times and sizes may have units. Deleting a config restores the cluster default or the static value.

      Examples:
        apus broker config --default --set log.retention.ms=7d
        apus broker config 1 --delete max.connections.per.ip
        apus broker config 1 --loggers --set root=DEBUG

      Exit codes: 0 success; 1 request rejected, or unknown broker or key; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The broker ID. Default: show all brokers.", valueName: "node")) var node: Int32?
  @Flag(name: .customLong("default"), help: "Select the cluster defaults, which apply to every broker.") var isDefault: Bool = false
  @Flag(name: .long, help: "Select log levels instead of configs. They reset when the broker restarts.") var loggers: Bool = false
  @OptionGroup var changes: ConfigChangeOptions
  @OptionGroup var list: ConfigListOptions
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.isDefault, self.node != nil || self.loggers { throw ValidationError("--default cannot be used with a broker ID or --loggers.") }
    if !self.changes.isEmpty, self.node == nil, !self.isDefault { throw ValidationError("Specify a broker ID, or --default for all.") }
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      guard self.changes.isEmpty else { return try await self.change(admin) }
      let scopes = self.isDefault ? [self.scope(nil)] : try await BrokerCommand.brokers(self.node.map { [$0] } ?? [], admin).map(self.scope)
      try await self.list.print(scopes, kind: "broker", admin)
    }
  }

  private func scope(_ node: Int32?) -> ConfigScope {
    node.map { self.loggers ? .loggers($0) : .resource(.broker($0)) } ?? .resource(.allBrokers)
  }

  private func change(_ admin: KafkaAdmin) async throws {
    // Learns the broker's address: a change must reach the broker itself if it is up.
    _ = try await admin.liveBrokers()
    let names = try await self.changes.apply(to: self.scope(self.node), json: self.list.json, confirmation: self.confirmation, admin)
    guard !self.loggers else { return }
    for name in names {
      if let reason = DynamicBrokerConfig.noEffectReason(name) { StandardError.line("Note: \(name) has no effect on Apus: \(reason)") }
    }
    for name in self.changes.delete where ConfigRegistry.brokerConfig(name) == nil {
      StandardError.line("Note: \(TerminalText.escaped(ConfigRegistry.unknownBrokerConfig(name)))")
    }
    // Brokers accept settings for a listener that does not exist yet, so a typo would pass for a rotated certificate.
    let prefixed = names.filter { $0.hasPrefix("listener.name.") && DynamicBrokerConfig.needsBrokerID($0) }
    guard !prefixed.isEmpty, !names.contains(Keys.network.listeners.name),
      let listeners = try? await admin.describeConfigs(in: self.scope(self.node), names: [Keys.network.listeners.name]).first?.value
    else { return }
    let prefixes = (configList(listeners.lowercased()) + ["http"]).map { "listener.name.\($0.prefix { $0 != ":" })." }
    for name in prefixed where !prefixes.contains(where: { name.lowercased().hasPrefix($0) }) {
      StandardError.line(TerminalText.escaped("Note: \(name) matches none of the broker's listeners: \(listeners)"))
    }
  }
}

/// `apus group config`
struct GroupConfigCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "config", abstract: "Show or change a group's configs.",
    discussion: """
      Example: apus group config billing --set consumer.session.timeout.ms=50s

      Exit codes: 0 success; 1 request rejected or unknown key; 64 usage error.
      """)

  @Argument(help: "Group id.") var name: String
  @OptionGroup var changes: ConfigChangeOptions
  @OptionGroup var list: ConfigListOptions
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      if self.changes.isEmpty { return try await self.list.print([.group(self.name)], kind: "group", admin) }
      try await self.changes.apply(to: .group(self.name), json: self.list.json, admin)
    }
  }
}

/// `apus topic config`
struct TopicConfigCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "config", abstract: "Show topic configs with their sources, or change them like `apus topic alter`.",
    discussion: "Exit codes: 0 success; 1 unknown topic or key, or request rejected; 64 usage error.")

  @Argument(help: "Topic names.") var names: [String]
  @OptionGroup var changes: ConfigChangeOptions
  @OptionGroup var list: ConfigListOptions
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws { if !self.changes.isEmpty, self.names.count != 1 { throw ValidationError("Change one topic at a time.") } }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      try await TopicCommand.requireTopics(self.names, admin)
      let scopes: [ConfigScope] = self.names.map { .resource(.topic($0)) }
      if self.changes.isEmpty { return try await self.list.print(scopes, kind: "topic", admin) }
      try await self.changes.apply(to: scopes[0], json: self.list.json, confirmation: self.confirmation, admin)
    }
  }
}
