import Model

/// A stored config that Kafka rejects, in a request or when it loads the metadata.
public struct RejectedSetting: Sendable, Hashable {
  public var resource: ConfigResource
  public var name: String
  /// A clause without the value, which may be a secret.
  public var reason: String

  /// For example `topic "orders"`.
  public var owner: String {
    guard self.resource.kind == .broker else { return "\(self.resource.kind.displayName) \(self.resource.name.debugDescription)" }
    return self.resource == .defaultBroker ? "all brokers" : "broker \(self.resource.name)"
  }

  /// One sentence, with the consequence of a rejected broker config.
  public var summary: String {
    let consequence = self.resource.kind == .broker ? "; Kafka may then ignore the other dynamic configs too, such as retention" : ""
    return "Kafka rejects \(self.name) of \(self.owner): \(self.reason)\(consequence)"
  }

  /// The `apus` command that removes the setting.
  public func removalCommand(bootstrap: String? = nil) -> String {
    let (command, flag): (String, String) =
      switch self.resource.kind {
      case .topic: ("topic alter", "--delete-config")
      case .group: ("group config", "--delete")
      case .broker, .brokerLogger, .clientMetrics: ("broker config", "--delete")
      }
    let options = " \(flag) \(Self.shellWord(self.name))" + (bootstrap.map { " --bootstrap \(Self.shellWord($0))" } ?? "")
    if self.resource == .defaultBroker { return "apus \(command) --default\(options)" }
    let target = Self.shellWord(self.resource.name)
    return self.resource.name.hasPrefix("-") ? "apus \(command)\(options) -- \(target)" : "apus \(command) \(target)\(options)"
  }

  /// The error for a request that would store the setting.
  var error: ApiError {
    ApiError(
      .invalidConfig,
      "\(self.name) of \(self.owner) is not safe for Kafka: \(self.reason). "
        + "This cluster stays compatible with Kafka until `apus migrate finalize`.")
  }

  private static func shellWord(_ text: String) -> String {
    if text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || ".,:-_".contains($0)) }) { return text }
    return "'" + text.split(separator: "'", omittingEmptySubsequences: false).joined(separator: #"'\''"#) + "'"
  }
}
