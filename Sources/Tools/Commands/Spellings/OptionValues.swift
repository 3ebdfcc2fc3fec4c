import ArgumentParser

/// Translates the option values that other tools write differently. Errors do not quote a value, which may be a secret.
enum OptionValues {
  /// The address in a `-X` option that names the brokers.
  private static func brokers(in use: CommandTranslation.Use) -> String? {
    guard use.name == "-X", let value = use.value else { return nil }
    let key: Substring = value.prefix { $0 != "=" }
    return ["brokers", "bootstrap.servers", "metadata.broker.list"].contains(key) ? String(value.dropFirst(key.count + 1)) : nil
  }

  /// The parser would silently use the last address, which may be another cluster's.
  static func checkBrokers(_ uses: [CommandTranslation.Use]) throws {
    var addresses: Set<String> = Set(uses.compactMap { Self.brokers(in: $0) })
    if addresses.isEmpty { return }
    for use in uses where use.name == "--bootstrap" { addresses.insert(use.value ?? "") }
    if addresses.count > 1 { throw ValidationError("-X and another option name different brokers. Pass --bootstrap (-b) once.") }
  }

  /// The words that replace the option and its value, or nil to keep them.
  static func replacement(of use: CommandTranslation.Use, in command: String, isDeclared: Bool) throws -> [String]? {
    guard let value = use.value else { return nil }
    switch (command, use.name) {
    case (_, "-X"):
      if let address = Self.brokers(in: use) { return ["--bootstrap", address] }
      if command == "consume", value.hasPrefix("isolation.level=") {
        return try ConsumeSpellings.isolation(String(value.dropFirst("isolation.level=".count)), option: "-X isolation.level")
      }
      if command == "consume", value.hasPrefix("auto.offset.reset=") {
        throw ValidationError("Instead of -X auto.offset.reset, use --from-beginning for earliest, and no option for latest.")
      }
      throw ValidationError("-X does not take this property. To log in, use --tls and --username, or \(ForeignOption.propertiesAdvice).")
    case (_, "--acks") where value == "-1": return ["--acks", "all"]
    // In rpk, -1 asks for the cluster's default.
    case ("topic create", "--partitions"), ("topic create", "--replication-factor"): return value == "-1" ? [] : nil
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
