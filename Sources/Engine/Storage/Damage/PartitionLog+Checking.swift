import Environment
import LogCore
import Model
import Records

// Nothing is given out that this process has neither written nor checked. The frames of sealed segments are checked whenever they are read;
// of others each batch once, when it is first wanted.
extension PartitionLog {
  func expectedHeaders(of index: Int) -> ExpectedHeaders {
    ExpectedHeaders(
      endOffset: index < self.activeIndex ? self.segments[index + 1].baseOffset : self.logEndOffset,
      wholeFrom: self.store.checkpoints.wholeFrom(self.topicPartition), leaderEpochs: self.leaderEpochs,
      format: self.store.format)
  }

  /// What is to be checked before `maxBytes` from `offset` on can be read; nil if nothing.
  mutating func uncheckedRead(from offset: Offset, maxBytes: Int, in index: Int) throws(StorageError) -> ColdRead? {
    if self.segments[index].trustedFrom == 0 { return nil }
    let start = try self.position(of: offset, in: index)
    let end = min(start + Int64(max(maxBytes, 1)), self.segments[index].byteCount, self.segments[index].trustedFrom)
    guard start < end, self.segments[index].checkedBytes().end(from: start) < end else { return nil }
    let (segment, expected) = (self.segments[index], self.expectedHeaders(of: index))
    return ColdRead { () throws(StorageError) in try segment.check(from: start, upTo: end, holding: offset, expected) }
  }

  /// Up to where, at most `end`, the batches from `start` on are as they were written. Checks those that were not. Throws `.corrupt` if the
  /// first is damaged already.
  mutating func intactEnd(
    from start: Int64, upTo end: Int64, holding offset: Offset, in index: Int
  ) throws(StorageError) -> Int64 {
    if let sealed = self.segments[index].sealed {
      let intactEnd = try sealed.intactEnd(from: start, upTo: end)
      // Says what is wrong.
      if intactEnd <= start { try sealed.load(start..<start + 1) }
      return intactEnd
    }
    let unchecked = min(end, self.segments[index].trustedFrom)
    if start >= unchecked { return end }
    let checked = self.segments[index].checkedBytes()
    if checked.end(from: start) >= unchecked { return end }
    do throws(StorageError) {
      try self.segments[index].check(from: start, upTo: unchecked, holding: offset, self.expectedHeaders(of: index))
      return end
    } catch {
      guard error.damagedFile != nil, checked.end(from: start) > start else { throw error }
      return checked.end(from: start)
    }
  }

  /// Where `offset` is if the damaged batch in which it was looked for only claims to hold it. Nil: it does hold it.
  func position(of offset: Offset, behind damage: StorageError, at position: Int64, in index: Int) throws(StorageError) -> Int64? {
    guard damage.damagedFile != nil else { return nil }
    var segment = self.segments[index]
    var scan = SegmentScan(segment, self.expectedHeaders(of: index), from: position)
    guard let next = try scan.following(), next.offset <= offset else { return nil }
    return try segment.position(of: offset, from: try segment.cursor(from: next.position), wholeFrom: Offset(.max))
  }
}

extension Segment {
  /// Holds the batches from `start` on against their checksums, those that begin in front of `end`, and notes which are right.
  func check(
    from start: Int64, upTo end: Int64, holding offset: Offset, _ expected: ExpectedHeaders
  ) throws(StorageError) {
    var reader = BatchReader(self, expected, from: start, holding: offset)
    defer { self.checked?.insert(start..<reader.position) }
    while reader.position < end, try reader.next() != nil {}
  }
}
