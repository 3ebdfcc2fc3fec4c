/// Kafka's rules for the names of topics (`org.apache.kafka.common.internals.Topic`).
public enum TopicName {
  /// Where schema registries keep their state.
  public static let schemas: String = "_schemas"
  public static let byteCountMax = 249
  /// The metadata log's own topic, which nobody may create.
  public static let clusterMetadata = "__cluster_metadata"

  /// Whether it is a topic of Kafka's own coordinators. Clients are told it apart, and may not write to it.
  public static func isInternal(_ name: String) -> Bool {
    name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state"
  }

  /// Why `name` may not name a topic; nil if it may.
  public static func problem(with name: String) -> String? {
    if name.isEmpty { return "the empty string is not allowed" }
    if name == "." { return "'.' is not allowed" }
    if name == ".." { return "'..' is not allowed" }
    if name.utf8.count > self.byteCountMax {
      return "'\(name)' is longer than \(self.byteCountMax) characters"
    }
    if !name.utf8.allSatisfy(self.isAllowed) {
      return "'\(name)' may contain only ASCII letters, digits, '.', '_' and '-'"
    }
    return nil
  }

  private static func isAllowed(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
      UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-"): true
    default: false
    }
  }

  /// Whether another name may be the same to metrics, which know no difference between `.` and `_`.
  public static func canCollide(_ name: String) -> Bool { name.utf8.contains { $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: "_") } }

  /// The name as metrics have it.
  public static func unified(_ name: String) -> String {
    String(decoding: name.utf8.map { $0 == UInt8(ascii: ".") ? UInt8(ascii: "_") : $0 }, as: UTF8.self)
  }
}
