import AccessControl
import ArgumentParser
import CommandSupport
import FoundationEssentials
import JSON
import KafkaClient
import SASL
import SchemaRegistry

/// `apus context`: clusters by name.
struct ContextCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "context",
    abstract: "Manage named clusters and select the default one.",
    discussion: """
      Example: apus context add test --bootstrap 127.0.0.1:9092 --use

      Client commands connect to the current context. --bootstrap, --context, APUS_BOOTSTRAP and APUS_CONTEXT override it, in that order \
      of precedence. A context's security settings are used only with its own address.

      Contexts are stored in ~/.config/apus/contexts.json. XDG_CONFIG_HOME or APUS_CONTEXTS changes the location.

      Exit codes: 0 success; 1 unknown context, or the contexts file cannot be read or written; 64 usage error.
      """,
    subcommands: [ContextList.self, ContextAdd.self, ContextUse.self, ContextRemove.self], defaultSubcommand: ContextList.self)
}

/// `apus context list`
struct ContextList: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List contexts; * marks the current one.",
    discussion: "Exit codes: 0 success; 1 the contexts file cannot be read or written; 64 usage error.")

  @Flag(name: .long, help: "Print a JSON array.") var json = false

  func run() throws {
    let contexts = try ClientContexts(file: ClientContexts.path())
    let rows = contexts.bootstraps.sorted { $0.key < $1.key }
    var output = StandardOutput()
    if self.json {
      return output.line(JSONValue.array(rows.map { name, bootstrap in
        var members: [(String, JSONValue)] = [
          ("name", .string(name)), ("bootstrap", .string(bootstrap)), ("current", .bool(name == contexts.current)),
        ]
        if contexts.security[name] != nil { members.append(("security", .object(contexts.settings(of: name).map { ($0, .string($1)) }))) }
        return .object(members)
      }).text)
    }
    if rows.isEmpty { return StandardError.line("No contexts defined. Create one with `apus context add NAME --bootstrap HOST:PORT`.") }
    var table = TextTable([("", .left), ("CONTEXT", .left), ("BOOTSTRAP", .left), (contexts.security.isEmpty ? "" : "SECURITY", .left)])
    for (name, bootstrap) in rows {
      let security = contexts.settings(of: name).map { "\($0)=\($1)" }.joined(separator: " ")
      table.add([name == contexts.current ? "*" : " ", name, bootstrap, TerminalText.escaped(security)])
    }
    for line in table.lines { output.line(line) }
  }
}

/// `apus context add`
struct ContextAdd: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "add", abstract: "Add a context, or replace its bootstrap servers and security settings.",
    discussion: "Exit codes: 0 success; 1 the contexts file cannot be read or written; 64 usage error.")

  @Argument(help: "Context name.") var name: String
  @Option(name: BootstrapFlag.names, help: ArgumentHelp("Comma-separated bootstrap servers. Alias: --brokers.", valueName: "host:port"))
  var bootstrap: String
  @Flag(name: .long, help: "Make it the current context. Implied if there is no current context.") var use = false
  @Flag(name: .long, help: "Store the password of --username in the contexts file, unencrypted.") var savePassword: Bool = false
  @Option(help: ArgumentHelp("A schema registry, or several with commas.", valueName: "url")) var schemaRegistry: String?
  @OptionGroup(title: "Security") var security: SecurityOptions

  func validate() throws {
    if self.name.isEmpty || self.name.contains(where: { $0.isWhitespace }) { throw ValidationError("A context name must be one word.") }
    if self.savePassword, self.security.username == nil { throw ValidationError("--save-password requires --username.") }
    do { _ = try self.schemaRegistry.map { try RemoteRegistry(urls: $0) } } catch { throw ValidationError("\(error).") }
    do { _ = try BootstrapServers(self.bootstrap) } catch { throw ValidationError("\(error)") }
  }

  func run() throws {
    var settings = self.security.settings
    settings[.schemaRegistry] = self.schemaRegistry
    if let name = settings[.mechanism], name.uppercased() != MSKProperties.mechanism {
      _ = try AccessControl.SASLMechanism(configured: name, key: "--sasl-mechanism")
    }
    if self.savePassword {
      let environment = ProcessInfo.processInfo.environment
      let profile = try ClientProfile(bootstrap: self.bootstrap, context: nil, flags: settings, environment: environment)
      if case .password(_, let password)? = try profile.saslSettings()?.credentials {
        (settings[.password], settings[.passwordFile]) = (password.revealedText, nil)
      }
    }
    for (key, path) in settings where key.isPath {
      guard FileManager.default.fileExists(atPath: path) else { throw CommandFailure("--\(key.rawValue): \(path) does not exist") }
      if !path.hasPrefix("/") { settings[key] = FileManager.default.currentDirectoryPath + "/" + path }
    }
    try ClientContexts.change { contexts in
      if settings.isEmpty, contexts.security[self.name] != nil { StandardError.line("Note: the context's security settings were removed") }
      if self.schemaRegistry == nil, contexts.security[self.name]?[.schemaRegistry] != nil {
        StandardError.line("Note: the context's schema registry was removed")
      }
      contexts.bootstraps[self.name] = self.bootstrap
      contexts.security[self.name] = settings.isEmpty ? nil : settings
      if self.use || contexts.current == nil { contexts.current = self.name }
    }
  }
}

/// `apus context use`
struct ContextUse: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "use", abstract: "Set the current context.",
    discussion: "Exit codes: 0 success; 1 unknown context, or the contexts file cannot be read or written; 64 usage error.")

  @Argument(help: "Context name.") var name: String

  func run() throws {
    try ClientContexts.change { contexts in
      _ = try contexts.bootstrap(of: self.name)
      contexts.current = self.name
    }
  }
}

/// `apus context remove`
struct ContextRemove: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "remove", abstract: "Remove a context. Removing the current context leaves none selected.",
    discussion: "Exit codes: 0 success; 1 unknown context, or the contexts file cannot be read or written; 64 usage error.")

  @Argument(help: "Context name.") var name: String
  @OptionGroup var confirmation: Confirmation

  func run() throws {
    try self.confirmation.ask("Remove context \(self.name) with its settings?")
    try ClientContexts.change { contexts in
      guard contexts.bootstraps.removeValue(forKey: self.name) != nil else { throw CommandFailure(contexts.refusal(of: self.name)) }
      contexts.security[self.name] = nil
      if contexts.current == self.name { contexts.current = nil }
    }
  }
}
