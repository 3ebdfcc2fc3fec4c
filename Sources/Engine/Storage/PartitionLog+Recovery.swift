import Base
import Environment
import LogCore
import Model
import Records

extension PartitionLog {
  /// Checks everything from the recovery point on, as nothing behind it is known to have reached the disk, and cuts the log
  /// before the first bad batch.
  mutating func recover(rebuildingEpochs: Bool, report: inout RecoveryReport) throws(StorageError) {
    let point = rebuildingEpochs ? self.segments.baseOffset : report.recoveryPoint
    self.durability.beginRecovery(at: min(report.recoveryPoint, point))
    let gapsEnd = self.store.checkpoints.gapsEnd(of: self.topicPartition)
    let shortSegmentsEnd = self.store.checkpoints.shortSegmentsEnd(of: self.topicPartition)
    var first = self.segments.index(for: point)
    // What a failed write left at the end of a segment was cut off, and the cut may be lost where the next segment was begun after it.
    if first > 0, self.segments[first].baseOffset == point { first -= 1 }
    let epochsEnd = max(point, self.segments[first].baseOffset)
    // All of it is read again: what the checkpoint says may be of records that an emptied log had before.
    var epochs = point <= self.segments.baseOffset ? LeaderEpochCache() : self.leaderEpochs
    epochs.truncate(toEnd: epochsEnd)
    var scanner = SegmentScanner(isCredulous: self.store.makes(.recoversUnchecked))
    var hasChanged = false
    var index = first
    while index < self.segments.count {
      if self.segments[index].sealed != nil {
        try self.segments.recoverSealed(index)
        if self.logEndOffset > epochsEnd { try self.readEpochs(of: index, into: &epochs, report: &report) }
        index += 1
        continue
      }
      let scan = try self.segments.recover(index, from: point, gapsEnd: gapsEnd, scanner: &scanner, epochs: &epochs, report: &report)
      let countBefore = self.segments.count
      if scan.defect != nil {
        hasChanged = true
        // One that goes on where this one ends lacks nothing: it was begun after a write here had failed.
        if index == self.segments.activeIndex || self.segments[index + 1].baseOffset != scan.nextOffset {
          try self.dropSegments(after: index, reason: "the previous segment was truncated", report: &report)
        }
      } else if index + 1 < self.segments.count, self.segments[index + 1].baseOffset > shortSegmentsEnd,
        self.segments[index + 1].baseOffset != scan.nextOffset
      {
        // Whole batches at the end of a file can be lost without a trace in it. Below a known end compaction has left gaps.
        try self.dropSegments(after: index, reason: "it does not start where the previous segment ends", report: &report)
      }
      hasChanged = hasChanged || self.segments.count < countBefore
      report.logEndOffset = self.logEndOffset
      if index < self.segments.activeIndex { try self.segments.complete(index) }
      index += 1
    }
    self.epochs.replace(with: epochs)
    if self.logEndOffset < report.recoveryPoint {
      report.notices.append(
        .syncedDataMissing(path: self.directory, recoveryPoint: report.recoveryPoint, logEndOffset: self.logEndOffset))
    }
    // A snapshot beyond the end tells of batches that are lost. Removed before the directory is synced: it must not come back.
    let end = self.logEndOffset
    if self.producers.snapshots.hasStored(above: end) {
      hasChanged = true
      try self.producers.snapshots.removeFiles { $0 > end }
    }
    // What was read is durable since the directory was opened, unless an attempt before this one changed it: see `syncRetried`. What was
    // changed here is made so now: a loss of power must not bring back what was cut off, once something else has taken its place.
    if hasChanged { try self.syncRecovered(from: first) }
  }

  private mutating func readEpochs(of index: Int, into epochs: inout LeaderEpochCache, report: inout RecoveryReport) throws(StorageError) {
    var batches = try SurvivingBatches(of: self.segments[index])
    while let (header, _) = try self.segments.next(&batches, in: index) {
      if header.partitionLeaderEpoch > epochs.latestEpoch ?? .unknown {
        epochs.assign(header.partitionLeaderEpoch, startOffset: header.baseOffset)
      }
    }
    if batches.hasPassedDamage { report.damagedSealedOffsets = self.segments[index].baseOffset..<self.logEndOffset }
  }

  private mutating func dropSegments(after index: Int, reason: String, report: inout RecoveryReport) throws(StorageError) {
    while self.segments.activeIndex > index {
      report.removedByteCount += self.segments.active.byteCount
      report.notices.append(.segmentRemoved(path: self.segments.active.log.path, reason: reason))
      try self.segments.removeLast()
    }
  }

  /// Makes durable whatever an earlier attempt to open or make the log in this process left behind. That one may have failed between a
  /// cut and its sync, and what it cut looks whole to the next.
  mutating func syncRetried() throws(StorageError) {
    try self.syncRecovered(from: 0)
    let metadata = self.directory + "/" + LogFileName.partitionMetadata
    try onDisk { () throws(DiskError) in
      if try self.store.disk.kind(of: metadata) != nil { try self.store.disk.open(metadata, .readWrite).sync() }
    }
  }

  private mutating func syncRecovered(from first: Int) throws(StorageError) {
    try onDisk { () throws(DiskError) in
      for index in first..<self.segments.count { try self.segments[index].log.open().sync() }
      try self.store.disk.syncDirectory(self.directory)
      try self.store.names.sync()
    }
  }
}

/// Reads segments batch by batch and verifies their checksums.
struct SegmentScanner {
  private static var windowByteCount: Int { 1 << 20 }
  /// A deliberate bug.
  private let isCredulous: Bool
  private var window: [UInt8] = []
  private var windowStart: Int64 = 0
  private var windowCount = 0

  init(isCredulous: Bool) { self.isCredulous = isCredulous }

  /// Checks a segment from the last indexed batch below the recovery point on and makes its indexes anew from there.
  ///
  /// - Parameter syncedEnd: what is not whole below this offset was damaged after it had been synced. It is passed over.
  /// - Parameter presumedEnd: at least `syncedEnd`. Up to here, damage is passed over if an intact batch follows it.
  mutating func scan(
    _ segment: inout Segment, recoveryPoint: Offset, syncedEnd: Offset, presumedEnd: Offset, gapsEnd: Offset,
    epochs: inout LeaderEpochCache, interval: Int, report: inout RecoveryReport
  ) throws(StorageError) -> RecoveryScan {
    var scan = try Self.start(in: &segment, recoveryPoint: recoveryPoint, gapsEnd: gapsEnd, interval: interval, report: &report)
    segment.trustedFrom = min(segment.trustedFrom, scan.validEnd)
    let file = try onDisk { () throws(DiskError) in try segment.log.open() }
    // What the window holds is of the segment before.
    self.windowCount = 0
    // Of thousands of logs most have next to nothing to be checked.
    let needed = min(Int(segment.byteCount - scan.validEnd), Self.windowByteCount)
    if self.window.count < needed { self.window = [UInt8](repeating: 0, count: needed) }
    while scan.validEnd < segment.byteCount {
      if let defect = scan.defect {
        if let format = try onDisk({ () throws(DiskError) in try SegmentOutline.oldFormat(of: file, at: scan.validEnd) }) {
          throw .invalidFile(path: segment.log.path, reason: "message format \(format) at byte \(scan.validEnd) is not supported")
        }
        guard scan.nextOffset < presumedEnd else { break }
        let (position, offset) = (scan.validEnd, scan.nextOffset)
        let possible = offset...max(offset, segment.baseOffset + Int64(Int32.max))
        // What comes next begins there at the latest, unless more is damaged.
        let next = try self.batch(
          behind: position, within: possible, expectedBy: max(presumedEnd, gapsEnd), of: file, end: segment.byteCount)
        if next == nil, offset >= syncedEnd { break }
        scan.resume(at: next?.position ?? segment.byteCount, nextOffset: next?.header.baseOffset ?? syncedEnd)
        segment.trustedFrom = scan.validEnd
        try segment.markTimeIndex()
        report.notices.append(
          .syncedDataDamaged(path: segment.log.path, position: position, offsets: offset..<scan.nextOffset, defect: defect))
        // For those who read on from here.
        if let next { segment.offsetIndex.append(OffsetIndexEntry(offset: next.header.lastOffset, position: next.position)) }
        continue
      }
      let position = scan.validEnd
      let header = try self.header(at: position, of: file, end: segment.byteCount)
      guard let total = scan.offer(header.map { RecoveryScan.Header($0) }, remaining: segment.byteCount - position), let header else {
        continue
      }
      let matches = try self.checksum(of: file, at: position, byteCount: total) == header.crc || self.isCredulous
      report.scannedByteCount += total
      scan.accept(RecoveryScan.Header(header), byteCount: total, checksumMatches: matches)
      guard matches else { continue }
      segment.note(header, at: position, interval: interval)
      if header.partitionLeaderEpoch > epochs.latestEpoch ?? .unknown {
        epochs.assign(header.partitionLeaderEpoch, startOffset: header.baseOffset)
      }
    }
    return scan
  }

  /// Where the scan begins: the indexes keep their entries up to there, if they can be trusted, and lose the others.
  private static func start(
    in segment: inout Segment, recoveryPoint: Offset, gapsEnd: Offset, interval: Int, report: inout RecoveryReport
  ) throws(StorageError) -> RecoveryScan {
    let fromStart = RecoveryScan(
      segmentBaseOffset: segment.baseOffset, position: 0, nextOffset: segment.baseOffset, wholeFrom: gapsEnd)
    guard recoveryPoint > segment.baseOffset else {
      segment.resetIndexes()
      return fromStart
    }
    do throws(StorageError) {
      // Synced before the recovery point passed them: what is not whole was damaged otherwise.
      try segment.offsetIndex.truncate { $0.offset < recoveryPoint }
      guard try segment.offsetIndex.isAscending() else {
        throw StorageError.corrupt(path: segment.offsetIndex.slot.path, position: 0, reason: "its entries are out of order")
      }
      let last = try segment.offsetIndex.last()
      try segment.truncateTimeIndex(after: last)
      guard try segment.timeIndex.isAscending() else {
        throw StorageError.corrupt(path: segment.timeIndex.slot.path, position: 0, reason: "its entries are out of order")
      }
      var pacing = IndexPacing()
      if let time = try segment.timeIndex.last() { (pacing.maxTimestamp, pacing.offsetOfMaxTimestamp) = (time.timestamp, time.offset) }
      segment.resetTimes(pacing)
      segment.mayLackTimes = try segment.isTimeIndexMarked()
      guard let last else { return fromStart }
      var cursor = try segment.cursor(from: last.position)
      // The first batch has no entry; zeros, which a loss of power leaves, would pass for one.
      guard last.position > 0, last.position < segment.byteCount, let header = try cursor.peek(), header.lastOffset == last.offset else {
        throw StorageError.corrupt(path: segment.offsetIndex.slot.path, position: 0, reason: "its last entry does not point to its batch")
      }
      return RecoveryScan(
        segmentBaseOffset: segment.baseOffset, position: last.position, nextOffset: header.baseOffset, wholeFrom: gapsEnd)
    } catch {
      guard let (path, reason) = error.damage else { throw error }
      // An index gets its file with its first entry, and a smaller segment has none.
      if segment.byteCount > interval { report.notices.append(.indexRebuilt(path: path, reason: reason)) }
      segment.resetIndexes()
      return fromStart
    }
  }

  /// The next whole batch behind something damaged: where its length leads, or else wherever one begins. Records may have batches in them.
  /// Those with impossible offsets are none of the log's, and one that comes later than expected counts only if no other is found, and
  /// its successor follows.
  private mutating func batch(
    behind damage: Int64, within offsets: ClosedRange<Offset>, expectedBy latest: Offset, of file: any DiskFile, end: Int64
  ) throws(StorageError) -> (position: Int64, header: BatchHeader)? {
    if let damaged = try self.header(at: damage, of: file, end: end), damaged.totalByteCount >= BatchHeader.byteCount {
      let next = damage + Int64(damaged.totalByteCount)
      if next == end { return nil }
      if let header = try self.wholeHeader(at: next, within: offsets, of: file, end: end) { return (next, header) }
    }
    var late: (position: Int64, header: BatchHeader)?
    var position = damage + 1
    while end - position >= Int64(BatchHeader.byteCount) {
      if !self.covers(position, BatchHeader.byteCount) { try self.fill(from: position, of: file) }
      guard self.covers(position, BatchHeader.byteCount) else { return late }
      let candidates = Int(position - self.windowStart)...(self.windowCount - BatchHeader.byteCount)
      guard let candidate = candidates.first(where: { self.window[$0 + BatchHeader.magicPosition] == 2 }) else {
        position = self.windowStart + Int64(candidates.upperBound) + 1
        continue
      }
      position = self.windowStart + Int64(candidate)
      if let header = try self.wholeHeader(at: position, within: offsets, of: file, end: end) {
        if header.baseOffset <= latest { return (position, header) }
        if late == nil, try self.hasSuccessor(header, at: position, of: file, end: end) { late = (position, header) }
      }
      position += 1
    }
    return late
  }

  /// Whether the log goes on behind the batch, or ends there.
  private mutating func hasSuccessor(
    _ header: BatchHeader, at position: Int64, of file: any DiskFile, end: Int64
  ) throws(StorageError) -> Bool {
    let next = position + Int64(header.totalByteCount)
    guard next < end else { return true }
    return try self.header(at: next, of: file, end: end).map { $0.magic == 2 && $0.baseOffset == header.nextOffset } ?? false
  }

  /// The header of the batch there, if that is whole.
  private mutating func wholeHeader(
    at position: Int64, within offsets: ClosedRange<Offset>, of file: any DiskFile, end: Int64
  ) throws(StorageError) -> BatchHeader? {
    guard let header = try self.header(at: position, of: file, end: end), header.magic == 2, offsets.contains(header.baseOffset),
      header.lastOffsetDelta >= 0, header.totalByteCount >= BatchHeader.byteCount, Int64(header.totalByteCount) <= end - position,
      try self.checksum(of: file, at: position, byteCount: Int64(header.totalByteCount)) == header.crc
    else { return nil }
    return header
  }

  // MARK: Reading

  private mutating func fill(from position: Int64, of file: any DiskFile) throws(StorageError) {
    self.windowStart = position
    var failure: DiskError?
    self.windowCount = self.window.withUnsafeMutableBytes { buffer in
      do throws(DiskError) { return try file.read(into: buffer, at: position) } catch {
        failure = error
        return 0
      }
    }
    if let failure { throw .disk(failure) }
  }

  private func covers(_ position: Int64, _ count: Int) -> Bool {
    position >= self.windowStart && position + Int64(count) <= self.windowStart + Int64(self.windowCount)
  }

  private mutating func header(at position: Int64, of file: any DiskFile, end: Int64) throws(StorageError) -> BatchHeader? {
    guard end - position >= Int64(BatchHeader.byteCount) else { return nil }
    if !self.covers(position, BatchHeader.byteCount) { try self.fill(from: position, of: file) }
    guard self.covers(position, BatchHeader.byteCount) else { return nil }
    let offset = Int(position - self.windowStart)
    return self.window.withUnsafeBytes { BatchHeader(reading: UnsafeRawBufferPointer(rebasing: $0[offset...])) }
  }

  /// The CRC-32C of the batch at `position`, read in pieces if it is larger than the window.
  private mutating func checksum(of file: any DiskFile, at position: Int64, byteCount: Int64) throws(StorageError) -> UInt32 {
    var (crc, done) = (UInt32(0), position + Int64(BatchHeader.crcCoverageStart))
    let end = position + byteCount
    while done < end {
      if !self.covers(done, Int(min(end - done, Int64(Self.windowByteCount)))) { try self.fill(from: done, of: file) }
      let offset = Int(done - self.windowStart)
      let count = min(self.windowCount - offset, Int(end - done))
      // The file ended in the middle: it is shorter than it was a moment ago.
      guard count > 0 else { return ~crc }
      crc = self.window.withUnsafeBytes {
        CRC32C.checksum(UnsafeRawBufferPointer(rebasing: $0[offset..<offset + count]), continuing: crc)
      }
      done += Int64(count)
    }
    return crc
  }
}

extension RecoveryScan.Header {
  init(_ header: BatchHeader) {
    self.init(
      baseOffset: header.baseOffset, batchLength: header.batchLength, magic: header.magic, lastOffsetDelta: header.lastOffsetDelta)
  }
}
