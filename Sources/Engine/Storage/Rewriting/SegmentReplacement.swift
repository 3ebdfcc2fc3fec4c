import Environment
import LogCore
import Model

/// A segment that is to take the place of a run of closed ones: written and synced, under names that do not count yet.
///
/// ```
/// owner: beginReplacement(r)       lane: r.commit()
/// owner: completeReplacement(r)    lane: r.settle()    owner: endReplacement()
/// ```
/// `commit` leaves a marker file whose name says which offsets are replaced. While it is there an open of the log brings the replacement to
/// its end, whatever part of it a crash has left; without it the new files are nothing. So that a reader at any time, and a start after any
/// crash, finds the old segments or the new one, and never both.
public struct SegmentReplacement: Sendable {
  let segment: Segment
  /// Base offsets of the segments that go, ascending.
  let replaced: [Offset]
  /// Where the next segment begins.
  let endOffset: Offset
  let generation: UInt64
  let gate: SnapshotGate
  let directory: String
  let store: LogDirectory
  let topicPartition: TopicPartition
  /// Kafka cannot start beside a marker. In its protocol, the new log under its swap name is the marker.
  let usesSwapFiles: Bool
  var removesTombstones: Bool = false
  /// A repair has brought back abort markers that the transaction index lacks.
  var lacksTransactions: Bool = false
  /// A repair has shown that these leader epochs begin earlier than the log knew.
  var epochStarts: [LeaderEpoch: Offset] = [:]

  var outdatesSegmentList: Bool { self.replaced.count > 1 || self.segment.byteCount == 0 }
  var swapFiles: SwapFiles { SwapFiles(directory: self.directory, disk: self.store.disk, gate: self.gate) }

  var markerPath: String {
    if self.usesSwapFiles { return self.swapFiles.path(self.segment.baseOffset) }
    let offsets = self.segment.baseOffset..<self.endOffset
    return self.directory + "/" + LogFileName.replacementMarker(of: offsets, isSealed: self.segment.sealed != nil)
  }

  /// Makes sure that the log will have the new segment, and no other, after any crash from now on. Blocks, without the owner's lock. False:
  /// the log was truncated meanwhile.
  public func commit() throws(StorageError) -> Bool {
    // A recovery takes gaps for losses above the recovery point that it finds in the file.
    try self.store.checkpoints.write()
    var isCommitted = false
    do throws(DiskError) {
      try self.store.writeAhead.revoke(self.topicPartition)
      try self.gate.pass(self.generation) { () throws(DiskError) in
        if self.outdatesSegmentList, try SegmentListFile(of: self.topicPartition, in: self.store).remove() { try self.syncNames() }
        if self.usesSwapFiles {
          try self.swapFiles.commit(self.segment.baseOffset)
        } else {
          _ = try self.store.disk.open(self.markerPath, .create)
          try self.syncNames()
        }
        isCommitted = true
      }
    } catch { throw .disk(error) }
    return isCommitted
  }

  private func syncNames() throws(DiskError) {
    try self.gate.syncing { () throws(DiskError) in try self.store.syncDirectory(self.directory) }
  }

  /// Makes the new names durable, after which the marker is not needed. Blocks, without the owner's lock.
  public func settle() throws(DiskError) {
    try self.syncNames()
    try Self.remove(self.markerPath, self.store.disk)
  }

  /// Removes what was written, and the marker if there is one. Blocks.
  public func abandon() throws(DiskError) {
    if self.usesSwapFiles { try self.swapFiles.revoke(self.segment.baseOffset) }
    try Self.remove(self.markerPath, self.store.disk)
    // Also if it was gone: an attempt before this one may have come that far.
    try self.syncNames()
    try self.discard()
  }

  /// Removes what was written, and no marker: it was not begun. Blocks.
  public func discard() throws(DiskError) { for path in self.segment.paths { try Self.remove(path, self.store.disk) } }

  /// Removes a file that a truncation may remove at the same time.
  static func remove(_ path: String, _ disk: any DiskPort) throws(DiskError) {
    do throws(DiskError) { try disk.removeFile(path) } catch { if error.kind != .notFound { throw error } }
  }

  /// Brings replacements to their end that a stop of the process interrupted, and removes what is left of those that had not begun.
  ///
  /// - Parameter names: of the files in the directory.
  /// - Returns: whether there was any, so that the names are others now.
  static func finishAll(_ names: [String], in directory: String, on disk: any DiskPort) throws(DiskError) -> Bool {
    let markers = names.compactMap { LogFileName.replacement(marker: $0) }
    let cleaned = names.filter { $0.hasSuffix(LogFileName.cleanedSuffix) && LogFileName.isBrokerFile($0) }
    if markers.isEmpty && cleaned.isEmpty { return false }
    for (range, isSealed) in markers {
      for name in cleaned {
        let final = String(name.dropLast(LogFileName.cleanedSuffix.count))
        // Whichever of them are in place already: the others go over what they replace.
        if LogFileName.parse(final)?.offset == range.lowerBound { try disk.rename(directory + "/" + name, to: directory + "/" + final) }
      }
      let otherForm = LogFileName.name(range.lowerBound, isSealed ? .log : .sealedLog)
      for name in names {
        guard let (offset, kind) = LogFileName.parse(name), kind != .producerSnapshot, range.contains(offset),
          offset > range.lowerBound || name == otherForm
        else { continue }
        try disk.removeFile(directory + "/" + name)
      }
    }
    let begun = Set(markers.map { $0.offsets.lowerBound })
    for name in cleaned {
      let offset = LogFileName.parse(String(name.dropLast(LogFileName.cleanedSuffix.count)))?.offset
      if offset.map({ begun.contains($0) }) != true { try disk.removeFile(directory + "/" + name) }
    }
    if markers.isEmpty { return true }
    try disk.syncDirectory(directory)
    for (range, isSealed) in markers {
      try disk.removeFile(directory + "/" + LogFileName.replacementMarker(of: range, isSealed: isSealed))
    }
    return true
  }
}

extension PartitionLog {
  /// Takes note that a replacement is about to be committed: a truncation has to take it back. False if the log is not what it was when the
  /// new segment was written; it is to be abandoned then.
  public mutating func beginReplacement(_ replacement: SegmentReplacement) -> Bool {
    guard case .online = self.state, self.place(of: replacement) != nil else { return false }
    if replacement.outdatesSegmentList { self.segmentList.invalidate() }
    return self.replacement.begin(markerPath: replacement.markerPath)
  }

  /// Puts a committed replacement in its place. Returns the removal of the files that are left over, marked already; nil if the log was
  /// truncated or shortened meanwhile, so that it is to be abandoned.
  public mutating func completeReplacement(_ replacement: SegmentReplacement) throws(StorageError) -> SegmentRemoval? {
    if replacement.removesTombstones { self.store.checkpoints.countRemoval(in: self.topicPartition) }
    guard case .online = self.state, let place = self.place(of: replacement) else { return nil }
    let new = replacement.segment
    let old = self.segments.all[place]
    var segment = Segment(
      baseOffset: new.baseOffset, directory: self.directory, files: self.store.files, isNew: false, isSealed: new.sealed != nil,
      now: new.createdAt)
    segment.adopt(new, lastTouched: old.map { $0.lastTouched }.max() ?? new.lastTouched)
    var removal = SegmentRemoval(
      segments: [], byteCount: old.reduce(0) { $0 + $1.byteCount } - new.byteCount, delay: self.config.fileDeleteDelay,
      paths: old.dropFirst().flatMap { $0.paths } + old.prefix(1).map { $0.log.path }.filter { $0 != segment.log.path },
      disk: self.store.disk)
    do throws(DiskError) {
      if old.first?.log.path == segment.log.path { removal.nameless = try old.first?.log.open() }
      if replacement.usesSwapFiles {
        try removal.mark()
        try replacement.swapFiles.install(new.baseOffset)
      } else {
        for (from, to) in zip(new.paths, segment.paths).reversed() { try self.store.disk.rename(from, to: to) }
        try removal.mark()
      }
    } catch {
      // The marker stands: the next start finishes it.
      self.takeOffline("cannot swap in a rewritten segment: \(error)")
      throw .disk(error)
    }
    // The line of an index that is empty now would have the next start rebuild it.
    if old.first?.transactionIndex.mayHaveWrittenEntries == true, !segment.transactionIndex.hadEntries { self.segmentList.invalidate() }
    self.segments.replace(place, with: segment)
    if !replacement.epochStarts.isEmpty { self.epochs.moveStarts(to: replacement.epochStarts) }
    if replacement.lacksTransactions { try self.rebuildTransactionIndex(ofSegment: segment.baseOffset, reason: "it lacked a marker") }
    try self.producers.noteReplacement(from: segment.baseOffset, upTo: replacement.endOffset, in: &self.segments)
    return removal
  }

  /// Whether this one is still under way: no truncation has taken it back.
  public func isBeingReplaced(_ replacement: SegmentReplacement) -> Bool {
    guard case .online = self.state else { return false }
    return self.replacement.isUnderWay(markerPath: replacement.markerPath) && replacement.generation == self.gate.generation
  }

  /// The marker is gone, or is to be found by the next start.
  public mutating func endReplacement() {
    self.replacement.end()
    self.listSegments(syncedEnd: self.recoveryPoint)
  }

  private func place(of replacement: SegmentReplacement) -> Range<Int>? {
    guard replacement.generation == self.gate.generation else { return nil }
    return self.segments.place(of: replacement.replaced, from: replacement.segment.baseOffset, upTo: replacement.endOffset)
  }
}
