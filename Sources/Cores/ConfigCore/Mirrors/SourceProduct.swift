/// The kinds of source whose habits differ from Kafka's, as far as their metadata tells them apart.
public enum SourceProduct: String, Sendable {
  case kafka = "Kafka-compatible"
  case redpanda = "Redpanda"
  case msk = "Amazon MSK"
  case confluentCloud = "Confluent Cloud"

  public init(clusterID: String, hosts: [String], topics: [String]) {
    if clusterID.hasPrefix("redpanda.") {
      self = .redpanda
    } else if clusterID.hasPrefix("lkc-") {
      self = .confluentCloud
    } else {
      self = hosts.contains { Self.mskRegion(of: $0) != nil } || topics.contains("__amazon_msk_canary") ? .msk : .kafka
    }
  }

  /// From a name such as `b-1.shop.abc123.c2.kafka.eu-west-1.amazonaws.com`.
  public static func mskRegion(of host: String) -> String? {
    let labels: [Substring] = host.lowercased().split(separator: ".")
    guard let index = labels.lastIndex(of: "amazonaws"), index >= 2, labels[index - 2].hasPrefix("kafka") else { return nil }
    return String(labels[index - 1])
  }

  /// The rights that no Kafka API shows.
  public var hiddenRights: String? {
    switch self {
    case .kafka, .redpanda: nil
    case .msk: "MSK's IAM policies cannot be read, and MSK allows by default whatever no ACL covers. Give each application ACLs here"
    case .confluentCloud:
      "Confluent Cloud's role bindings cannot be read, and its ACLs name accounts by ID. Give each application ACLs here"
    }
  }
}
