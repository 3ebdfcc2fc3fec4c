import ArgumentParser
import ClusterAdmin
import CommandSupport
import ConfigCore
import JSON
import KafkaClient

/// The options that select and print configs.
struct ConfigListOptions: ParsableArguments {
  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Show only this config; may be repeated.", valueName: "key"))
  var key: [String] = []
  @Flag(name: .long, help: "Also show the configs that have their default value.") var all: Bool = false
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false

  /// - Parameter kind: the title of the first column, and its JSON key.
  func print(_ scopes: [ConfigScope], kind: String, _ admin: KafkaAdmin) async throws {
    var table = ResultTable([kind, "key", "value", "source"], jsonOnly: ["readOnly", "sensitive"])
    var missing = self.key
    for scope in scopes {
      for entry in try await admin.describeConfigs(in: scope) {
        guard self.key.isEmpty ? self.all || entry.source != .defaultValue : self.key.contains(entry.name) else { continue }
        missing.removeAll { $0 == entry.name }
        let value: JSONValue = entry.value.map { .string($0) } ?? (entry.isSensitive && !self.json ? .string("[hidden]") : .null)
        table.add([
          .string(scope.name.isEmpty ? "default" : scope.name), .string(entry.name), value, .string(ConfigListing.name(of: entry.source)),
          .bool(entry.isReadOnly), .bool(entry.isSensitive),
        ])
      }
    }
    table.print(json: self.json)
    if !missing.isEmpty { throw CommandFailure("config not found: \(TerminalText.escaped(missing.joined(separator: ", ")))") }
  }
}

/// The options that change configs.
struct ConfigChangeOptions: ParsableArguments {
  @Option(
    name: [.long, .customLong("config")], parsing: .singleValue,
    help: ArgumentHelp("A config to set; may be repeated.", valueName: "key=value"))
  var set: [PairArgument] = []
  @Option(name: .long, help: ArgumentHelp("Set the configs in a properties file, or - for standard input.", valueName: "file"))
  var setFile: String?
  @Option(
    name: [.long, .customLong("delete-config")], parsing: .singleValue,
    help: ArgumentHelp("A config to delete; may be repeated.", valueName: "key"))
  var delete: [String] = []
  @Flag(name: .long, help: "Validate the change without applying it.") var validateOnly: Bool = false

  var isEmpty: Bool { self.set.isEmpty && self.setFile == nil && self.delete.isEmpty }

  func validate() throws {
    if self.validateOnly, self.isEmpty { throw ValidationError("--validate-only needs --set, --set-file or --delete.") }
    for (name, value) in try ConfigUnits.convert(self.set) where ConfigRegistry.brokerConfig(name)?.isSensitive == true {
      if value.isEmpty || value.hasPrefix("${") { continue }
      throw ValidationError("\(name) may be a secret, and other users can see arguments; use --set-file.")
    }
  }

  /// Applies the changes in one request. Returns the keys that it set.
  @discardableResult
  func apply(to scope: ConfigScope, json: Bool, confirmation: Confirmation? = nil, _ admin: KafkaAdmin) async throws -> [String] {
    let values = try self.fileValues().merging(ConfigUnits.convert(self.set)) { $1 }
    var changes = values.mapValues { ConfigChange.set($0) }
    for name in self.delete {
      if values[name] != nil { throw ValidationError("'\(name)' cannot be both set and deleted.") }
      changes[name] = .delete
    }
    let retentionKeys = changes.keys.filter { $0.hasPrefix("log.retention.") || $0 == Keys.log.cleanupPolicy.name }.sorted()
    if let confirmation, confirmation.isNeeded, !self.validateOnly, !retentionKeys.isEmpty {
      try await admin.alterConfigs(in: scope, changes, validateOnly: true)
      let names = retentionKeys.joined(separator: ", ")
      try confirmation.ask("Changing \(names) can delete records of every topic without an override. Apply it?")
    }
    if let confirmation, !self.validateOnly, scope == .resource(.topic(scope.name)) {
      try await TopicAlter.confirm(changes, to: scope.name, confirmation, admin)
    }
    try await admin.alterConfigs(in: scope, changes, validateOnly: self.validateOnly)
    var table = ResultTable(["key", "outcome"])
    for name in changes.keys.sorted() {
      table.add([.string(name), .string(self.validateOnly ? "valid" : values[name] == nil ? "deleted" : "set")])
    }
    table.print(json: json)
    return values.keys.sorted()
  }

  private func fileValues() throws -> [String: String] {
    guard let path = self.setFile else { return [:] }
    let text = try TextFile.read(path)
    let properties: [Property]
    do { properties = try parseProperties(text) } catch { throw CommandFailure("\(path):\(error.line): \(error.reason)") }
    if properties.isEmpty { throw CommandFailure("\(path) contains no configs") }
    var values: [String: String] = [:]
    for property in properties {
      // Such a line is probably the rest of a private key, which the broker's error would quote.
      guard property.key.contains(".") || [Keys.network.listeners.name, "root"].contains(property.key) else {
        throw CommandFailure("\(path):\(property.line): not a config; if a value continues here, end its lines with \\")
      }
      values[property.key] = property.value
    }
    // Only the last value of a key counts, so an earlier one may be invalid.
    for (key, value) in values.sorted(by: { $0.key < $1.key }) { values[key] = try ConfigUnits.convert(value, of: key) }
    return values
  }
}
