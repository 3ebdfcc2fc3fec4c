import CommandSupport
import JSON
import KafkaClient

/// JSON and lists as the cluster commands write them.
package enum ClusterText {
  package static func list(_ nodes: [Int32]) -> String { nodes.isEmpty ? "none" : nodes.map { "\($0)" }.joined(separator: ",") }
  static func nodes(_ nodes: [Int32]) -> String { "\(nodes.count == 1 ? "node" : "nodes") \(Self.list(nodes))" }
  package static func json(_ nodes: [Int32]) -> JSONValue { .array(nodes.map { .integer(Int64($0)) }) }
  package static func json(_ nodes: [Int32]?) -> JSONValue { nodes.map(Self.json) ?? .null }
  package static func json(_ value: Int64?) -> JSONValue { value.map(JSONValue.integer) ?? .null }
  package static func json(_ value: Int32?) -> JSONValue { value.map { .integer(Int64($0)) } ?? .null }
  package static func json(_ value: String?) -> JSONValue { value.map(JSONValue.string) ?? .null }
  package static func json(_ value: Bool?) -> JSONValue { value.map(JSONValue.bool) ?? .null }

  static func counted(_ count: Int, _ noun: String) -> String { "\(Readable.count(count)) \(noun)\(count == 1 ? "" : "s")" }

  /// The first few names, and how many more there are.
  static func some(_ names: [String]) -> String {
    names.prefix(3).joined(separator: ", ") + (names.count > 3 ? " and \(Readable.count(names.count - 3)) more" : "")
  }

  /// The end of a printed command that makes it reach the same cluster.
  static func bootstrapOption(_ address: BrokerAddress?) -> String {
    guard let text = address.map({ "\($0)" }) else { return "" }
    if text.allSatisfy({ $0.isLetter || $0.isNumber || ".:-_".contains($0) }) { return " --bootstrap " + text }
    return " --bootstrap '" + text.replacing("'", with: #"'\''"#) + "'"
  }
}
