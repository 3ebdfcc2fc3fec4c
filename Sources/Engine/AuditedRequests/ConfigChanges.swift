import AccessControl
import ConfigCore
import Wire

/// Configs as the audit log shows them.
enum ConfigText {
  static let topic: Int8 = 2
  private static let logger: Int8 = 8
  private static let unknownKey: String = "[unknown key]"
  private static let types: [Int8: String] = [2: "topic", 4: "broker", 8: "broker-logger", 16: "client-metrics", 32: "group"]
  private static let otherKeys: [String] = (Keys.group.keys + Keys.clientMetrics.keys).map { $0.name }
  private static let levels: [String] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"]

  static func type(_ code: Int8) -> String { Self.types[code] ?? "unknown" }

  /// An unknown key may itself be a secret.
  static func setting(_ type: Int8, _ name: String, _ value: String?) -> String {
    // Some keys are known by their prefix alone. After a wrong separator, as in `password:secret=`, such a name holds the value.
    guard name.allSatisfy({ $0.isLetter || $0.isNumber || "._-".contains($0) }) else { return Self.unknownKey }
    let definition: ConfigDefinition? = type == Self.topic ? ConfigRegistry.topicConfig(name) : ConfigRegistry.brokerConfig(name)
    let isLogger: Bool = type == Self.logger && Self.levels.contains(value ?? "")
    guard definition != nil || isLogger || Self.otherKeys.contains(name) else { return Self.unknownKey }
    return Self.pair(name, value, isSensitive: definition?.isSensitive ?? false)
  }

  static func mirrorSetting(_ name: String, _ value: String?) -> String {
    let prefix: String = ConfigOverrides.prefix
    if name.hasPrefix(prefix) { return prefix + Self.setting(Self.topic, String(name.dropFirst(prefix.count)), value) }
    guard let key = MirrorSettings.Key(rawValue: name) else { return Self.unknownKey }
    // A question mark in a pattern is no URL's query.
    if let value, key == .topics || key == .excludedTopics || key == .groups { return "\(name)=\(value)" }
    return Self.pair(name, value, isSensitive: false)
  }

  static func quota(_ name: String, _ value: Double, isRemoved: Bool) -> String {
    let key: String = QuotaKey(rawValue: name) == nil ? Self.unknownKey : name
    return isRemoved ? "delete \(key)" : "\(key)=\(value)"
  }

  /// A URL may hold a password or a signature.
  private static func pair(_ name: String, _ value: String?, isSensitive: Bool) -> String {
    guard let value else { return name }
    let isHidden: Bool = isSensitive || value.unicodeScalars.contains { $0 == "@" || $0 == "?" }
    return "\(name)=\(isHidden ? "[hidden]" : value)"
  }
}

extension AlterConfigsRequest: AuditedRequest {
  public func describe(_ response: AlterConfigsResponse, to changes: inout ChangeList) {
    if self.validateOnly { return }
    for each in self.resources {
      let details: [String] = each.configs.map { ConfigText.setting(each.resourceType, $0.name, $0.value) }
      changes.ask(ConfigText.type(each.resourceType), each.resourceName, details)
    }
    for each in response.responses { changes.add(ConfigText.type(each.resourceType), each.resourceName, each.errorCode) }
  }
}

extension IncrementalAlterConfigsRequest: AuditedRequest {
  public func describe(_ response: IncrementalAlterConfigsResponse, to changes: inout ChangeList) {
    if self.validateOnly { return }
    let verbs: [Int8: String] = [1: "delete ", 2: "append ", 3: "subtract "]
    for each in self.resources {
      let details: [String] = each.configs.map {
        (verbs[$0.configOperation] ?? "") + ConfigText.setting(each.resourceType, $0.name, $0.value)
      }
      changes.ask(ConfigText.type(each.resourceType), each.resourceName, details)
    }
    for each in response.responses { changes.add(ConfigText.type(each.resourceType), each.resourceName, each.errorCode) }
  }
}

extension AlterClientQuotasRequest: AuditedRequest {
  public func describe(_ response: AlterClientQuotasResponse, to changes: inout ChangeList) {
    if self.validateOnly { return }
    for entry in self.entries {
      let name: [String] = entry.entity.map { "\($0.entityType)=\($0.entityName ?? "<default>")" }
      changes.ask("quota", name.sorted().joined(separator: ","), entry.ops.map { ConfigText.quota($0.key, $0.value, isRemoved: $0.remove) })
    }
    for entry in response.entries {
      let name: [String] = entry.entity.map { "\($0.entityType)=\($0.entityName ?? "<default>")" }
      changes.add("quota", name.sorted().joined(separator: ","), entry.errorCode)
    }
  }
}
