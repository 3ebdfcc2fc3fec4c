import ConfigCore
import Environment
import Metadata
import Model
import Wire

/// The BROKER_LOGGER resource (KIP-412): levels of this process's loggers, seen and changed while it runs. Nothing of it is stored.
final class LoggerConfigs: Sendable {
  private let node: NodeContext
  private let logLevels: (any LogLevels)?

  init(node: NodeContext, logLevels: (any LogLevels)?) {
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
    var changes: [(logger: String, level: LogLevel?)] = []
    for config in resource.configs {
      if changes.contains(where: { $0.logger == config.name }) {
        throw ApiError(.invalidRequest, "\(config.name) is changed twice in one request.")
      }
      let level = try Self.level(after: config)
      guard known.contains(config.name) else {
        throw ApiError(.invalidConfig, "Unknown logger \(config.name). Valid loggers: \(known.joined(separator: ", ")).")
      }
      changes.append((config.name, level))
    }
    if validateOnly { return }
    for change in changes {
      // A new level is logged before it can hide the line. An inherited one is known only afterwards.
      if change.level == nil { self.logLevels?.set(nil, of: change.logger) }
      guard let level = change.level ?? self.logLevels?.loggers.first(where: { $0.name == change.logger })?.level else { continue }
      self.node.events.record(.logLevelChanged(logger: change.logger, level, clientID: clientID))
      if change.level != nil { self.logLevels?.set(level, of: change.logger) }
    }
  }

  /// Nil: the parent's level.
  private static func level(after config: IncrementalAlterConfigsRequest.AlterableConfig) throws(ApiError) -> LogLevel? {
    switch IncrementalAlterConfigs.Operation(rawValue: config.configOperation) {
    case .set:
      guard let value = config.value else { throw ApiError(.invalidRequest, "\(config.name) needs a value.") }
      guard let level = LogLevel(rawValue: value) else {
        let levels = LogLevel.allCases.map { $0.rawValue }.joined(separator: ", ")
        throw ApiError(.invalidConfig, "Invalid level \(value) for logger \(config.name). Valid levels: \(levels).")
      }
      return level
    case .delete:
      if config.name == "root" { throw ApiError(.invalidRequest, "Cannot delete the level of logger root: it has no parent logger.") }
      return nil
    case .append, .subtract: throw ApiError(.invalidRequest, "APPEND and SUBTRACT do not apply to log levels; use SET.")
    case nil: throw ApiError(.invalidRequest, "Unknown operation \(config.configOperation) for \(config.name).")
    }
  }

  private func checkIsThisNode(_ name: String) throws(ApiError) {
    guard !name.isEmpty, Int32(name) == self.node.config.nodeID.rawValue else {
      throw ApiError(
        .invalidRequest, "Broker \(self.node.config.nodeID) cannot access the loggers of broker '\(name)': send the request there.")
    }
  }
}
