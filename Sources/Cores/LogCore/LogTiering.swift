import Model

/// The settings of a log with `remote.storage.enable=true`.
public struct LogTiering: Hashable, Sendable {
  /// `local.retention.bytes`; nil is no limit.
  public var localBytes: Int64?
  /// `local.retention.ms`; nil is no limit.
  public var localAge: Duration?
  /// False with `remote.log.copy.disable`.
  public var copies: Bool
  /// `remote.log.upload.interval.ms`; nil waits for segments to close.
  public var uploadInterval: Duration?
  /// `remote.restore.source`.
  public var restoreSource: String?

  public init(localBytes: Int64?, localAge: Duration?, copies: Bool = true, uploadInterval: Duration? = nil, restoreSource: String? = nil) {
    (self.localBytes, self.localAge, self.copies) = (localBytes, localAge, copies)
    (self.uploadInterval, self.restoreSource) = (uploadInterval, restoreSource)
  }
}

extension LogConfig {
  /// Of a log that is tiered or backed up.
  public var uploads: LogTiering? { self.tiering ?? self.backup }

  public func restoreSource(of partition: PartitionID) -> String? {
    partition.rawValue < self.restoredPartitionCount ? self.uploads?.restoreSource : nil
  }

  /// With the limits that apply to uploaded segments on this disk.
  public var withLocalRetention: LogConfig {
    var config: LogConfig = self
    let tiering: LogTiering? = self.tiering?.copies == true ? self.tiering : nil
    (config.retentionBytes, config.retentionAge) = (tiering?.localBytes, tiering?.localAge)
    config.retainsFromArrival = false
    return config
  }
}
