import Compression
import Environment
import LogCore
import Model
import Records

// How to go on behind damaged bytes, which do not tell where the next batch begins.
extension Segment {
  /// The first batch that can be found behind something damaged at `position`: at the next frame of a sealed segment, else where the next
  /// entry of the offset index leads. Nil: there is none.
  mutating func batch(behind position: Int64) throws(StorageError) -> (position: Int64, header: BatchHeader)? {
    var landmark = position
    while let (next, lastOffset) = try self.landmark(behind: landmark) {
      landmark = next
      if let header = try self.header(at: next), lastOffset == nil || header.lastOffset == lastOffset { return (next, header) }
    }
    return nil
  }

  /// Where a batch begins behind `position`, and its last offset if that is known.
  private mutating func landmark(behind position: Int64) throws(StorageError) -> (position: Int64, lastOffset: Offset?)? {
    if let sealed {
      let frames = try sealed.table().frames
      guard let index = try sealed.table().frame(at: position), index + 1 < frames.count else { return nil }
      return (frames[index + 1].start, nil)
    }
    do throws(StorageError) {
      var entry: OffsetIndexEntry?
      _ = try self.offsetIndex.walk(skippingWhile: { $0.position <= position }) { next in
        entry = next
        return false
      }
      guard let entry, entry.position > position, entry.position < self.byteCount else { return nil }
      return (entry.position, entry.offset)
    } catch {
      // An index that is damaged as well leads nowhere.
      if error.damage != nil { return nil }
      throw error
    }
  }

  /// A cursor at the last entry of the offset index that satisfies `predicate`, which holds for none behind it, or at the beginning.
  ///
  /// An entry that does not lead to its batch is passed over: whether it or the log is wrong, scrubbing finds out. Throws `.corrupt` if
  /// that is so of several.
  mutating func cursor(
    atLast predicate: (OffsetIndexEntry) -> Bool, upTo end: Int64? = nil
  ) throws(StorageError) -> BatchCursor {
    var entry = try self.offsetIndex.last(where: predicate)
    for _ in 0..<3 {
      guard let candidate = entry else { return try self.cursor(from: 0, to: end) }
      // What is wrong may have led the search astray.
      if predicate(candidate), candidate.position >= 0 {
        var cursor = try self.cursor(from: candidate.position, to: end)
        do throws(StorageError) { if try cursor.isIndexed(as: candidate.offset) { return cursor } } catch {
          guard error.damagedFile != nil else { throw error }
        }
      }
      entry = try self.offsetIndex.last { $0.position < candidate.position }
    }
    throw .corrupt(path: self.offsetIndex.slot.path, position: 0, reason: "its entries do not point to their batches")
  }

  /// Where the batch that holds `offset` begins, or the first one after it. The segment's end if there is none.
  ///
  /// - Parameters:
  ///   - start: at a batch in front of it whose offsets are known to be right, or at the beginning.
  ///   - wholeFrom: from here on each batch goes on where the one in front of it ends.
  mutating func position(
    of offset: Offset, from start: BatchCursor, wholeFrom: @autoclosure () -> Offset
  ) throws(StorageError) -> Int64 {
    var cursor = start
    var expected = start.position == 0 ? self.baseOffset : nil
    // No checksum covers a base offset. One that is wrong is in front of the next, and hides what is between them.
    var misplaced: StorageError?
    while true {
      let position = cursor.position
      do throws(StorageError) {
        let header = try cursor.next()
        if let misplaced, header.map({ $0.baseOffset > offset }) ?? true { throw misplaced }
        guard let header else { return self.byteCount }
        misplaced = nil
        if let expected, header.baseOffset != expected, expected >= wholeFrom() {
          misplaced = .corrupt(
            path: self.log.path, position: position, reason: "a batch starts at offset \(header.baseOffset), expected \(expected)")
        } else if header.lastOffset >= offset {
          return position
        }
        expected = misplaced == nil ? header.nextOffset : nil
      } catch {
        // Where a header is damaged the next landmark may still lie in front of the offset.
        guard error.damagedFile != nil, let next = try self.batch(behind: position), next.header.baseOffset <= offset else { throw error }
        cursor = try self.cursor(from: next.position)
        (expected, misplaced) = (nil, nil)
      }
    }
  }

  /// Nil if there is no header there.
  func header(at position: Int64) throws(StorageError) -> BatchHeader? {
    do throws(StorageError) {
      var cursor = try self.cursor(from: position)
      return try cursor.peek()
    } catch {
      if error.damagedFile != nil { return nil }
      throw error
    }
  }
}

/// The headers of a segment's batches, but for those that are damaged.
struct SurvivingBatches {
  private var cursor: BatchCursor
  private let passesDamage: Bool
  private(set) var hasPassedDamage = false
  private static var chunkByteCount: Int { 65_536 }

  /// - Parameter passesDamage: else the first damaged one is thrown.
  init(of segment: Segment, from position: Int64 = 0, passesDamage: Bool = true) throws(StorageError) {
    self.passesDamage = passesDamage
    self.cursor = try segment.cursor(from: position, chunkByteCount: Self.chunkByteCount)
  }

  /// Nil at the end. `segment` is the one that it was made of.
  mutating func next(of segment: inout Segment) throws(StorageError) -> (header: BatchHeader, position: Int64)? {
    while true {
      let position = self.cursor.position
      do throws(StorageError) {
        guard let header = try self.cursor.next() else { return nil }
        return (header, position)
      } catch {
        guard error.damagedFile != nil, self.passesDamage else { throw error }
        self.hasPassedDamage = true
        guard let next = try segment.batch(behind: position) else { return nil }
        self.cursor = try segment.cursor(from: next.position, chunkByteCount: Self.chunkByteCount)
      }
    }
  }
}
