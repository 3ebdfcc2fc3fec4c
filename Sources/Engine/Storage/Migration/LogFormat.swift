/// How the logs of a directory are stored, given Kafka's part in their past and their future.
///
/// Storage asks for the rule that it needs, so every difference from Apus's own format is listed here.
public struct LogFormat: Hashable, Sendable {
  /// Kafka must be able to start on the directory after any crash.
  public let keepsKafkaFormat: Bool
  /// Kafka may have written part of the logs. Unlike `keepsKafkaFormat`, this outlasts the migration.
  public let hasKafkaOrigin: Bool

  public init(keepsKafkaFormat: Bool, hasKafkaOrigin: Bool) {
    self.keepsKafkaFormat = keepsKafkaFormat
    self.hasKafkaOrigin = hasKafkaOrigin
  }

  /// Kafka does not replay the write-ahead log.
  public var allowsWriteAhead: Bool { !self.keepsKafkaFormat }

  /// Kafka cannot read a sealed segment.
  var allowsSealing: Bool { !self.keepsKafkaFormat }

  /// Kafka cannot start beside a replacement marker. It has its own protocol, with `.swap` files.
  var usesSwapFiles: Bool { self.keepsKafkaFormat }

  /// A crash may leave a torn `partition.metadata` or `leader-epoch-checkpoint`. Kafka cannot start with either.
  var toleratesTornFiles: Bool { !self.keepsKafkaFormat }

  /// Kafka recovers a segment without an index before the earlier ones, and would store too late a start for its leader epoch.
  var createsIndexesWithSegment: Bool { self.keepsKafkaFormat }

  /// After a clean shutdown, Kafka takes a segment's largest timestamp from its time index.
  var completesIndexesOnClose: Bool { self.keepsKafkaFormat }

  /// Kafka's recovery keeps stored epochs above the recovery point, so a truncation cannot leave them to the next checkpoint.
  var storesEpochsOnTruncation: Bool { self.keepsKafkaFormat }

  /// Kafka's clean shutdown file says nothing about the metadata log, and a separate metadata directory gets none.
  public var cleanShutdownCoversMetadataLog: Bool { !self.keepsKafkaFormat }

  /// Kafka does not keep the stored leader epochs equal to those of compacted batches.
  var epochsMatchCompactedBatches: Bool { !self.hasKafkaOrigin }
}
