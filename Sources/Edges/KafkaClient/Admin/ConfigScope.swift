/// A `ConfigResource`, a group, or the loggers of a broker.
package struct ConfigScope: Hashable, Sendable {
  let type: Int8
  package let name: String
  /// The broker that must be asked, if any.
  let broker: Int32?

  package static func resource(_ resource: ConfigResource) -> ConfigScope {
    let broker: Int32? = if case .broker(let id) = resource { id } else { nil }
    return ConfigScope(type: resource.type, name: resource.name, broker: broker)
  }

  package static func loggers(_ broker: Int32) -> ConfigScope { ConfigScope(type: 8, name: String(broker), broker: broker) }
  package static func group(_ name: String, at broker: Int32? = nil) -> ConfigScope { ConfigScope(type: 32, name: name, broker: broker) }

  package static func clientMetrics(_ name: String) -> ConfigScope { ConfigScope(type: 16, name: name, broker: nil) }

  /// Names the scope in an error.
  var subject: String { self.broker.map { "broker \($0)" } ?? (self.type == 4 ? "cluster defaults" : self.name) }
}
