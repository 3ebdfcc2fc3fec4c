/// Redpanda's brokers write `_schemas` without a lock. Each puts the offset that it expects into the key, as `seq`, and a record counts
/// only at that offset.
///
/// A copy of the topic can have other offsets. So a late record loses only if a later one shows that the offsets are the original ones, or
/// if an earlier one has its number.
struct WriteRaces: Sendable {
  static let reason: String = "it lost a race, and the registry that wrote it ignored it too"

  private var winners: [Int: [UInt8]] = [:]
  private var originalThrough: Int64 = -1
  private var lastExact: Int64 = -1
  private var firstLate: Int64 = .max
  private var isRenumbered: Bool = false

  mutating func admits(_ key: [UInt8], sequence: Int, at offset: Int64?) -> Bool {
    if let offset, sequence < offset, offset < self.originalThrough { return false }
    if let offset, sequence == offset { self.lastExact = offset }
    guard self.winners[sequence, default: key] == key || Int64(sequence) == offset else { return false }
    self.winners[sequence] = key
    if let offset, sequence < offset { self.firstLate = min(self.firstLate, offset) }
    if let offset, sequence > offset { self.isRenumbered = true }
    return true
  }

  /// If it has admitted a loser: what to read the topic again with.
  var corrected: WriteRaces? {
    guard self.firstLate < self.lastExact, !self.isRenumbered else { return nil }
    var races: WriteRaces = WriteRaces()
    races.originalThrough = self.lastExact
    return races
  }
}
