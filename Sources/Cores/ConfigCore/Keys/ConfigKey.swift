/// The declaration of a key. The type of the declaration says where the key can be set and what reading it gives.
public protocol ConfigKey: AnyObject, Sendable {
  var definition: ConfigDefinition { get }
}

extension ConfigKey {
  public var name: String { self.definition.name }
}

/// A key of `server.properties`. `BrokerConfigReader` reads it.
public final class BrokerKey<Value: Sendable>: ConfigKey {
  public let definition: ConfigDefinition
  private let type: KeyType<Value>

  /// - Parameters:
  ///   - defaultValue: as DescribeConfigs shows it. Nil: not set.
  ///   - documentation: nil only for a key that Apus does not use, whose status then describes it.
  @inline(never) init(
    _ name: String, _ type: KeyType<Value>, _ defaultValue: String?, _ validator: ConfigValidator = .any,
    dynamic: DynamicScope = .readOnly, kafka: KafkaSupport, status: ConfigDefinition.Status = .used, traits: [KeyTrait] = [],
    _ documentation: String? = nil
  ) {
    self.type = type
    self.definition = ConfigDefinition(
      name, type.configType, defaultValue, validator, dynamic: dynamic, kafka: kafka, status: status, traits: traits,
      documentation ?? status.note)
  }

  /// Only for a key that has a default.
  public var defaultValue: Value { self.type.defaultValue(of: self.definition) }

  func parse(_ text: String) throws(ConfigError) -> Value { try self.type.parse(self.definition, text) }
}

/// A key of a group or of a subscription to client metrics.
public final class ResourceKey<Value: Sendable>: ConfigKey {
  public let definition: ConfigDefinition
  private let type: KeyType<Value>

  @inline(never) init(
    _ name: String, _ type: KeyType<Value>, _ defaultValue: String, _ validator: ConfigValidator = .any, kafka: KafkaSupport,
    status: ConfigDefinition.Status = .used, _ documentation: String
  ) {
    self.type = type
    self.definition = ConfigDefinition(
      name, type.configType, defaultValue, validator, dynamic: .cluster, kafka: kafka, status: status, documentation)
  }

  /// Nil if `values` lacks the key, or has an invalid value for it.
  public func value(in values: ConfigValues) -> Value? { values[self.name].flatMap { try? self.type.parse(self.definition, $0) } }
}
