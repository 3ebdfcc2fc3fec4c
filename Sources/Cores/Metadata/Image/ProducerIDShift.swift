import Model

/// What a broker adds to the producer IDs that the controller allocates, so that no other cluster has them.
///
/// A producer keeps its ID when its bootstrap name moves to another cluster. If a second producer got that ID there, the records of one
/// would pass for retries of the other's. The amount is drawn by each process, so it also differs between copies of the same disks.
/// Two blocks coincide only if they were allocated a multiple of `stride` apart, and then with a chance of one in eight million.
public struct ProducerIDShift: Sendable {
  /// A multiple of the period of `ProducerIDOrigin`.
  private static var stride: Int64 { 64_000 << 14 }

  private let amount: Int64

  /// The IDs are above 2^40, and below 2^53, which every JSON parser can hold.
  public init(incarnationID: KafkaUUID) { self.amount = Self.stride * (1_050 + Int64(incarnationID.low % 8_000_000)) }

  public func apply(to block: Range<Int64>) -> Range<Int64> {
    block.upperBound > .max - self.amount ? block : block.lowerBound + self.amount..<block.upperBound + self.amount
  }
}
