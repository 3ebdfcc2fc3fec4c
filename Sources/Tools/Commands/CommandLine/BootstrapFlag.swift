import ArgumentParser

/// The names of `--bootstrap` in kcat, Kafka's scripts and rpk.
enum BootstrapFlag {
  static var names: NameSpecification { [.customShort("b"), .customLong("bootstrap"), .customLong("bootstrap-server")] }

  /// Replaces `--brokers` with `--bootstrap`. It cannot be one of `names`, because `cluster reassign plan --brokers` takes broker ids.
  static func resolvingAlias(in arguments: [String]) -> [String] {
    if arguments.starts(with: ["cluster", "reassign", "plan"]) { return arguments }
    let options = arguments.prefix { $0 != "--" }
    var resolved = options.map { $0 == "--brokers" || $0.hasPrefix("--brokers=") ? "--bootstrap\($0.drop { $0 != "=" })" : $0 }
    // Users of kcat and rpk type the address first, but the parser knows the flag only after the subcommand.
    let flags = ["-b", "--bootstrap", "--bootstrap-server"]
    let start = resolved.prefix(2).firstIndex { $0.hasPrefix("-") }
    if let start, flags.contains(String(resolved[start].prefix { $0 != "=" })) {
      let flag = resolved[start...].prefix(resolved[start].contains("=") ? 1 : 2)
      let words = resolved[flag.endIndex...].prefix { !$0.hasPrefix("-") }
      resolved.replaceSubrange(start..<words.endIndex, with: words + flag)
    }
    return resolved + arguments[options.endIndex...]
  }
}
