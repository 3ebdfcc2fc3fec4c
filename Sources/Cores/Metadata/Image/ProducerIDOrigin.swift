import Model

/// Tells from a producer ID which broker issued it: a broker gets only blocks whose number equals its node ID, modulo 64.
///
/// A Java producer gets its ID from its bootstrap server, so any broker can tell whether that server is still there.
public enum ProducerIDOrigin {
  private static let count: Int64 = 64

  public static func of(_ node: NodeID) -> Int { Int(Int64(node.rawValue) & (Self.count - 1)) }
  public static func of(_ id: ProducerID) -> Int { Int((id.rawValue / AllocateProducerIDs.blockCount) & (Self.count - 1)) }

  /// How many IDs from `next` on must be skipped to reach a block of `node`.
  static func gap(from next: ProducerID, to node: NodeID) -> Int64 {
    let round: Int64 = Self.count * AllocateProducerIDs.blockCount
    return (Int64(Self.of(node)) * AllocateProducerIDs.blockCount - next.rawValue % round + round) % round
  }
}
