import Base

/// A partition that a consumer cannot read, for a reason that retries may fix.
package struct PartitionStall: Sendable {
  package let since: Instant
  /// The latest failure.
  package let reason: KafkaError
}
