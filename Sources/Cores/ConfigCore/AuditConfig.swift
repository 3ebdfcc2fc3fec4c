/// The settings of `AuditKeys`.
public struct AuditConfig: Hashable, Sendable {
  public var isEnabled: Bool
  public var recordsTopicAccess: Bool
  public var directory: String?
  public var fileByteCount: Int
  public var fileCount: Int

  init(_ reader: BrokerConfigReader) throws(ConfigError) {
    let keys: AuditKeys = Keys.audit
    (self.isEnabled, self.recordsTopicAccess) = (try reader.read(keys.enable), try reader.read(keys.topicsEnable))
    (self.fileByteCount, self.fileCount) = (try reader.read(keys.fileBytes), try reader.read(keys.fileCount))
    self.directory = reader.text(keys.directory)
  }
}
