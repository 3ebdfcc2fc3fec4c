import ArgumentParser

/// The names of `--bootstrap` in kcat, Kafka's scripts and rpk.
package enum BootstrapFlag {
  static var names: NameSpecification { [.customShort("b"), .customLong("bootstrap"), .customLong("bootstrap-server")] }

  /// Replaces `--brokers` with `--bootstrap`. It cannot be one of `names`, because `cluster reassign plan --brokers` takes broker ids.
  package static func resolvingAlias(in arguments: [String]) -> [String] {
    if arguments.starts(with: ["cluster", "reassign", "plan"]) { return arguments }
    let options = arguments.prefix { $0 != "--" }
    let resolved = options.map { $0 == "--brokers" || $0.hasPrefix("--brokers=") ? "--bootstrap\($0.drop { $0 != "=" })" : $0 }
    return resolved + arguments[options.endIndex...]
  }
}
