/// The client libraries that react differently to a prompt. A client names its library in ApiVersions (KIP-511).
public enum ClientLibrary: Sendable, Hashable {
  /// Nodes and `KafkaClient`, which need no prompt.
  case apus
  case java
  /// From version 2.10, which abandons its requests to a broker that Metadata no longer lists.
  case librdkafka
  case other

  public init(softwareName name: String, version: String) {
    switch name {
    case "apus": self = .apus
    case "apache-kafka-java": self = .java
    default: self = Self.librdkafkaVersion(name, version).lexicographicallyPrecedes([2, 10]) ? .other : .librdkafka
    }
  }

  /// The major and minor version, or nothing. Most bindings append the library's version, as in `2.12.0-rdkafka-2.12.1`.
  private static func librdkafkaVersion(_ name: String, _ version: String) -> [Int] {
    let words: [Substring] = version.split(separator: "-")
    var text: Substring?
    if let index = words.lastIndex(where: { $0.hasSuffix("rdkafka") }), index + 1 < words.count {
      text = words[index + 1]
    } else if ["librdkafka", "confluent-kafka-go", "confluent-kafka-dotnet"].contains(name) {
      text = words.first
    }
    return text?.drop { $0 == "v" }.split(separator: ".").prefix(2).map { Int($0) ?? 0 } ?? []
  }
}
