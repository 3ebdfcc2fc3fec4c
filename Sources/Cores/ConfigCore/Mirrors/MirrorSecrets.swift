/// Resolves `${mirror:...}` in a mirror's credentials, on each broker.
///
/// Whoever may create a mirror can have such a value sent to any host. So only the provider of this name counts, and it must be restricted.
public struct MirrorSecrets: Sendable {
  private static let prefix: String = ConfigProviders.key + ".mirror."

  private var settings: [String: String] = [ConfigProviders.key: "mirror"]

  public init(_ config: StaticConfig) {
    // In any order.
    for (key, setting) in config.settings where key.hasPrefix(Self.prefix) { self.settings[key] = setting.value }
  }

  public static func hasReference(_ text: String) -> Bool { text.firstRange(of: "${mirror:") != nil }

  public func resolve(_ text: String, environment: [(name: String, value: String)], files: any ConfigFiles) throws(ConfigError) -> String {
    guard Self.hasReference(text) else { return text }
    guard self.settings.keys.contains(where: { $0.hasPrefix(Self.prefix + "param.allow") }) else {
      throw ConfigError(
        ConfigProviders.key,
        "a reference needs mirror in the brokers' config.providers, with \(Self.prefix)class, and \(Self.prefix)param.allowed.paths "
          + "or allowlist.pattern")
    }
    var providers: ConfigProviders = try ConfigProviders(self.settings, environment: environment, files: files)
    return try providers.resolve(text)
  }
}
