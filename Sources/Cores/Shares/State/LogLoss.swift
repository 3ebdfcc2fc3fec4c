import Model

/// The last election that may have lost committed records of a partition. New records then get their offsets, and a share group that had
/// finished the old ones would skip them.
public struct LogLoss: Equatable, Sendable {
  public struct EpochStart: Equatable, Sendable {
    public let epoch: LeaderEpoch
    public let offset: Offset

    public init(_ epoch: LeaderEpoch, at offset: Offset) {
      self.epoch = epoch
      self.offset = max(offset, .zero)
    }
  }

  private static var startsMax: Int { 64 }

  /// The leader epoch that the election began.
  public let epoch: LeaderEpoch
  /// The last epochs of the leader's log up to that one, ascending.
  public let starts: [EpochStart]

  /// - Parameter epochs: of the leader's log, ascending.
  public init(in epoch: LeaderEpoch, epochs: [EpochStart]) {
    self.epoch = epoch
    let end: Int = epochs.firstIndex { $0.epoch >= epoch }.map { $0 + 1 } ?? epochs.count
    self.starts = Array(epochs[..<end].suffix(Self.startsMax))
  }

  /// Up to where the log is still the one that a leader of that epoch served. Nil if that leader came after the loss.
  func validEnd(for leaderEpoch: LeaderEpoch) -> Offset? {
    leaderEpoch < self.epoch ? self.starts.first { $0.epoch > leaderEpoch }?.offset : nil
  }
}
