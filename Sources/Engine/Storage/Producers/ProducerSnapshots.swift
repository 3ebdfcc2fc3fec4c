import Base
import Environment
import LogCore
import Model

/// The producer snapshots of one log: the files in its directory, and those that wait for the next checkpoint.
struct ProducerSnapshots: Sendable {
  /// The encoded producer table of the log below `offset`.
  struct Pending: Sendable {
    let offset: Offset
    let bytes: [UInt8]
  }

  /// Ascending. They stay until a checkpoint has written them.
  private(set) var pending: [Pending] = []
  /// The offsets of the files, ascending.
  private var stored: [Offset]
  private let directory: String
  private let store: LogDirectory

  init(stored: [Offset], in directory: String, of store: LogDirectory) {
    self.stored = stored
    self.directory = directory
    self.store = store
  }

  var newestStored: Offset? { self.stored.last }
  /// Stored or pending; `.unknown` if there is none.
  var newest: Offset { max(self.stored.last ?? .unknown, self.pending.last?.offset ?? .unknown) }
  func hasStored(above offset: Offset) -> Bool { self.stored.contains { $0 > offset } }
  func isStored(_ offset: Offset) -> Bool { self.stored.contains(offset) }
  func has(_ offset: Offset) -> Bool { self.stored.contains(offset) || self.pending.contains { $0.offset == offset } }

  private var disk: any DiskPort { self.store.disk }
  private func path(_ offset: Offset) -> String { self.directory + "/" + LogFileName.name(offset, .producerSnapshot) }

  // MARK: Writing

  mutating func add(_ snapshot: Pending) { self.pending.insert(snapshot, at: self.pending.count { $0.offset < snapshot.offset }) }

  /// Writes the first snapshot of an empty log. Blocks. The caller syncs the directory.
  mutating func install(_ snapshot: Pending) throws(DiskError) {
    try SmallFile.replace(self.path(snapshot.offset), with: snapshot.bytes, on: self.disk)
    self.stored = [snapshot.offset]
  }

  /// What a checkpoint may remove once it has written the pending ones. The two newest stay, and those at the start of a segment, which
  /// truncations go back to.
  func obsolete(segmentBaseOffsets: Set<Offset>) -> [Offset] {
    (self.stored + self.pending.map { $0.offset }).ordered().dropLast(2).filter { !segmentBaseOffsets.contains($0) }
  }

  mutating func completeCheckpoint(written: Set<Offset>, removed: [Offset]) {
    self.pending.removeAll { written.contains($0.offset) }
    self.stored = Set(self.stored).union(written).subtracting(removed).ordered()
  }

  /// Writes the pending ones without a sync, for a log that is being closed.
  func writePending() throws(DiskError) {
    for snapshot in self.pending { try SmallFile.replace(self.path(snapshot.offset), with: snapshot.bytes, on: self.disk, synced: false) }
  }

  // MARK: Reading

  /// The table in the snapshot at `offset`. Nil if the file is missing or damaged; a damaged one is reported and removed.
  mutating func load(at offset: Offset, report: (StorageNotice) -> Void) throws(StorageError) -> ProducerTable? {
    let path = self.path(offset)
    do {
      guard let bytes = try SmallFile.read(path, on: self.disk) else {
        self.stored.removeAll { $0 == offset }
        return nil
      }
      return try ProducerSnapshot.decode(bytes, endOffset: offset)
    } catch {
      if let error = error as? DiskError, !error.isUnreadable { throw .disk(error) }
      report(.snapshotDiscarded(path: path, reason: "\(error)"))
      self.stored.removeAll { $0 == offset }
      try onDisk { () throws(DiskError) in try self.disk.removeFile(path) }
      return nil
    }
  }

  /// The table in the newest usable snapshot from `start` to `end`, both included.
  mutating func loadNewest(from start: Offset, through end: Offset, report: (StorageNotice) -> Void) throws(StorageError) -> ProducerTable?
  {
    while let newest = self.stored.last(where: { $0 <= end }), newest >= start {
      if let table = try self.load(at: newest, report: report) { return table }
    }
    return nil
  }

  // MARK: Removing

  /// Removes the files at such offsets, including those of pending snapshots that a checkpoint may just have written. These stay pending.
  mutating func removeFiles(where isObsolete: (Offset) -> Bool) throws(StorageError) {
    for offset in self.stored + self.pending.map({ $0.offset }) where isObsolete(offset) {
      let path = self.path(offset)
      try onDisk { () throws(DiskError) in if try self.disk.kind(of: path) != nil { try self.disk.removeFile(path) } }
    }
    self.stored.removeAll(where: isObsolete)
  }

  mutating func discardPending(where isObsolete: (Offset) -> Bool) { self.pending.removeAll { isObsolete($0.offset) } }

  /// Forgets the files below `offset` and returns their paths, for the caller to delete.
  mutating func takeFiles(below offset: Offset) -> [String] {
    defer { self.stored.removeAll { $0 < offset } }
    return self.stored.filter { $0 < offset }.map { self.path($0) }
  }
}
