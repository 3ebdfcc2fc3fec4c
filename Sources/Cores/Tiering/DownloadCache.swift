import Base

/// The downloads that are in memory or under way, within a budget.
///
/// What a reader has not finished is *pinned* for a while, and a download that does not fit beside the pinned entries waits. More readers
/// than the budget allows therefore take turns, instead of evicting each other's data before it is used. Read-ahead gets half the budget.
public struct DownloadCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
  public enum Lookup: Sendable {
    case ready(Value)
    /// The caller has to download it, and to call `complete`.
    case reserved
    case loading
    /// There is no room, or a download failed a moment ago. Nobody reports the end of that.
    case deferred
    case failed(TieringFault)
  }

  private struct Entry: Sendable {
    /// Nil while it is loading.
    var result: Result<Value, TieringFault>?
    var byteCount: Int
    var time: Instant
    /// Breaks ties, so that eviction does not depend on the order of the dictionary.
    let number: Int
    var isFinished: Bool = false

    func isPinned(at now: Instant) -> Bool { self.result == nil || !self.isFinished && now - self.time < .seconds(2) }
  }

  public private(set) var byteCount: Int = 0
  private var entries: [Key: Entry] = [:]
  private var lastNumber: Int = 0
  private let byteCountMax: Int

  /// Readers see a failure only briefly. Clients retry an error at once, so they are kept waiting for the rest of the backoff.
  private static var errorDuration: Duration { .milliseconds(50) }
  private static var retryBackoff: Duration { .seconds(1) }
  private static var entryCountMax: Int { 2_048 }
  /// So many entries are admitted whatever their size. A timestamp search can need three at once.
  private static var entryCountMin: Int { 3 }

  public init(byteCountMax: Int) { self.byteCountMax = byteCountMax }

  public mutating func lookUp(_ key: Key, byteCount: Int, isReadAhead: Bool, now: Instant) -> Lookup {
    if let entry = self.entries[key] {
      switch entry.result {
      case nil: return .loading
      case .success(let value)?:
        self.entries[key]!.time = now
        return .ready(value)
      case .failure(let fault)?:
        if now - entry.time < Self.errorDuration { return .failed(fault) }
        if now - entry.time < Self.retryBackoff { return .deferred }
        self.remove(key)
      }
    }
    let charge: Int = max(byteCount, self.byteCountMax / Self.entryCountMax)
    guard self.makeRoom(for: charge, isReadAhead: isReadAhead, now) else { return .deferred }
    self.lastNumber += 1
    self.entries[key] = Entry(byteCount: charge, time: now, number: self.lastNumber)
    self.byteCount += charge
    return .reserved
  }

  public mutating func complete(_ key: Key, _ result: Result<Value, TieringFault>, now: Instant) {
    guard var entry = self.entries[key] else { return }
    (entry.result, entry.time) = (result, now)
    if case .failure = result {
      self.byteCount -= entry.byteCount - self.byteCountMax / Self.entryCountMax
      entry.byteCount = self.byteCountMax / Self.entryCountMax
    }
    self.entries[key] = entry
  }

  /// A reader has used all of it. It stays for other readers until its room is needed.
  public mutating func finish(_ key: Key) { self.entries[key]?.isFinished = true }

  public mutating func removeIdle(now: Instant) {
    // In any order.
    for (key, entry) in self.entries where entry.result != nil && now - entry.time > .seconds(60) { self.remove(key) }
  }

  private mutating func remove(_ key: Key) { self.byteCount -= self.entries.removeValue(forKey: key)?.byteCount ?? 0 }

  private mutating func makeRoom(for charge: Int, isReadAhead: Bool, _ now: Instant) -> Bool {
    let limit: Int = isReadAhead ? self.byteCountMax / 2 : self.byteCountMax
    if self.byteCount + charge <= limit { return true }
    var (pinnedByteCount, pinnedCount): (Int, Int) = (0, 0)
    // In any order.
    for entry in self.entries.values where entry.isPinned(at: now) {
      (pinnedByteCount, pinnedCount) = (pinnedByteCount + entry.byteCount, pinnedCount + 1)
    }
    guard pinnedByteCount + charge <= limit || !isReadAhead && pinnedCount < Self.entryCountMin else { return false }
    func rank(_ entry: Entry) -> (Int, Instant, Int) { (entry.isPinned(at: now) ? 2 : entry.isFinished ? 0 : 1, entry.time, entry.number) }
    while self.byteCount + charge > self.byteCountMax, self.entries.count >= Self.entryCountMin,
      let victim = self.entries.min(by: { rank($0.value) < rank($1.value) }), !victim.value.isPinned(at: now)
    {
      self.remove(victim.key)
    }
    return true
  }
}
