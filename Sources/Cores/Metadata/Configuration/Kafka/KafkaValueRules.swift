/// The values that Apus can use and Kafka 4.2 rejects, whatever else is configured.
enum KafkaValueRules {
  /// The broker configs whose range is narrower in Kafka, and those that Kafka's controller stores but its brokers cannot load.
  private static let minimums: [(name: String, value: Int64)] = [
    ("log.cleaner.io.buffer.size", 0), ("remote.fetch.max.wait.ms", 1), ("remote.list.offsets.request.timeout.ms", 1),
    ("remote.log.index.file.cache.total.size.bytes", 1), ("remote.log.manager.copy.max.bytes.per.second", 1),
    ("remote.log.manager.fetch.max.bytes.per.second", 1), ("log.cleaner.threads", 1), ("log.roll.ms", 1), ("log.roll.jitter.ms", 0),
    ("max.connections", 1), ("max.connection.creation.rate", 1),
  ]
  private static let builtInClasses: [String] = [
    "org.apache.kafka.common.metrics.JmxReporter", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
  ]
  private static let lengthMax: Int = Int(Int16.max)

  /// Why Kafka rejects the value; nil if it does not. The reason never contains the value.
  static func reasonToReject(_ kind: ConfigResource.Kind, name: String, value: String) -> String? {
    if KafkaCompatibility.isApusOnly(kind, name) { return "Kafka does not have the config" }
    if value.utf16.count > Self.lengthMax { return "the value has more than \(Self.lengthMax) characters" }
    // Kafka checks the type and range of a listener's key as if it had no prefix.
    let base = kind == .broker ? ListenerKey(name)?.base.name ?? name : name
    if let nearest = KafkaCompatibility.nearestValue(base, value) {
      return "it is outside the range of Kafka 4; the nearest valid value is \(nearest)"
    }
    guard let definition = kind == .topic ? ConfigRegistry.topicConfig(name) : kind == .broker ? ConfigRegistry.brokerConfig(base) : nil
    else { return nil }
    if definition.type == .double, !Self.isJavaDouble(trimmed(value)) { return "Java cannot read this notation; use a decimal number" }
    if kind == .broker { return Self.reasonToReject(brokerConfig: definition, trimmed(value)) }
    guard case .accepted = definition.status else { return nil }
    return "Kafka 4 has removed the config"
  }

  /// Why Apus cannot tell whether Kafka would accept a new value. A stored one is not reported: Kafka has probably validated it.
  static func reasonToDoubt(_ kind: ConfigResource.Kind, name: String) -> String? {
    guard kind == .broker, DynamicBrokerConfig.needsBrokerID(name), DynamicBrokerConfig.noEffectReason(name) != nil else { return nil }
    return "it has no effect in Apus, which therefore cannot validate it"
  }

  private static func reasonToReject(brokerConfig definition: ConfigDefinition, _ value: String) -> String? {
    let name = definition.name
    if let minimum = Self.minimums.first(where: { $0.name == name })?.value, let number = Int64(value), number < minimum {
      return "it must be at least \(minimum)"
    }
    if definition.type == .list, configList(value).contains("") { return "the list has an empty element" }
    if name == "metric.reporters" || name.hasSuffix(".class") || name == ConfigProviders.key {
      let classes = name.hasSuffix(".class") ? [value] : configList(value)
      return classes.allSatisfy { Self.builtInClasses.contains($0) } ? nil : "it fails unless Kafka finds the Java class"
    }
    switch name {
    case "log.cleaner.enable": return "it is not a dynamic config in Kafka"
    case "log.retention.ms": return Int64(value) == 0 ? "it must be -1 or at least 1" : nil
    case "listener.security.protocol.map": return value.isEmpty ? "it must not be empty" : nil
    case "ssl.client.auth": return ["required", "requested", "none"].contains(value) ? nil : "it must be required, requested or none"
    case "max.connections.per.ip.overrides":
      return Self.areOverrides(value) ? nil : "each override must be a host name or an address without brackets, a colon and a 32-bit limit"
    default: return nil
    }
  }

  /// Swift also reads `inf`, and hexadecimal numbers without an exponent.
  private static func isJavaDouble(_ text: String) -> Bool {
    let number = text.drop { $0 == "+" || $0 == "-" }
    if number.first?.isLetter == true { return number == "Infinity" }
    return !number.lowercased().hasPrefix("0x") || number.lowercased().contains("p")
  }

  private static func areOverrides(_ text: String) -> Bool {
    var elements = configList(text)
    while elements.last == "" { elements.removeLast() }
    return elements.allSatisfy { element in
      guard let colon = element.lastIndex(of: ":"), Int32(trimmed(element[element.index(after: colon)...])) != nil else { return false }
      return trimmed(element[..<colon]).allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-%._:".contains($0)) }
    }
  }
}
