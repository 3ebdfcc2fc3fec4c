import ArgumentParser
import ConfigCore
import KafkaClient

extension ParsableCommand {
  package static func isNamed(_ word: String) -> Bool {
    self.configuration.commandName == word || self.configuration.aliases.contains(word)
  }
}

extension AsyncParsableCommand {
  /// Runs the subcommand that `arguments` name, or exits with a suggestion if there is no such subcommand.
  ///
  /// Commands block, so they must leave the main thread: only once it is idle does Dispatch unblock signals that the parent had blocked.
  @concurrent
  package static func runAsRoot(_ arguments: [String]) async {
    if let problem = self.unknownCommand(in: arguments) { self.exit(withError: ValidationError(TerminalText.escaped(problem))) }
    do {
      var command = try self.parseAsRoot(arguments)
      if var command = command as? any AsyncParsableCommand { try await command.run() } else { try command.run() }
    } catch {
      self.exit(escaping: error)
    }
  }

  /// Like `exit(withError:)`, but control characters in the message are escaped.
  package static func exit(escaping error: any Error) -> Never {
    // These errors quote names from the cluster. The parser's own include help texts of several lines.
    if error is KafkaError || error is CommandFailure {
      let hint: String = "\(error)".contains("no credentials are configured") ? "; pass --username or --command-config" : ""
      self.exit(withError: CommandFailure(TerminalText.escaped("\(error)\(hint)")))
    }
    let code: ExitCode = self.exitCode(for: error)
    if code.isSuccess || error is ExitCode { self.exit(withError: error) }
    for line in self.fullMessage(for: error).split(separator: "\n", omittingEmptySubsequences: false) { StandardError.line(String(line)) }
    self.exit(withError: code)
  }

  /// What is wrong if the first word is no command: the parser would only count the words as too many.
  package static func unknownCommand(in arguments: [String]) -> String? {
    var (commands, path) = (self.configuration.subcommands, "apus")
    for word in arguments {
      if word.hasPrefix("-") || word == "help" || commands.isEmpty { return nil }
      let names = commands.filter { $0.configuration.shouldDisplay }.map { $0.configuration.commandName ?? "" }
      guard let place = commands.firstIndex(where: { $0.isNamed(word) }) else {
        let nearest = nearestMatch(to: word, among: names).map { "; did you mean \($0)?" } ?? ""
        return "'\(path)' has no command '\(word)'; available commands: \(names.joined(separator: ", "))\(nearest)"
      }
      path += " " + word
      commands = commands[place].configuration.subcommands
    }
    return nil
  }
}
