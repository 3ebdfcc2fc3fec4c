import Base
import Environment
import Synchronization

/// A disk in memory that keeps exactly the promises of `DiskPort`, and breaks where it is told to.
///
/// `losePower` forgets what was not synced, torn at arbitrary bytes; `killProcess` forgets nothing. Everything follows from the
/// seed and the order of the calls, so that a failure can be repeated. Files opened before either of them are dead afterwards.
public final class FaultyDisk: DiskPort {
  fileprivate struct State: Sendable {
    var system = VirtualFileSystem()
    var generator: SeededGenerator
    var faults: [DiskFault] = []
    var capacity = Int.max
    var reportedSpace: DiskSpace?
    var isReadOnly = false
    /// Counts the lives of the machine: a file or lock of an earlier one is dead.
    var life: UInt64 = 0
    var changesUntilPowerFailure: Int?
    var onPowerFailure: (@Sendable () -> Void)?
    var isOff = false
    var locks: [String: UInt64] = [:]
    var nextLock: UInt64 = 0
    var changeCount = 0
    var bytesWritten = 0
    var syncCount = 0
    /// Top-level directories that are file systems of their own.
    var mounts: [String] = []
    var failedMount: String?
    /// Files and directories at any depth that are file systems of their own.
    var mountPoints: [Int] = []
    /// Nodes whose writeback failed outside their own sync, which has yet to report that.
    var unreportedErrors: Set<Int> = []
    var hasFileSystemError = false
    /// Pages of files that cannot be read, by node.
    var lostPages: [Int: Set<Int64>] = [:]
  }
  private static var pageByteCount: Int64 { 4096 }
  private let state: Mutex<State>
  public let probe = DiskProbe()
  /// Disks with the same one cannot be told apart.
  public let serialNumber: Atomic<Int> = Atomic(0)

  public init(seed: UInt64) { self.state = Mutex(State(generator: SeededGenerator(seed: seed))) }

  // MARK: Trouble

  /// The power goes, and comes back.
  ///
  /// - Parameter flippingBits: of the writes to logs and their indexes that were not synced and survive, some have a bit that is wrong.
  public func losePower(modes: [LossMode] = LossMode.allCases, flippingBits: Bool = false) {
    self.state.withLock { state in
      if flippingBits { state.system.flipBits(&state.generator) }
      state.system.losePower(&state.generator, modes: modes)
      state.restart()
    }
  }

  /// An empty disk takes its place. No process runs.
  public func replace() {
    self.state.withLock { state in
      state.system = state.system.successor
      state.restart()
    }
  }

  /// Forgets everything, for good: nobody uses it any more.
  public func erase() { self.state.withLock { $0.system = $0.system.successor } }

  /// The process is killed (`kill -9`) and another takes its place: what was written is there, locks are free.
  public func killProcess() { self.state.withLock { $0.restart() } }

  /// The power goes during the `count`-th change from now: that one may be done in part, every later call fails until `losePower`, or
  /// `killProcess` if it was only the process that ended.
  ///
  /// - Parameter then: runs at that moment, in the middle of the call, and must not use the disk.
  public func failPower(afterChanges count: Int, then: (@Sendable () -> Void)? = nil) {
    self.state.withLock { state in (state.changesUntilPowerFailure, state.onPowerFailure) = (count, then) }
  }

  /// Forgets a failure of the power that was to come.
  public func keepPower() { self.state.withLock { state in (state.changesUntilPowerFailure, state.onPowerFailure) = (nil, nil) } }

  /// The power has gone, and `losePower` or `killProcess` has not come yet.
  public var isOff: Bool { self.state.withLock { $0.isOff } }

  /// The changes that were made so far: for choosing a moment to fail in.
  public var changeCount: Int { self.state.withLock { $0.changeCount } }
  /// The bytes that were written to files so far.
  public var bytesWritten: Int { self.state.withLock { $0.bytesWritten } }

  /// The syncs of files, directories and file systems so far.
  public var syncCount: Int { self.state.withLock { $0.syncCount } }

  /// Makes each of these top-level directories a file system of its own: a sync of one does not cover the others.
  public func setMounts(_ directories: [String]) { self.state.withLock { $0.mounts = directories } }

  /// Makes an existing file or directory a mount point of another file system.
  public func mount(at path: String) {
    self.state.withLock { state in if let node = state.system.find(path) { state.mountPoints.append(node) } }
  }

  /// Loses the unsynced writes of a file, as a failed background writeback does. The next sync of the file fails, and so does the next sync
  /// of the file system.
  public func failWriteback(of path: String) {
    self.state.withLock { state in
      guard let node = state.system.find(path) else { return }
      state.failWriteback(of: node)
      state.hasFileSystemError = true
    }
  }

  /// Every call on a path in this top-level directory fails with an I/O error. Nil ends the failure.
  public func setFailedMount(_ directory: String?) { self.state.withLock { $0.failedMount = directory } }

  public func inject(_ fault: DiskFault) { self.state.withLock { $0.faults.append(fault) } }

  /// Whether calls of now may fail, or such that come.
  public var isInTrouble: Bool {
    self.state.withLock { state in
      !state.faults.isEmpty || state.capacity != .max || state.isReadOnly || state.failedMount != nil || !state.unreportedErrors.isEmpty
    }
  }

  /// What was injected and has not happened yet does not happen.
  public func makeWell() { self.state.withLock { state in (state.faults, state.capacity, state.isReadOnly) = ([], .max, false) } }

  /// Bytes all files together may hold. A write that does not fit is done up to there, and fails.
  public func setCapacity(_ byteCount: Int) { self.state.withLock { $0.capacity = byteCount } }
  /// What `space` returns while no capacity is set, as on a volume that is shared with other files. It fails no write.
  public func setReportedSpace(_ space: DiskSpace?) { self.state.withLock { $0.reportedSpace = space } }
  public func setReadOnly(_ isReadOnly: Bool) { self.state.withLock { $0.isReadOnly = isReadOnly } }
  public var usedByteCount: Int { self.state.withLock { $0.system.usedByteCount } }

  /// Flips bits of a byte where it lies.
  public func corrupt(_ path: String, at position: Int, flipping mask: UInt8 = 1) {
    self.state.withLock { state in
      if let node = state.system.find(path) { state.system.corrupt(node, at: position, flipping: mask) }
    }
  }

  /// The device cannot read the page that holds the byte any more, until it is written to.
  public func losePage(of path: String, at position: Int) {
    self.state.withLock { state in
      if let node = state.system.find(path) { state.lostPages[node, default: []].insert(Int64(position) / Self.pageByteCount) }
    }
  }

  /// The contents of a file, for a test to look at.
  public func contents(of path: String) -> [UInt8]? {
    self.state.withLock { state in state.system.find(path).flatMap { state.system.file($0)?.contents } }
  }

  /// What would be left of a file if the power went now and nothing that was not synced survived; nil if its name would not.
  public func durableContents(of path: String) -> [UInt8]? { self.look(at: path, durable: true)?.bytes }

  /// A file's bytes, and what tells whether those that were seen before are still the first of them.
  public struct Look: Sendable {
    public var bytes: [UInt8]
    /// As long as it is the same, nothing else was done to the file than that bytes came behind. Never the same of two files.
    public var edition: UInt64
  }

  /// - Parameter durable: what would be left of it if the power went now and nothing that was not synced survived.
  public func look(at path: String, durable: Bool) -> Look? {
    self.state.withLock { state in
      let node = durable ? state.system.durableFile(path) : state.system.find(path)
      return node.flatMap { state.system.file($0) }.map { file in
        durable ? Look(bytes: file.durable, edition: file.durableEdition) : Look(bytes: file.contents, edition: file.contentsEdition)
      }
    }
  }

  /// Changes with the names in a directory; nil where there is none.
  public func edition(of directory: String) -> UInt64? {
    self.state.withLock { state in state.system.find(directory).flatMap { state.system.directory($0)?.edition } }
  }

  /// The names in a directory, for a test to look at, in their order. Whatever trouble the disk is in.
  public func names(in directory: String) -> [String] {
    self.state.withLock { state in
      state.system.find(directory).flatMap { state.system.directory($0) }.map { $0.names.keys.sorted() } ?? []
    }
  }

  // MARK: DiskPort

  public func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FaultyFile {
    let (node, life) = try self.locked { state throws(DiskError) in
      try state.check(.open, path, changes: false)
      if let node = state.system.find(path) {
        guard state.system.file(node) != nil else { throw DiskError(.io, operation: "open", path: path) }
        if mode == .createNew { throw DiskError(.alreadyExists, operation: "open", path: path) }
        return (node, state.life)
      }
      guard mode == .create || mode == .createNew, let parent = state.system.parent(of: path) else {
        throw DiskError(.notFound, operation: "open", path: path)
      }
      _ = try state.checkChange("open", path)
      return (state.system.addFile(parent.name, in: parent.node), state.life)
    }
    return FaultyFile(disk: self, node: node, life: life, path: path)
  }

  public func list(_ directory: String) throws(DiskError) -> [DirectoryEntry] {
    try self.locked { state throws(DiskError) in
      try state.checkPower("list", directory)
      guard let node = state.system.find(directory) else { throw DiskError(.notFound, operation: "list", path: directory) }
      guard let names = state.system.directory(node)?.names else { throw DiskError(.notADirectory, operation: "list", path: directory) }
      return names.sorted { $0.key < $1.key }.map { name, node in
        DirectoryEntry(name: name, kind: state.system.file(node) != nil ? .file : .directory)
      }
    }
  }

  public func kind(of path: String) throws(DiskError) -> EntryKind? {
    try self.locked { state throws(DiskError) in
      try state.checkPower("look at", path)
      return state.system.find(path).map { state.system.file($0) != nil ? .file : .directory }
    }
  }

  public func byteCount(of path: String) throws(DiskError) -> Int64 {
    try self.locked { state throws(DiskError) in
      try state.checkPower("get the size of", path)
      guard let node = state.system.find(path), let file = state.system.file(node) else {
        throw DiskError(.notFound, operation: "get the size of", path: path)
      }
      return Int64(file.contents.count)
    }
  }

  public func status(of path: String) throws(DiskError) -> FileStatus {
    let isElsewhere = self.state.withLock { state in
      !state.mountPoints.isEmpty && state.system.reachable(from: state.mountPoints).contains(state.system.find(path) ?? -1)
    }
    let time: Int64? = self.state.withLock { state in state.system.find(path).flatMap(state.system.file)?.modificationTime }
    return FileStatus(byteCount: try self.byteCount(of: path), modificationTime: time, fileSystem: isElsewhere ? 1 : 0)
  }

  public func placement(of path: String) throws(DiskError) -> Placement {
    self.state.withLock { state in state.isMountPoint(path) ? .mountPoint : .plain }
  }

  public func createDirectory(_ path: String) throws(DiskError) {
    self.probe.note(.createDirectory, path)
    try self.locked { state throws(DiskError) in
      try state.checkPower("create the directory", path)
      var parent = state.system.find("")!
      for part in state.system.parts(path) {
        guard let names = state.system.directory(parent)?.names else {
          throw DiskError(.notADirectory, operation: "create the directory", path: path)
        }
        if let node = names[part] {
          parent = node
        } else {
          _ = try state.checkChange("create the directory", path)
          parent = state.system.addDirectory(part, in: parent)
        }
      }
      if state.system.directory(parent) == nil { throw DiskError(.notADirectory, operation: "create the directory", path: path) }
    }
  }

  public func rename(_ from: String, to: String) throws(DiskError) {
    self.probe.note(.rename, from)
    try self.locked { state throws(DiskError) in
      try state.check(.rename, from, changes: true)
      if state.isMountPoint(from) { throw DiskError(.mountPoint, operation: "rename to \(to) the file", path: from) }
      guard let node = state.system.find(from), let old = state.system.parent(of: from), let new = state.system.parent(of: to) else {
        throw DiskError(.notFound, operation: "rename to \(to) the file", path: from)
      }
      if old.node == new.node {
        state.system.changeNames(of: old.node, .move(old.name, new.name, node))
      } else {
        state.system.changeNames(of: new.node, .set(new.name, node))
        state.system.changeNames(of: old.node, .remove(old.name))
      }
    }
  }

  public func removeFile(_ path: String) throws(DiskError) {
    self.probe.note(.remove, path)
    try self.locked { state throws(DiskError) in
      try state.check(.remove, path, changes: true)
      guard let node = state.system.find(path), let file = state.system.file(node), let parent = state.system.parent(of: path) else {
        throw DiskError(.notFound, operation: "remove", path: path)
      }
      state.system.usedByteCount -= file.contents.count
      state.system.changeNames(of: parent.node, .remove(parent.name))
    }
  }

  public func removeTree(_ path: String) throws(DiskError) {
    for entry in try self.list(path) {
      let child = path + "/" + entry.name
      if entry.kind == .directory { try self.removeTree(child) } else { try self.removeFile(child) }
    }
    try self.locked { state throws(DiskError) in
      try state.check(.remove, path, changes: true)
      if let parent = state.system.parent(of: path) { state.system.changeNames(of: parent.node, .remove(parent.name)) }
    }
  }

  public func syncDirectory(_ path: String) throws(DiskError) {
    self.probe.note(.sync, path)
    try self.locked { state throws(DiskError) in
      guard let node = state.system.find(path), state.system.directory(node) != nil else {
        throw DiskError(.notFound, operation: "sync the directory", path: path)
      }
      state.syncCount += 1
      if state.unreportedErrors.remove(node) != nil { throw DiskError(.io, operation: "sync the directory", path: path) }
      do throws(DiskError) { try state.check(.syncDirectory, path, changes: true) } catch {
        // For want of a descriptor nothing was begun; any other failure may have lost what was to be synced.
        if !state.isOff, !error.isTransient { state.system.sync(node, failing: true) }
        throw error
      }
      state.system.sync(node)
    }
  }

  public var syncsFileSystemsSafely: Bool { true }

  fileprivate func syncFileSystem(of path: String) throws(DiskError) {
    self.probe.note(.sync, path)
    try self.locked { state throws(DiskError) in
      state.syncCount += 1
      try state.checkMount("sync", path)
      let otherMounts = state.mounts.filter { $0 != state.system.parts(path).first }
      let elsewhere = state.system.reachable(from: otherMounts.compactMap { state.system.find($0) } + state.mountPoints)
      if exchange(&state.hasFileSystemError, with: false) { throw DiskError(.io, operation: "sync the file system of", path: path) }
      // A sync of much is no single moment: the power may go after any part of it.
      for node in state.system.nodes.indices {
        guard state.system.isUnsynced(node), !elsewhere.contains(node) else { continue }
        do throws(DiskError) { try state.check(.sync, path, changes: true) } catch {
          if !state.isOff { state.failWriteback(of: node) }
          throw error
        }
        state.system.sync(node)
      }
    }
  }

  public func lock(_ path: String) throws(DiskError) -> FaultyLock {
    _ = try self.open(path, .create)
    return try self.locked { state throws(DiskError) in
      if state.locks[path] != nil { throw DiskError(.locked, operation: "lock", path: path) }
      state.nextLock += 1
      state.locks[path] = state.nextLock
      return FaultyLock(disk: self, path: path, number: state.nextLock)
    }
  }

  public func space(at path: String) throws(DiskError) -> DiskSpace {
    self.state.withLock { state in
      if state.capacity == .max, let space = state.reportedSpace { return space }
      return DiskSpace(
        totalByteCount: Int64(state.capacity), usableByteCount: max(0, Int64(state.capacity) - Int64(state.system.usedByteCount)))
    }
  }

  // MARK: For files and locks

  fileprivate func unlock(_ path: String, _ number: UInt64) {
    self.state.withLock { state in if state.locks[path] == number { state.locks[path] = nil } }
  }

  fileprivate func size(_ file: FaultyFile) throws(DiskError) -> Int64 {
    try self.locked { state throws(DiskError) in Int64(try state.contents(of: file, "get the size of").count) }
  }

  fileprivate func setModificationTime(_ time: Int64, of file: FaultyFile) {
    self.state.withLock { state in
      if (try? state.contents(of: file, "set the time of")) != nil { state.system.setModificationTime(time, of: file.node) }
    }
  }

  fileprivate func write(_ bytes: [UInt8], at position: Int64, to file: FaultyFile) throws(DiskError) {
    try self.locked { state throws(DiskError) in
      let size = try state.contents(of: file, "write to").count
      var failure: DiskError?
      var count = bytes.count
      do throws(DiskError) { try state.check(.write, file.path, changes: true) } catch {
        // A read-only disk writes nothing; one that fails, or loses its power just now, a part.
        if error.kind == .readOnly { throw error }
        failure = error
        count = Int.random(in: 0...bytes.count, using: &state.generator)
      }
      let growth = max(0, Int(position) + count - size)
      if state.system.usedByteCount + growth > state.capacity {
        failure = failure ?? DiskError(.noSpace, operation: "write to", path: file.path)
        count = max(0, count - (state.system.usedByteCount + growth - state.capacity))
      }
      state.bytesWritten += count
      if !state.lostPages.isEmpty { state.lostPages[file.node]?.subtract(Self.pages(position, Int64(count))) }
      if count > 0 { state.system.change(file.node, .write(position: Int(position), bytes: Array(bytes.prefix(count)))) }
      if let failure { throw failure }
    }
  }

  fileprivate func read(into buffer: UnsafeMutableRawBufferPointer, at position: Int64, from file: FaultyFile) throws(DiskError) -> Int {
    self.probe.noteRead(file.path)
    let bytes = try self.locked { state throws(DiskError) in
      let contents = try state.contents(of: file, "read")
      try state.check(.read, file.path, changes: false)
      let start = min(Int(position), contents.count)
      let asked = min(Int64(buffer.count), Int64(contents.count) - position)
      if let lost = state.lostPages[file.node], !lost.isDisjoint(with: Self.pages(position, asked)) {
        throw DiskError(.io, operation: "read", path: file.path)
      }
      return contents[start..<min(contents.count, start + buffer.count)]
    }
    buffer.copyBytes(from: bytes)
    return bytes.count
  }

  private static func pages(_ position: Int64, _ byteCount: Int64) -> Range<Int64> {
    byteCount > 0 ? position / self.pageByteCount..<(position + byteCount - 1) / self.pageByteCount + 1 : 0..<0
  }

  fileprivate func truncate(_ file: FaultyFile, to byteCount: Int64) throws(DiskError) {
    try self.locked { state throws(DiskError) in
      _ = try state.contents(of: file, "truncate")
      try state.check(.truncate, file.path, changes: true)
      state.system.change(file.node, .truncate(Int(byteCount)))
    }
  }

  fileprivate func sync(_ file: FaultyFile) throws(DiskError) {
    self.probe.note(.sync, file.path)
    try self.locked { state throws(DiskError) in
      _ = try state.contents(of: file, "sync")
      state.syncCount += 1
      if state.unreportedErrors.remove(file.node) != nil { throw DiskError(.io, operation: "sync", path: file.path) }
      do throws(DiskError) { try state.check(.sync, file.path, changes: true) } catch {
        if !state.isOff, !error.isTransient { state.system.sync(file.node, failing: true) }
        throw error
      }
      state.system.sync(file.node)
    }
  }

  private func locked<Result: Sendable>(_ body: (inout State) throws(DiskError) -> Result) throws(DiskError) -> Result {
    let result = self.state.withLock { state in
      Swift.Result { () throws(DiskError) -> Result in try body(&state) }
    }
    return try result.get()
  }
}

extension FaultyDisk.State {
  fileprivate mutating func restart() {
    self.life += 1
    self.locks = [:]
    self.isOff = false
    self.unreportedErrors = []
    (self.changesUntilPowerFailure, self.onPowerFailure) = (nil, nil)
  }

  fileprivate mutating func failWriteback(of node: Int) {
    self.system.sync(node, failing: true)
    self.unreportedErrors.insert(node)
  }

  fileprivate func isMountPoint(_ path: String) -> Bool { self.mountPoints.contains { $0 == self.system.find(path) } }

  fileprivate func checkPower(_ operation: String, _ path: String) throws(DiskError) {
    if self.isOff { throw DiskError(.io, operation: operation, path: path) }
    try self.checkMount(operation, path)
  }

  fileprivate func checkMount(_ operation: String, _ path: String) throws(DiskError) {
    if let failed = self.failedMount, self.system.parts(path).first == failed { throw DiskError(.io, operation: operation, path: path) }
  }

  /// Counts a change. Throws on a read-only disk, and when the power goes with this one.
  fileprivate mutating func checkChange(_ operation: String, _ path: String) throws(DiskError) {
    try self.checkPower(operation, path)
    if self.isReadOnly { throw DiskError(.readOnly, operation: operation, path: path) }
    self.changeCount += 1
    if let left = self.changesUntilPowerFailure {
      guard left > 0 else {
        self.isOff = true
        self.onPowerFailure?()
        throw DiskError(.io, operation: operation, path: path)
      }
      self.changesUntilPowerFailure = left - 1
    }
  }

  /// Throws if a fault was injected for this call, or it cannot be made.
  fileprivate mutating func check(_ operation: DiskFault.Operation, _ path: String, changes: Bool) throws(DiskError) {
    try self.checkPower(operation.rawValue, path)
    if changes { try self.checkChange(operation.rawValue, path) }
    if self.faults.isEmpty { return }
    for index in self.faults.indices where self.faults[index].operation == operation && path.hasSuffix(self.faults[index].pathSuffix) {
      if self.faults[index].after > 0 {
        self.faults[index].after -= 1
      } else {
        let fault = self.faults.remove(at: index)
        throw DiskError(fault.kind, operation: operation.rawValue, path: path)
      }
    }
  }

  fileprivate func contents(of file: FaultyFile, _ operation: String) throws(DiskError) -> [UInt8] {
    try self.checkPower(operation, file.path)
    guard file.life == self.life, let node = self.system.file(file.node) else {
      throw DiskError(.io, operation: operation, path: file.path)
    }
    return node.contents
  }
}

/// An open file of a `FaultyDisk`.
public final class FaultyFile: DiskFile {
  fileprivate let disk: FaultyDisk
  fileprivate let node: Int
  fileprivate let life: UInt64
  fileprivate let path: String

  fileprivate init(disk: FaultyDisk, node: Int, life: UInt64, path: String) {
    (self.disk, self.node, self.life, self.path) = (disk, node, life, path)
  }

  public var descriptor: CInt? { nil }
  public func isCached(_ range: Range<Int64>) -> Bool { self.disk.probe.isCached(self.path) }
  public func byteCount() throws(DiskError) -> Int64 { try self.disk.size(self) }
  public func write(_ bytes: UnsafeRawBufferPointer, at position: Int64) throws(DiskError) {
    try self.disk.write(Array(bytes), at: position, to: self)
  }
  public func write(_ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, at position: Int64) throws(DiskError) {
    try self.disk.write(Array(head) + Array(body), at: position, to: self)
  }
  public func read(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(DiskError) -> Int {
    try self.disk.read(into: buffer, at: position, from: self)
  }
  public func truncate(to byteCount: Int64) throws(DiskError) { try self.disk.truncate(self, to: byteCount) }
  public func sync() throws(DiskError) { try self.disk.sync(self) }
  public func setModificationTime(_ time: Int64) { self.disk.setModificationTime(time, of: self) }
  public func startWriteback(_ range: Range<Int64>) { self.disk.probe.note(.writeback, self.path) }
  public func syncFileSystem() throws(DiskError) { try self.disk.syncFileSystem(of: self.path) }
}

/// A lock on a `FaultyDisk`: free again when the value goes, or the process is killed.
public final class FaultyLock: Sendable {
  private let disk: FaultyDisk
  private let path: String
  private let number: UInt64
  fileprivate init(disk: FaultyDisk, path: String, number: UInt64) { (self.disk, self.path, self.number) = (disk, path, number) }
  deinit { self.disk.unlock(self.path, self.number) }
}
