import Model

/// Where the local segments of a tiered leader begin, and the state that a follower needs to begin there.
///
/// Kafka's followers take that state from the object store. Here it comes from the leader, so an ISR can recover while the store is down.
public struct LocalLogStart: Hashable, Sendable {
  public var offset: Offset
  /// The text of a `RemoteLogSummary`.
  public var summary: String
  /// A producer snapshot.
  public var producers: [UInt8]

  public init(offset: Offset, summary: String, producers: [UInt8]) {
    (self.offset, self.summary, self.producers) = (offset, summary, producers)
  }
}
