/// Names the command of Apus for a command or mode of kcat, rpk or Kafka's scripts. It is not run, because its defaults may differ.
enum ForeignCommands {
  private static let commands: [String: String] = [
    "-C": "consume TOPIC --from-beginning", "-P": "produce TOPIC", "-G": "consume TOPIC --group GROUP", "-L": "topic describe",
    "-Q": "topic offsets TOPIC --time TIME", "-V": "--version", "version": "--version", "profile": "context", "registry": "schema",
    "consumer-groups": "group", "transactions": "txn", "console-consumer": "consume TOPIC", "console-producer": "produce TOPIC",
    "topic consume": "consume TOPIC --from-beginning", "topic produce": "produce TOPIC", "topic ls": "topic list",
    "topic alter-config": "topic config TOPIC --set KEY=VALUE", "topic add-partitions": "topic alter TOPIC --partitions TOTAL",
    "topic trim-prefix": "topic delete-records TOPIC --before-offset OFFSET",
    "group ls": "group list", "group seek": "group reset-offsets GROUP", "group offset-delete": "group delete-offsets GROUP",
    "cluster info": "cluster status", "cluster metadata": "cluster status", "cluster health": "cluster status",
    "cluster config": "broker config --default", "cluster logdirs": "broker log-dirs", "cluster quotas": "quota", "cluster txn": "txn",
    "acl create": "acl add", "acl delete": "acl remove", "acl user": "user", "security acl": "acl", "security user": "user",
  ]

  /// `words` follow `path` and do not start with one of its `subcommands`.
  static func advice(for words: [String], after path: [String], subcommands: [String]) -> String? {
    for word in words.first?.hasPrefix("-") == true ? words.filter({ $0.hasPrefix("-") }) : Array(words.prefix(1)) {
      let typed: String = (path + [word]).joined(separator: " ")
      // Kafka's scripts take the action as an option, such as --list.
      let action: String? = path.isEmpty ? nil : subcommands.first { word == "--\($0)" }
      if let own = self.commands[typed] ?? action.map({ (path + [$0]).joined(separator: " ") }) {
        return "Instead of `apus \(typed)`, use `apus \(own)`."
      }
    }
    return nil
  }
}
