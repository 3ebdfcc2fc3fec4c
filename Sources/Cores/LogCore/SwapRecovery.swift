import Model

/// Decides how to finish a segment replacement that was interrupted in Kafka's protocol.
///
/// New files are named `*.cleaned` while they are written, and `*.swap` once they are complete. A swap counts only if no `*.cleaned` file
/// has the same or a lower base offset.
public struct SwapRecovery: Sendable {
  /// Deliberate bugs, which the checker must find. They have no effect in release builds.
  enum Mutant: CaseIterable { case trustsIncompleteSwaps, keepsReplacedSegments, removesNextSegment, removesSnapshots }

  public static let suffix: String = ".swap"

  /// Swap files to remove. They must be gone before the `*.cleaned` files are, or they would count.
  public private(set) var incomplete: [String] = []
  /// The base offsets of the complete `.log.swap` files, ascending.
  public private(set) var segments: [Offset] = []
  /// The complete swap files of indexes.
  public private(set) var indexes: [String] = []
  private let names: [String]
  private let mutant: Mutant?

  /// Nil if the directory has no swap file.
  public init?(_ names: [String]) { self.init(names, mutant: nil) }

  init?(_ names: [String], mutant: Mutant?) {
    let swaps = names.filter { Self.parse($0, Self.suffix) != nil }
    if swaps.isEmpty { return nil }
    (self.names, self.mutant) = (names, mutant)
    let limit = names.compactMap { Self.parse($0, LogFileName.cleanedSuffix)?.offset }.min() ?? Offset(.max)
    for name in swaps.sorted() {
      guard let (offset, kind) = Self.parse(name, Self.suffix) else { continue }
      if offset >= limit, !self.mutates(.trustsIncompleteSwaps) {
        self.incomplete.append(name)
      } else if kind == .log {
        self.segments.append(offset)
      } else {
        self.indexes.append(name)
      }
    }
  }

  /// The files that the new segment at `base` replaces. `end` is the offset after its last batch.
  public func replaced(by base: Offset, end: Offset) -> [String] {
    self.names.filter { name in
      guard let (offset, kind) = LogFileName.parse(name), kind != .producerSnapshot || self.mutates(.removesSnapshots) else { return false }
      if offset == end, self.mutates(.removesNextSegment) { return true }
      return offset == base || offset > base && offset < end && !self.mutates(.keepsReplacedSegments)
    }
  }

  private func mutates(_ mutant: Mutant) -> Bool {
    #if APUS_MUTANTS
      return self.mutant == mutant
    #else
      return false
    #endif
  }

  private static func parse(_ name: String, _ suffix: String) -> (offset: Offset, kind: LogFileName.Kind)? {
    name.hasSuffix(suffix) ? LogFileName.parse(String(name.dropLast(suffix.count))) : nil
  }
}
