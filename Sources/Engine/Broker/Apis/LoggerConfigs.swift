import Configuration
import Environment
import Metadata
import Model
import Wire

/// The BROKER_LOGGER resource (KIP-412): levels of this process's loggers, seen and changed while it runs. Nothing of it is stored.
final class LoggerConfigs<Env: Environment>: Sendable {
  private let node: NodeContext<Env>
  private let logLevels: (any LogLevels)?

  init(node: NodeContext<Env>, logLevels: (any LogLevels)?) {
    self.node = node
    self.logLevels = logLevels
  }

  func describeLoggers(of name: String) throws(ApiError) -> [ConfigDescription] {
    try self.checkIsThisNode(name)
    return (self.logLevels?.loggers ?? []).map { ConfigDescription.logger($0.name, level: $0.level.rawValue) }
  }

  /// Checks all changes before it makes any.
  func alterLogLevels(
    _ resource: IncrementalAlterConfigsRequest.AlterConfigsResource, validateOnly: Bool, clientID: String?
  ) throws(ApiError) {
    try self.checkIsThisNode(resource.resourceName)
    let known = (self.logLevels?.loggers ?? []).map { $0.name }
    var changes: [(logger: String, level: LogLevel)] = []
    for config in resource.configs {
      guard known.contains(config.name) else {
        throw ApiError(.invalidConfig, "Unknown logger \(config.name). Valid loggers: \(known.joined(separator: ", ")).")
      }
      switch IncrementalAlterConfigs.Operation(rawValue: config.configOperation) {
      case .set:
        guard let value = config.value, let level = LogLevel(rawValue: value) else {
          let levels = LogLevel.allCases.map { $0.rawValue }.joined(separator: ", ")
          throw ApiError(.invalidConfig, "Invalid level \(config.value ?? "null") for logger \(config.name). Valid levels: \(levels).")
        }
        changes.append((config.name, level))
      case .delete: throw ApiError(.invalidRequest, "Cannot delete the level of logger \(config.name): it has no parent logger.")
      case .append, .subtract: throw ApiError(.invalidRequest, "APPEND and SUBTRACT do not apply to log levels; use SET.")
      case nil: throw ApiError(.invalidRequest, "Unknown operation \(config.configOperation) for \(config.name).")
      }
    }
    if validateOnly { return }
    for change in changes {
      self.node.events.record(.logLevelChanged(logger: change.logger, change.level, clientID: clientID))
      self.logLevels?.set(change.level, of: change.logger)
    }
  }

  private func checkIsThisNode(_ name: String) throws(ApiError) {
    guard !name.isEmpty, Int32(name) == self.node.config.nodeID.rawValue else {
      throw ApiError(
        .invalidRequest, "Broker \(self.node.config.nodeID) cannot access the loggers of broker '\(name)': send the request there.")
    }
  }
}
