import ConfigCore
import Wire

/// Configs as the audit log shows them.
enum ConfigText {
  static let topic: Int8 = 2
  private static let types: [Int8: String] = [2: "topic", 4: "broker", 8: "broker-logger", 16: "client-metrics", 32: "group"]
  private static let otherKeys: [String] = (Keys.group.keys + Keys.clientMetrics.keys).map { $0.name }
  private static let levels: [String] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"]

  static func type(_ code: Int8) -> String { Self.types[code] ?? "unknown" }

  /// An unknown key may be a misspelled secret, and a URL may hold a password or a signature.
  static func setting(_ type: Int8, _ name: String, _ value: String?) -> String {
    // After a wrong separator, as in `password:secret=`, the name holds the value.
    let start: Substring = name.prefix { $0.isLetter || $0.isNumber || "._-".contains($0) }
    if start.endIndex < name.endIndex { return "\(start)[hidden]" }
    guard let value else { return name }
    let definition: ConfigDefinition? = type == Self.topic ? ConfigRegistry.topicConfig(name) : ConfigRegistry.brokerConfig(name)
    let isPublic: Bool = definition.map { !$0.isSensitive } ?? (Self.otherKeys.contains(name) || Self.levels.contains(value))
    return "\(name)=\(isPublic && !value.unicodeScalars.contains { $0 == "@" || $0 == "?" } ? value : "[hidden]")"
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
      changes.ask("quota", name.sorted().joined(separator: ","), entry.ops.map { $0.remove ? "delete \($0.key)" : "\($0.key)=\($0.value)" })
    }
    for entry in response.entries {
      let name: [String] = entry.entity.map { "\($0.entityType)=\($0.entityName ?? "<default>")" }
      changes.add("quota", name.sorted().joined(separator: ","), entry.errorCode)
    }
  }
}
