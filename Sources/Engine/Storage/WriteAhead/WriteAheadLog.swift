import Environment
import LogCore
import Model
import NIOCore
import Synchronization

/// Makes small appends to many partitions durable with one sync, by copying them into one file of the log directory.
///
/// The copies are read only by `WriteAheadReplay`, after a crash. They name byte positions, so whoever truncates or replaces a segment
/// must call `revoke` first. All methods block. After a failed sync the files are left as they are, for the next start.
public final class WriteAheadLog: Sendable {
  private struct Writer: Sendable {
    var machine: WriteAheadMachine
    let files: [any DiskFile]
    var writeback = WritebackPace()
    /// The last block's buffer, for the next.
    var spare: ByteBuffer?
  }
  private struct State: Sendable {
    var segments = LoggedSegments()
    /// These go into the next block, so concurrent truncations share a sync.
    var revocations: [WriteAheadFormat.Revocation] = []
    var failure: DiskError?
    var isClosed = false
  }

  /// What `commit` did.
  public struct Commit: Sendable {
    /// For each candidate. The others need a sync of their segments.
    public var isDurable: [Bool]
    public var byteCount = 0
    /// The files do not exist yet, or the active one is almost full.
    public var needsCheckpoint = true
    /// To be started on another thread, so that the next checkpoint has little left to write.
    public var writeback: Writeback?
  }

  public let config: WriteAheadConfig
  let marker: SyncedMarker
  private let disk: any DiskPort
  private let names: DirectoryNames
  private let limit: OpenFileLimit
  private let mutant: EngineMutant?
  // In lock order. Only `state` is never held across a sync.
  private let checkpointing = Mutex<Void>(())
  private let writer = Mutex<Writer?>(nil)
  private let state = Mutex(State())

  init(_ config: WriteAheadConfig, disk: any DiskPort, names: DirectoryNames, limit: OpenFileLimit, mutant: EngineMutant?) {
    (self.config, self.disk, self.names, self.limit, self.mutant) = (config, disk, names, limit, mutant)
    self.marker = SyncedMarker(disk: disk, names: names)
  }

  /// The first failed sync. The log directory must go offline.
  public var failure: DiskError? { self.state.withLock { $0.failure } }
  public var isEmpty: Bool { self.state.withLock { $0.segments.count == 0 } }

  // MARK: Blocks

  /// Copies and syncs as many of the flushes as there is room for. Throws only `failure`.
  public func commit(_ candidates: [WriteAheadCandidate]) throws(DiskError) -> Commit {
    try self.writer.withLock { writer throws(DiskError) in
      var commit = Commit(isDurable: [Bool](repeating: false, count: candidates.count))
      var block = Self.beginBlock(&writer)
      defer { if block.capacity <= 1 << 20 { writer?.spare = block } }
      guard let sequence = writer?.machine.sequence, var free = writer?.machine.freeByteCount else { return commit }
      // The candidate whose segment has the most to write.
      var largest: (index: Int, range: Range<Int64>) = (0, 0..<0)
      for (index, candidate) in candidates.enumerated() {
        let (needed, start) = (candidate.byteCount + WriteAheadFormat.overhead(of: candidate.partition), block.writerIndex)
        guard needed <= free, candidate.writeEntry(to: &block), let written = self.register(candidate, sequence: sequence) else {
          block.moveWriterIndex(to: start)
          continue
        }
        free -= needed
        commit.byteCount += candidate.byteCount
        commit.isDurable[index] = true
        let range = WritebackPace.range(from: written, upTo: candidate.position + Int64(candidate.byteCount))
        if range.count > largest.range.count { largest = (index, range) }
      }
      do throws(DiskError) {
        if commit.isDurable.contains(true) { try self.writeBlock(&block, hasEntries: true, &writer) }
        if writer?.writeback.noteCommit(hasRange: !largest.range.isEmpty) == true {
          let (candidate, range) = (candidates[largest.index], largest.range)
          self.state.withLock { $0.segments.noteWriteback(of: candidate, upTo: range.upperBound) }
          commit.writeback = Writeback(file: candidate.file, range: range)
        }
      } catch {
        if self.failure != nil { throw error }
        // The disk may be full. The records are in their segments already.
        commit = Commit(isDurable: candidates.map { _ in false })
      }
      commit.needsCheckpoint = writer?.machine.isAlmostFull == true
      return commit
    }
  }

  /// Comes after the read, and checks under the lock: either this sees a truncation, or the truncation's `revoke` sees this.
  private func register(_ candidate: WriteAheadCandidate, sequence: UInt64) -> Int64? {
    self.state.withLock { state -> Int64? in
      candidate.isCurrent ? state.segments.add(candidate, sequence: sequence, limit: self.limit) : nil
    }
  }

  /// Syncs the partition's segments, and durably cancels its entries. Does nothing if it has none of `topicID`; nil is any topic.
  func revoke(_ partition: TopicPartition, topicID: KafkaUUID? = nil) throws(DiskError) {
    let segments = self.state.withLock { $0.segments[partition] }
    guard segments.contains(where: { topicID == nil || $0.topicID == topicID }), let sequence = segments.map({ $0.sequence }).max(),
      !self.makes(.replaysRevokedEntries)
    else { return }
    try self.sync(segments)
    let revocation = WriteAheadFormat.Revocation(partition: partition, sequence: sequence)
    self.state.withLock { if !$0.revocations.contains(revocation) { $0.revocations.append(revocation) } }
    try self.writer.withLock { writer throws(DiskError) in
      guard self.state.withLock({ $0.revocations.contains(revocation) }) else { return }
      var block = Self.beginBlock(&writer)
      try self.writeBlock(&block, hasEntries: false, &writer)
    }
  }

  private static func beginBlock(_ writer: inout Writer?) -> ByteBuffer {
    var block = writer?.spare.take() ?? ByteBuffer()
    if let sequence = writer?.machine.beginBlock(), let generation = writer?.machine.generation {
      WriteAheadFormat.beginBlock(generation: generation, sequence: sequence, in: &block)
    }
    return block
  }

  private func writeBlock(_ block: inout ByteBuffer, hasEntries: Bool, _ writer: inout Writer?) throws(DiskError) {
    let (revocations, failure, isClosed) = self.state.withLock { ($0.revocations, $0.failure, $0.isClosed) }
    if let failure { throw failure }
    guard !isClosed, let machine = writer?.machine, let file = writer?.files[machine.activeFile] else {
      throw DiskError(.readOnly, operation: "write to the closed write-ahead log of", path: self.names.path)
    }
    WriteAheadFormat.endBlock(&block, revocations: revocations)
    if hasEntries, let range = machine.rangeToFill(forBlockOf: block.readableBytes) {
      try file.write(ByteBuffer(repeating: 0, count: range.count), at: Int64(range.lowerBound))
      writer?.machine.filled(range)
    }
    try file.write(block, at: Int64(machine.position))
    if !self.makes(.leavesWriteAheadUnsynced) { try self.syncing { () throws(DiskError) in try file.sync() } }
    writer?.machine.blockWasSynced(byteCount: block.readableBytes)
    if revocations.isEmpty { return }
    self.state.withLock { state in
      state.revocations.removeFirst(revocations.count)
      for revocation in revocations { state.segments.remove(revocation.partition, through: revocation.sequence) }
    }
  }

  // MARK: Checkpoints

  /// Creates the files if there are none, and returns nil. Otherwise switches files; `completeCheckpoint` has to follow.
  ///
  /// `seed` becomes the first generation. It must be random, so that no record can pass for a block when its file is reused.
  public func beginCheckpoint(seed: @autoclosure () -> UInt64) throws(DiskError) -> WriteAheadMachine.Checkpoint? {
    try self.checkpointing.withLock { _ throws(DiskError) in
      guard self.config.isEnabled, !self.state.withLock({ $0.isClosed }) else { return nil }
      if let checkpoint = self.writer.withLock({ $0?.machine.beginCheckpoint() }) { return checkpoint }
      try self.marker.upgrade()
      let machine = WriteAheadMachine(fileByteCount: self.config.fileByteCount, generation: seed())
      var files: [any DiskFile] = []
      for name in LogDirectoryFile.writeAheadLogs {
        let file = try self.disk.open(self.names.path + "/" + name, .create)
        try self.reset(file, generation: machine.generation &+ UInt64(files.count))
        files.append(file)
      }
      try self.names.sync()
      self.writer.withLock { [files] in $0 = Writer(machine: machine, files: files) }
      return nil
    }
  }

  /// Syncs the segments and frees the checkpoint's file, while commits go on in the other.
  public func completeCheckpoint(_ checkpoint: WriteAheadMachine.Checkpoint, in store: LogDirectory) throws(DiskError) {
    try self.checkpointing.withLock { _ throws(DiskError) in
      guard let file = self.writer.withLock({ $0?.files[checkpoint.file] }) else { return }
      let segments = self.state.withLock { $0.segments }
      // Closes files, so not under a lock that commits need.
      defer { withExtendedLifetime(segments) {} }
      if !self.makes(.reusesWriteAheadEarly) { try self.syncAll(segments, in: store) }
      if self.state.withLock({ $0.isClosed }) { return }
      // On a full copy-on-write file system, the header can be written only after deleted segments are closed.
      self.state.withLock { $0.segments.releaseFiles(through: checkpoint.sequence) }
      try self.reset(file, generation: checkpoint.nextGeneration)
      self.state.withLock { $0.segments.removeAll(through: checkpoint.sequence) }
      self.writer.withLock { $0?.machine.completeCheckpoint() }
    }
  }

  /// Makes the partition's segments durable by themselves, as far as they have entries.
  func syncSegments(of partition: TopicPartition) throws(DiskError) { try self.sync(self.state.withLock { $0.segments[partition] }) }

  /// Stops writing and leaves the files for the next start.
  func abandon() { self.state.withLock { $0.isClosed = true } }

  /// Syncs the segments and removes the files.
  func close(in store: LogDirectory) throws(DiskError) {
    self.abandon()
    try self.checkpointing.withLock { _ throws(DiskError) in
      self.writer.withLock { $0 = nil }
      try self.syncAll(self.state.withLock { $0.segments }, in: store, separatelyUpTo: 0)
      if let failure = self.failure { throw failure }
      try WriteAheadReplay.removeFiles(self.names, on: self.disk)
      self.state.withLock { $0.segments = LoggedSegments() }
    }
  }

  private func reset(_ file: any DiskFile, generation: UInt64) throws(DiskError) {
    if let failure = self.failure { throw failure }
    try file.write(WriteAheadFormat.header(generation: generation), at: 0)
    try self.syncing { () throws(DiskError) in try file.sync() }
  }

  /// Separate syncs delay the commits beside them less than one large sync does.
  private func syncAll(_ segments: LoggedSegments, in store: LogDirectory, separatelyUpTo count: Int = 32) throws(DiskError) {
    if segments.count > count, store.trustsFileSystemSync, store.syncFileSystem() { return }
    try self.sync(segments.all)
  }

  private func sync(_ segments: [LoggedSegments.Item]) throws(DiskError) {
    for segment in segments {
      try segment.gate.syncing { () throws(DiskError) in try self.syncing { () throws(DiskError) in try segment.file?.sync() } }
    }
  }

  /// Runs a sync of this log, or of segments that may have entries. If one fails, the entries may be the only durable copy.
  func syncing(_ sync: () throws(DiskError) -> Void) throws(DiskError) {
    guard self.config.isEnabled else { return try sync() }
    do throws(DiskError) { try sync() } catch {
      if !error.isTransient { self.state.withLock { $0.failure = $0.failure ?? error } }
      throw error
    }
    if let failure = self.failure { throw failure }
  }

  private func makes(_ mutant: EngineMutant) -> Bool {
    #if APUS_MUTANTS
      return self.mutant == mutant
    #else
      return false
    #endif
  }
}

extension DiskFile {
  func write(_ buffer: ByteBuffer, at position: Int64) throws(DiskError) {
    try buffer.withUnsafeReadableBytes { (bytes) throws(DiskError) in try self.write(bytes, at: position) }
  }
}
