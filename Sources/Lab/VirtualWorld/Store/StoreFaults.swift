/// How a `VirtualBucket` misbehaves within the contract of `ObjectStore`. Each share is a percentage of requests.
public struct StoreFaults: Hashable, Sendable {
  /// Milliseconds, for the request and again for its response.
  public var latency: ClosedRange<Int64> = 0...0
  /// The request takes most of its time limit.
  public var slowShare: Int = 0
  /// The response is a 503.
  public var throttledShare: Int = 0
  /// The request takes effect, and the caller gets `.unavailable`.
  public var lostResponseShare: Int = 0
  /// The request takes effect after it has timed out.
  public var lateShare: Int = 0
  /// A ranged read returns a flipped bit.
  public var corruptShare: Int = 0
  /// A page of a listing has any number of keys up to this, also none. Nil: pages are full.
  public var pageKeyCountMax: Int?

  /// In milliseconds.
  static var timeout: Int64 { 1_500 }
  /// Milliseconds after which a late request has arrived.
  public static var delayMax: Int64 { 8_000 }

  public init() {}
}
