import ArgumentParser
import CommandSupport

/// Rewrites a command line in the style of kcat, rpk or Kafka's scripts into the options that the parser knows.
/// A word that it does not know stays as it is, for the parser to report.
package struct CommandTranslation {
  /// One option of the command line.
  struct Use {
    var typed: String
    /// The declared name, if the command has one for it.
    var name: String
    var value: String?
  }

  private let command: String
  private let syntax: CommandSyntax
  private var rest: ArraySlice<String>
  private var words: [String] = []
  private var uses: [Use] = []

  package static func translate(_ typed: [String], root: any ParsableCommand.Type) throws -> [String] {
    let arguments: [String] = BootstrapFlag.resolvingAlias(in: typed)
    var command: any ParsableCommand.Type = root
    var rest: ArraySlice<String> = arguments[...]
    while let word = rest.first, let next = command.configuration.subcommands.first(where: { $0.isNamed(word) }) {
      (command, rest) = (next, rest.dropFirst())
    }
    let path: [String] = Array(arguments[..<rest.startIndex])
    let subcommands: [String] = command.configuration.subcommands.compactMap { $0.configuration.commandName }
    if !subcommands.isEmpty {
      if let advice = ForeignCommands.advice(for: Array(rest), after: path, subcommands: subcommands) { throw ValidationError(advice) }
      return arguments
    }
    if path == ["start"] || rest.isEmpty || rest.contains("--help") || rest.contains("-h") { return arguments }
    var translation: Self = Self(command: path.joined(separator: " "), syntax: CommandSyntax(command), rest: rest)
    while translation.rest.first != "--", let word = translation.rest.popFirst() { try translation.read(word) }
    try OptionValues.checkBrokers(translation.uses)
    if path == ["consume"], let note = try ConsumeSpellings.checkStart(translation.uses) { StandardError.line("Note: \(note)") }
    return path + translation.words + translation.rest
  }

  private mutating func read(_ word: String) throws {
    guard word.hasPrefix("-"), word.count > 1 else { return self.words.append(word) }
    let name: String = String(word.prefix { $0 != "=" })
    let value: String? = name == word ? nil : String(word.dropFirst(name.count + 1))
    // kcat's `-K=` has the value `=`.
    if try self.take(name, attached: name.count == 2 && value == "" ? "=" : value) { return }
    if word.hasPrefix("--") { return self.words.append(word) }
    // Kafka's scripts accept `-group`, which must not become `-g roup`.
    if try self.take("-" + name, attached: value) { return }
    var letters: Substring = word.dropFirst()
    while let letter = letters.popFirst() {
      guard let option = try self.option("-\(letter)") else { return self.words.append(word) }
      _ = try self.take("-\(letter)", attached: option.takesValue && !letters.isEmpty ? String(letters) : nil)
      if option.takesValue { return }
    }
  }

  /// The name is empty for an option that leaves only its value, or nothing.
  private func option(_ typed: String) throws -> CommandSyntax.Option? {
    if let declared = self.syntax.options[typed] { return declared }
    switch ForeignOption.named(typed, of: self.command, self.syntax) {
    case nil: return nil
    case .alias(let name)?: return self.syntax.options[name]
    case .operand?: return .init(name: "", takesValue: true)
    case .redundant?: return .init(name: "", takesValue: false)
    case .byValue?: return .init(name: typed, takesValue: true)
    case .rejected(let advice)?: throw ValidationError("`apus \(self.command)` has no option '\(typed)': \(advice).")
    }
  }

  /// Returns false for an unknown option.
  private mutating func take(_ typed: String, attached: String?) throws -> Bool {
    guard let option = try self.option(typed) else { return false }
    let value: String? = attached ?? (option.takesValue ? self.rest.popFirst() : nil)
    let use: Use = Use(typed: typed, name: option.name, value: value)
    let isDeclared: Bool = self.syntax.has(typed)
    self.uses.append(use)
    if !isDeclared, option.takesValue != (value != nil) || option.name.isEmpty && value?.hasPrefix("-") == true {
      throw ValidationError("\(typed) \(option.takesValue ? "needs a" : "takes no") value.")
    }
    let name: String = isDeclared && typed.count > 2 ? typed : option.name
    if option.name.isEmpty {
      if let value { self.words.append(value) }
    } else if let replacement = try OptionValues.replacement(of: use, in: self.command, isDeclared: isDeclared) {
      self.words += replacement
    } else if let attached {
      self.words.append("\(name)=\(attached)")
    } else {
      self.words += [name, value].compactMap { $0 }
    }
    return true
  }
}
