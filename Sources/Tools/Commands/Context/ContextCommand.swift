import ArgumentParser
import CommandSupport
import JSON
import KafkaClient

/// `apus context`: clusters by name.
struct ContextCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "context",
    abstract: "Manage named clusters and select the default one.",
    discussion: """
      Example: apus context add test --bootstrap 127.0.0.1:9092 --use

      Client commands connect to the current context. --bootstrap, --context, APUS_BOOTSTRAP and APUS_CONTEXT override it, in that order \
      of precedence.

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
        .object([("name", .string(name)), ("bootstrap", .string(bootstrap)), ("current", .bool(name == contexts.current))])
      }).text)
    }
    if rows.isEmpty { return StandardError.line("No contexts defined. Create one with `apus context add NAME --bootstrap HOST:PORT`.") }
    var table = TextTable([("", .left), ("CONTEXT", .left), ("BOOTSTRAP", .left)])
    for (name, bootstrap) in rows { table.add([name == contexts.current ? "*" : " ", name, bootstrap]) }
    for line in table.lines { output.line(line) }
  }
}

/// `apus context add`
struct ContextAdd: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "add", abstract: "Add a context or change its bootstrap servers.",
    discussion: "Exit codes: 0 success; 1 the contexts file cannot be read or written; 64 usage error.")

  @Argument(help: "Context name.") var name: String
  @Option(name: .long, help: ArgumentHelp("Comma-separated bootstrap servers.", valueName: "host:port")) var bootstrap: String
  @Flag(name: .long, help: "Make it the current context. Implied if there is no current context.") var use = false

  func validate() throws {
    if self.name.isEmpty || self.name.contains(where: { $0.isWhitespace }) { throw ValidationError("A context name must be one word.") }
    do { _ = try ClientConfiguration(bootstrap: self.bootstrap, clientID: "apus-cli") } catch { throw ValidationError("\(error)") }
  }

  func run() throws {
    try ClientContexts.change { contexts in
      contexts.bootstraps[self.name] = self.bootstrap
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

  func run() throws {
    try ClientContexts.change { contexts in
      guard contexts.bootstraps.removeValue(forKey: self.name) != nil else { throw CommandFailure(contexts.refusal(of: self.name)) }
      if contexts.current == self.name { contexts.current = nil }
    }
  }
}
