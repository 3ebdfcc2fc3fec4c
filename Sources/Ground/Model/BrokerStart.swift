/// One start of a broker. Two clusters that run on copies of the same disks differ in these from their first start on.
public struct BrokerStart: Hashable, Sendable {
  public var node: NodeID
  public var incarnationID: KafkaUUID
  /// Of its record in the metadata log.
  public var offset: Offset

  public init(node: NodeID, incarnationID: KafkaUUID, offset: Offset = .unknown) {
    (self.node, self.incarnationID, self.offset) = (node, incarnationID, offset)
  }
}
