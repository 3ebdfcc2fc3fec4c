import Model

/// Where a rebuild of the producer state met corrupt batches. Any of them may have begun or ended a transaction.
struct SkippedDamage: Sendable {
  private struct Entry: Sendable {
    let segment: Offset
    /// From the segment's first damage to its last, so that there is one entry for each segment.
    var offsets: Range<Offset>
    let cause: StorageError
  }

  private var entries: [Entry] = []

  var isEmpty: Bool { self.entries.isEmpty }

  /// - Parameter segment: its base offset.
  mutating func add(from first: Offset, through last: Offset, segment: Offset, cause: StorageError) {
    let offsets: Range<Offset> = first..<max(first, min(last, Offset(.max - 1))) + 1
    guard let index = self.entries.firstIndex(where: { $0.segment == segment }) else {
      return self.entries.append(Entry(segment: segment, offsets: offsets, cause: cause))
    }
    let known: Range<Offset> = self.entries[index].offsets
    self.entries[index].offsets = min(known.lowerBound, offsets.lowerBound)..<max(known.upperBound, offsets.upperBound)
  }

  /// Nil if none of these offsets may be damaged.
  func cause(within offsets: Range<Offset>) -> StorageError? { self.entries.first { $0.offsets.overlaps(offsets) }?.cause }

  func hasSegment(in baseOffsets: Range<Offset>) -> Bool { self.entries.contains { baseOffsets.contains($0.segment) } }
}
