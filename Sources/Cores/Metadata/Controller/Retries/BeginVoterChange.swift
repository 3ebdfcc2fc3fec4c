import Model

/// Writes the receipt for AddRaftVoter or RemoveRaftVoter. The quorum stores voters in batches of its own, so the receipt comes first.
public struct BeginVoterChange: RetriableRequest {
  /// Whether the change was still needed when this attempt or an earlier one arrived.
  public typealias Response = Bool
  public static var writesReceiptAhead: Bool { true }

  private let voter: NodeID
  private let isNeeded: Bool

  public init(voter: NodeID, isNeeded: Bool) { (self.voter, self.isNeeded) = (voter, isNeeded) }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Bool> {
    Decision([], self.isNeeded || !applied.isEmpty)
  }

  public func appliedItems(in response: Bool) -> [RequestReceipt.Item] { response ? [.init(number: self.voter.rawValue)] : [] }
}
