import ConfigCore
import JSON
import KafkaClient

/// Effective configs with their sources.
package enum ConfigListing {
  package static func name(of source: ConfigEntry.Source) -> String {
    switch source {
    case .topic: "dynamic-topic"
    case .broker: "dynamic-broker"
    case .clusterDefault: "dynamic-default"
    case .staticFile: "static"
    case .defaultValue: "default"
    case .other: "dynamic"
    }
  }

  /// `inherited` is what holds once the value is deleted.
  static func json(_ entry: ConfigEntry, _ definition: ConfigDefinition?) -> JSONValue {
    .object([
      ("key", .string(entry.name)), ("value", ClusterText.json(entry.value)), ("source", .string(Self.name(of: entry.source))),
      ("readOnly", .bool(entry.isReadOnly)), ("sensitive", .bool(entry.isSensitive)),
      ("inherited", entry.inherited.map { .object([("key", .string($0.name)), ("value", ClusterText.json($0.value))]) } ?? .null),
      ("documentation", ClusterText.json(definition?.documentation)),
    ])
  }
}
