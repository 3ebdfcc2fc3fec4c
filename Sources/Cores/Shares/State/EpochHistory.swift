import Model

/// The last leader epochs of a partition's log. After a loss, other records get the same offsets, and a share group that had finished the
/// old ones would skip them. Comparing two leaders' histories shows where that begins.
public struct EpochHistory: Equatable, Sendable {
  public struct Start: Equatable, Sendable {
    public let epoch: LeaderEpoch
    public let offset: Offset

    public init(_ epoch: LeaderEpoch, at offset: Offset) {
      self.epoch = epoch
      self.offset = max(offset, .zero)
    }
  }

  private static var startsMax: Int { 64 }

  /// Ascending. The last is that of the leader. Kafka and earlier releases report none.
  public let starts: [Start]
  /// The last epoch whose election may have lost committed records.
  public let lossEpoch: LeaderEpoch

  public init(_ starts: [Start] = [], lossEpoch: LeaderEpoch = .unknown) {
    self.starts = Array(starts.suffix(Self.startsMax))
    self.lossEpoch = lossEpoch
  }

  /// Up to where this log is the one that the stored progress refers to. Nil if nothing shows that they differ.
  func validEnd(for state: ShareState) -> Offset? {
    guard let first = self.starts.first, self.starts.last?.epoch ?? .unknown > state.leaderEpoch else { return nil }
    // A reset has no history. Nor has the progress under a leader that reported none.
    let earlier: [Start] = state.epochStarts.last?.epoch == state.leaderEpoch ? state.epochStarts : []
    let followsLoss: Bool = state.leaderEpoch < self.lossEpoch
    let next: Offset? = self.starts.first { $0.epoch > state.leaderEpoch }?.offset
    if first.epoch > state.leaderEpoch, self.starts.count == Self.startsMax, followsLoss { return .zero }
    guard let oldest = earlier.first, first.epoch <= state.leaderEpoch else {
      return followsLoss || !earlier.isEmpty ? next : nil
    }
    guard let common = earlier.last(where: { own in self.starts.contains { $0.epoch == own.epoch } })?.epoch else {
      // The former leader had deleted the epochs that this log has. It deletes only committed records, so they differ only after a loss.
      return min(oldest.offset, followsLoss ? first.offset : next ?? first.offset)
    }
    return [earlier, self.starts].compactMap { starts in starts.first { $0.epoch > common }?.offset }.min()
  }
}
