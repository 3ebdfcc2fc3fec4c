import ConfigCore

/// Finds settings of a broker that do not take effect because the controller's value counts.
public enum IgnoredSettings {
  private static let controllerKeys = ConfigRegistry.brokerNames(with: .controllerOnly) + Keys.leaderPolicy.keys.map { $0.name }

  /// The durability settings that the active controller takes from its own configuration.
  public static let controllerDurabilityKeys: [String] = ConfigRegistry.brokerNames(with: .controllerDurability)

  /// One warning for each such setting.
  public static func warnings(for config: StaticConfig, isController: Bool, in image: MetadataImage) -> [String] {
    var warnings: [String] = []
    for key in Self.controllerKeys where !isController {
      guard let value = config[key], value != ConfigRegistry.brokerConfig(key)?.defaultValue else { continue }
      warnings.append("\(key)=\(value) takes effect only if it is set on the controllers")
    }
    let key = ControllerConfig.minInSyncReplicas
    if let own = config[key].flatMap({ Int(trimmed($0)) }),
      let cluster = image.configs(of: .defaultBroker)[key].flatMap({ Int(trimmed($0)) }), cluster < own
    {
      warnings.append(
        "\(key)=\(own) has no effect: the cluster-wide value \(cluster) overrides it. "
          + "Run `apus cluster durability` to see how to raise it safely")
    }
    let racks: Int = RackRules.minimum(config[RackRules.minimumKey])
    if racks > RackRules.minimum(image.configs(of: .defaultBroker)[RackRules.minimumKey]) {
      warnings.append("\(RackRules.minimumKey)=\(racks) in a file applies only to a new cluster. `apus cluster status` shows how to set it")
    }
    return warnings
  }
}
