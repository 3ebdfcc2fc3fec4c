import Model

/// Gives a broker the next block of producer ids. What a broker does not use of its block is never given out again.
public struct AllocateProducerIDs: ControllerRequest {
  public static let blockCount: Int64 = 1000

  public struct Block: Sendable, Hashable {
    public var first: ProducerID
    public var count: Int64
  }

  public var nodeID: NodeID
  public var epoch: BrokerEpoch
  public init(nodeID: NodeID, epoch: BrokerEpoch) { (self.nodeID, self.epoch) = (nodeID, epoch) }
  public typealias Response = Block

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Block> {
    _ = try checkedBroker(self.nodeID, self.epoch, in: state.image)
    let gap = ProducerIDOrigin.gap(from: state.image.nextProducerID, to: self.nodeID)
    let (next, overflow) = state.image.nextProducerID.rawValue.addingReportingOverflow(gap + Self.blockCount)
    if overflow { throw ApiError(.unknownServerError, "Producer ids are exhausted: the next block would overflow a 64-bit integer.") }
    let first = ProducerID(next - Self.blockCount)
    return Decision(
      [.producerIDs(broker: self.nodeID, epoch: self.epoch, next: ProducerID(next))], Block(first: first, count: Self.blockCount))
  }
}
