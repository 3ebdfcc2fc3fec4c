/// A broker's static settings for tiered storage.
public struct TieringConfig: Sendable, Hashable {
  /// A normalized `StoreURL`.
  public var url: String
  public var taskInterval: Duration
  public var cacheBytes: Int
  public var s3: S3Config

  /// Nil if tiered storage is off, and on a dedicated controller without a URL.
  init?(_ reader: BrokerConfigReader, isBroker: Bool) throws(ConfigError) {
    let keys: TieringKeys = Keys.tiering
    // Both are checked even if they are unused: DescribeConfigs would show a secret in them.
    var url: StoreURL?
    if let text = reader.text(keys.url) {
      do { url = try StoreURL(text) } catch { throw .invalid(keys.url.name, "[hidden]", error.description) }
    }
    let s3: S3Config = try S3Config(reader)
    guard try reader.read(keys.systemEnable), isBroker || url != nil else { return nil }
    guard let url else {
      throw ConfigError(
        keys.systemEnable.name,
        "\(keys.systemEnable.name)=true needs \(keys.url.name): s3://bucket/prefix or file:///path. Apus does not load Kafka's storage "
          + "plug-ins (remote.log.storage.manager.class.name, rsm.config.*) and cannot read their objects, so use a new prefix")
    }
    (self.url, self.s3) = (url.description, s3)
    self.taskInterval = try reader.read(keys.taskIntervalMs)
    self.cacheBytes = try reader.read(keys.cacheBytes)
  }
}
