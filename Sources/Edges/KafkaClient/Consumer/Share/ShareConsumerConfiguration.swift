/// How a share consumer fetches. Names in parentheses are Kafka's.
///
/// The start of a new group, the isolation level and the lock duration are group configs, which the brokers apply.
public struct ShareConsumerConfiguration: Hashable, Sendable {
  /// How strictly `recordCountMax` applies.
  public enum AcquireMode: Int8, Sendable {
    /// All leaders are asked at once. Each applies the limit on its own, and exceeds it to complete a batch.
    case batchOptimized = 0
    /// A poll never acquires more than the limit, so leaders are asked in turn. Needs ShareFetch version 2.
    case recordLimit = 1
  }

  public var client: ClientConfiguration
  /// The share group (`group.id`).
  public var group: String
  /// `share.acquire.mode`
  public var acquireMode: AcquireMode = .batchOptimized
  /// How many records a poll asks for (`max.poll.records`).
  public var recordCountMax: Int = 500
  /// How long a leader may wait for records (`fetch.max.wait.ms`). A partition that moves to that leader can pause for as long.
  public var waitMax: Duration = .milliseconds(250)
  /// The largest response, unless a single batch is larger (`fetch.max.bytes`).
  public var byteCountMax: Int = 50 << 20
  /// `check.crcs`
  public var checksChecksums: Bool = true
  /// The largest size of a batch after decompression, in bytes.
  public var decompressedByteCountMax: Int = 512 << 20
  /// `poll` throws once no partition has been readable for this long. Nil: it retries indefinitely.
  public var outageTimeout: Duration?

  public init(_ client: ClientConfiguration, group: String) { (self.client, self.group) = (client, group) }
}
