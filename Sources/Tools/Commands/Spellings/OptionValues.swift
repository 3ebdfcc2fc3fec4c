import ArgumentParser

/// Translates the option values that other tools write differently. Errors do not quote a value, which may be a secret.
enum OptionValues {
  /// The words that replace the option and its value, or nil to keep them.
  static func replacement(of use: CommandTranslation.Use, in command: String, isDeclared: Bool) throws -> [String]? {
    guard let value = use.value else { return nil }
    switch (command, use.name) {
    case (_, "-X"):
      let key: Substring = value.prefix { $0 != "=" }
      if ["brokers", "bootstrap.servers", "metadata.broker.list"].contains(key) {
        return ["--bootstrap", String(value.dropFirst(key.count + 1))]
      }
      throw ValidationError("-X sets only the brokers. Use --tls, --username and --password-file, or \(ForeignOption.propertiesAdvice).")
    case (_, "--acks") where value == "-1": return ["--acks", "all"]
    case ("consume", _): return try ConsumeSpellings.replacement(of: use, value)
    // In kcat and rpk, -1 leaves the choice to the partitioner.
    case ("produce", "--partition") where use.typed == "-p" && value == "-1": return []
    case ("produce", "--header"):
      guard let colon = value.prefix(while: { $0 != "=" }).firstIndex(of: ":") else { return nil }
      if !value.contains("=") { return ["--header=\(value[..<colon])=\(value[colon...].dropFirst())"] }
      if use.typed == "-H" { throw ValidationError("-H is ambiguous: kcat ends the name at '=', and rpk at ':'. Use --header NAME=VALUE.") }
      return nil
    case ("produce", "-f"), ("produce", "--format"):
      if value == "json" { return ["--json"] }
      throw ValidationError("\(use.typed) takes only json. Use --key-separator TEXT for lines with keys, and --file PATH to read a file.")
    case (_, "-o"), (_, "--output"), (_, "--format"):
      if isDeclared { return nil }
      if value == "json" || value == "text" { return value == "json" ? ["--json"] : [] }
      throw ValidationError("\(use.typed) chooses the output format of `apus \(command)`, which is json or text.")
    default: return nil
    }
  }
}
