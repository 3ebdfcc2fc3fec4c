import ArgumentParser
import Metadata

extension AsyncParsableCommand {
  /// Runs the subcommand that `arguments` name, or exits with a suggestion if there is no such subcommand.
  package static func runAsRoot(_ arguments: [String]) async {
    if let problem = self.unknownCommand(in: arguments) { self.exit(withError: ValidationError(problem)) }
    await self.main(arguments)
  }

  /// What is wrong if the first word is no command: the parser would only count the words as too many.
  package static func unknownCommand(in arguments: [String]) -> String? {
    var (commands, path) = (self.configuration.subcommands, "apus")
    for word in arguments {
      if word.hasPrefix("-") || word == "help" || commands.isEmpty { return nil }
      let names = commands.map { $0.configuration.commandName ?? "" }
      guard let place = names.firstIndex(of: word) else {
        let nearest = nearestMatch(to: word, among: names).map { "; did you mean \($0)?" } ?? ""
        return "'\(path)' has no command '\(word)'; available commands: \(names.joined(separator: ", "))\(nearest)"
      }
      path += " " + word
      commands = commands[place].configuration.subcommands
    }
    return nil
  }
}
