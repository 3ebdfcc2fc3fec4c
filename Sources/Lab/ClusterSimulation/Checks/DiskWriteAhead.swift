import LogCore
import Model
import NIOCore
import Storage
import VirtualWorld

/// The entries of a node's write-ahead logs that would survive a power loss now.
struct DiskWriteAhead {
  private let entries: [WriteAheadEntry]

  init(_ disk: FaultyDisk, logDirectories: [String]) {
    self.entries = logDirectories.flatMap { directory -> [WriteAheadEntry] in
      [[LogDirectoryFile.pendingWriteAhead], LogDirectoryFile.writeAheadLogs].flatMap { names -> [WriteAheadEntry] in
        let files = names.compactMap { disk.durableContents(of: "\(directory)/\($0)") }
        return files.count == names.count ? WriteAheadFormat.decode(files, searchesPastDamage: false)?.entries ?? [] : []
      }
    }
  }

  var isEmpty: Bool { self.entries.isEmpty }

  /// How far the entries continue, without a gap, a log whose segments end at `offset`. A compacted log has gaps.
  func endOffset(of partition: TopicPartition, from offset: Offset, allowsGaps: Bool = false) -> Offset {
    self.entries.reduce(offset) { end, entry in
      guard entry.partition == partition, let first: Int64 = entry.bytes.getInteger(at: 0), allowsGaps || Offset(first) <= end
      else { return end }
      return max(end, entry.endOffset)
    }
  }
}
