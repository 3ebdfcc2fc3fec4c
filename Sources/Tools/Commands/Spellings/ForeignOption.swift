/// What becomes of an option that the command does not declare, but that kcat, rpk, Kafka's scripts or a sibling command does.
enum ForeignOption {
  case alias(String)
  /// Its value is a positional argument here.
  case operand
  /// A flag that asks for what the command does anyway.
  case redundant
  /// `OptionValues` translates it by its value.
  case byValue
  case rejected(advice: String)

  private static let synonyms: [[String]] = [
    ["--dry-run", "--preview", "--validate-only"], ["--execute", "--apply"], ["--yes", "--no-confirm"], ["--json", "-J"],
    ["--topic", "-t"], ["--group", "-g"], ["--bootstrap", "--broker-list", "--bootstrap-servers"],
    ["--command-config", "-F", "--consumer.config", "--producer.config"], ["--tls", "--tls-enabled"], ["--tls-ca", "--tls-truststore"],
    ["--context", "--profile"],
  ]

  static let propertiesAdvice: String = "put the TLS and SASL properties into a file, and pass --command-config FILE"

  /// By command. Spaces separate the spellings.
  private static let own: [String: [String: ForeignOption]] = [
    "audit": ["--user": .rejected(advice: "use --principal NAME to see what a user did, or --username NAME to log in")],
    "consume": [
      "-c --num --max-messages": .alias("--count"), "-G": .alias("--group"), "--partitions": .alias("--partition"),
      "-C -q -u": .redundant, "--isolation-level": .byValue,
      "-r": .rejected(advice: "for kcat's -r, use --schema-registry URL; for rpk's, name the topics of `apus topic list --pattern REGEX`"),
      "--regex --include --whitelist": .rejected(advice: "name the topics of `apus topic list --pattern REGEX`"),
      "-K -D -O -Z --property --formatter-property --formatter --meta-only": .rejected(advice: #"use --format '%o %k:%s\n' or --json"#),
      "-s --use-schema-registry": .rejected(advice: "use --schema-registry URL to decode records"),
      "--timeout-ms": .rejected(advice: "use --exit-at-end to stop after the last record"),
    ],
    "produce": [
      "--compression-codec": .alias("--compression"), "--request-required-acks": .alias("--acks"),
      "-P -q --allow-auto-topic-creation": .redundant, "-f": .byValue, "-l": .rejected(advice: "use --file PATH"),
      "-c -n --num": .rejected(advice: "each line is sent once; use `head -n COUNT` to limit the input"),
      "-o --output --output-format -T": .rejected(advice: "it prints no records; use `apus consume` to see them"),
      "-D": .rejected(advice: "each line is one record; use --json for values with line breaks"),
      "--property --reader-property": .rejected(advice: "use --key-separator TEXT for keys, or --json for headers and nulls"),
    ],
    "topic create": [
      "--replicas": .alias("--replication-factor"), "--topic-config": .alias("--config"), "--dry": .alias("--validate-only"),
    ],
    "topic alter": ["-c": .alias("--config"), "-p": .alias("--partitions")],
    "topic list": ["-i --internal": .redundant, "-t --topic": .rejected(advice: "use --pattern REGEX")],
    "topic describe": ["-p --print-partitions": .redundant, "-c -a --print-configs": .rejected(advice: "use `apus topic config TOPIC`")],
    "group describe": ["--offsets": .redundant, "--members --state --verbose": .rejected(advice: "use --json for all details")],
    "group reset-offsets": [
      "--to": .rejected(advice: "use --to-earliest, --to-latest or --to-time TIME"), "--topics": .rejected(advice: "repeat --topic NAME"),
    ],
  ]

  static func named(_ name: String, of command: String, _ syntax: CommandSyntax) -> ForeignOption? {
    if let entry = self.own[command]?.first(where: { $0.key.split(separator: " ").contains(name[...]) }) { return entry.value }
    if let synonym = self.synonyms.first(where: { $0.contains(name) })?.first(where: syntax.has) { return .alias(synonym) }
    switch name {
    case "-t", "--topic":
      return ["produce", "consume", "verify", "txn producers"].contains(command) || command.hasPrefix("topic ") ? .operand : nil
    case "-g", "--group": return command.hasPrefix("group ") ? .operand : nil
    case "-y", "--yes", "--no-confirm": return .redundant
    case "-o", "--output", "--format": return syntax.has("--json") ? .byValue : nil
    case "-r", "--regex": return syntax.has("--pattern") ? .rejected(advice: "use --pattern REGEX") : nil
    case "--add-config": return syntax.has("--set") ? .rejected(advice: "use --set KEY=VALUE for each config") : nil
    case "--dry-run", "--preview", "--validate-only":
      return ["--execute", "--apply"].first(where: syntax.has).map { .rejected(advice: "without \($0), it changes nothing") }
    default: return syntax.has("--username") ? self.connectionOption(name, syntax) : nil
    }
  }

  private static func connectionOption(_ name: String, _ syntax: CommandSyntax) -> ForeignOption? {
    switch name {
    case "-X": .byValue
    case "--user": .rejected(advice: "use --username NAME to log in")
    case "--password" where syntax.has("--new-password-file"):
      .rejected(advice: "use --new-password-file FILE, or --password-file to log in")
    case "--password": .rejected(advice: "use --password-file FILE or APUS_PASSWORD")
    case "--zookeeper": .rejected(advice: "use --bootstrap with the address of a broker")
    case "--consumer-property", "--producer-property", "--command-property": .rejected(advice: self.propertiesAdvice)
    default: nil
    }
  }
}
