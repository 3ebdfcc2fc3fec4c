/// What a resync has saved of one key of a compacted partition, and whether to write that back after the source was lost.
///
/// Only offsets order two records, because clients choose the timestamps. Where they do not, the operator decides.
public struct SavedKey: Sendable {
  public struct Version: Sendable {
    public let offset: Int64
    /// Nil for a tombstone.
    public let valueHash: Int?

    public init(offset: Int64, valueHash: Int?) { (self.offset, self.valueHash) = (offset, valueHash) }
  }

  public enum Action: String, Sendable { case keep, add, replace, delete, undecided }

  private let saved: Version
  private let commonEnd: Int64
  private let sourceEnd: Int64
  /// A later resync has saved another value, at a lower offset.
  public private(set) var isContested: Bool = false
  /// The key's last record in the partition.
  public var current: Version?

  /// - Parameter commonEnd: both sites had the same records below it, and possibly further.
  /// - Parameter sourceEnd: at the resync.
  public init(_ saved: Version, commonEnd: Int64, sourceEnd: Int64) {
    (self.saved, self.commonEnd, self.sourceEnd) = (saved, commonEnd, sourceEnd)
  }

  /// Takes in the key's next saved record. Returns whether that replaces this one.
  public mutating func yields(to next: SavedKey) -> Bool {
    if next.saved.offset >= self.saved.offset { return true }
    self.isContested = next.saved.valueHash != self.saved.valueHash
    return false
  }

  /// What writing the saved record would do.
  public var change: Action { self.saved.valueHash == nil ? .delete : self.current?.valueHash == nil ? .add : .replace }

  /// - Parameter copiedEnd: where clients began to write. Nil if it is not known, as after a restore.
  public func action(copiedEnd: Int64?) -> Action {
    guard let current = self.current else { return self.isContested ? .undecided : self.saved.valueHash == nil ? .keep : .add }
    if current.valueHash == self.saved.valueHash || current.offset >= min(self.saved.offset, copiedEnd ?? .max) { return .keep }
    // A copy that has reached the source's end may be what the operator asked the resync for.
    guard let copiedEnd, copiedEnd < self.sourceEnd, current.offset < self.commonEnd, !self.isContested else { return .undecided }
    return self.change
  }
}
