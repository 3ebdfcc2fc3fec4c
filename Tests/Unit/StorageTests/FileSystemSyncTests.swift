import Base
import Environment
import LogCore
import Model
import PosixDisk
import Storage
import Testing
import VirtualWorld

@Suite("Errors of a file system sync")
struct FileSystemSyncTests {
  private let partition = TopicPartition("t", PartitionID(0))

  @Test("An error that one caller received also fails the next caller")
  func consumedError() throws {
    var faulty = try FaultyLog()
    try faulty.log.append(makeBatch(values: [[1]]))
    try faulty.log.closeCleanly()
    faulty.disk.failWriteback(of: faulty.path(FaultyLog.segment))
    for _ in 0..<2 { #expect(throws: StorageError.self) { try faulty.store.syncEverything() } }
    #expect(throws: StorageError.self) { try faulty.store.closeCleanly() }
    #expect(faulty.disk.contents(of: "/data/.kafka_cleanshutdown") == nil)
  }

  @Test("An unknown file system is not trusted", arguments: ["/proc", "/missing"])
  func unknownFileSystem(path: String) { #expect(!PosixDisk().syncsFileSystemSafely(at: path)) }

  @Test("A hidden error prevents the clean shutdown marker", arguments: [".log", ".index", ".snapshot", "no file"])
  func hiddenErrorAtShutdown(suffix: String) throws {
    let disk = ErrorHidingDisk()
    let store = try disk.openDirectory()
    var log = try self.unflushedLog(in: store)
    try log.closeCleanly()
    disk.base.inject(DiskFault(.sync, .io, pathSuffix: suffix))
    let succeeded = (try? store.closeCleanly()) != nil
    #expect(succeeded == (suffix == "no file"))
    #expect((disk.base.contents(of: "/data/.kafka_cleanshutdown") != nil) == succeeded)
  }

  @Test("A failed open can be retried, and a failed sync cannot", arguments: [true, false])
  func retry(failsToOpen: Bool) throws {
    let disk = ErrorHidingDisk()
    let store = try disk.openDirectory()
    var log = try self.unflushedLog(in: store)
    try log.closeCleanly()
    disk.base.inject(DiskFault(failsToOpen ? .open : .sync, .io, pathSuffix: ".log"))
    #expect(throws: StorageError.self) { try store.syncEverything() }
    let succeeded = (try? store.syncEverything()) != nil
    #expect(succeeded == failsToOpen)
  }

  @Test("A hidden error keeps a recovered log from opening")
  func hiddenErrorInRecovery() throws {
    let disk = ErrorHidingDisk()
    _ = try self.unflushedLog(in: try disk.openDirectory())
    disk.base.killProcess()
    // Opening the log retries once.
    for _ in 0..<2 { disk.base.inject(DiskFault(.sync, .io, pathSuffix: ".log")) }
    let store = try disk.openDirectory()
    #expect(throws: StorageError.self) {
      _ = try PartitionLog.open(in: store, topicPartition: self.partition, config: LogConfig(), now: Timestamp(0))
    }
  }

  private func unflushedLog(in store: LogDirectory) throws -> PartitionLog {
    var log = try PartitionLog.create(in: store, topicPartition: self.partition, topicID: nil, config: LogConfig(), now: Timestamp(0))
    try log.append(makeBatch(values: [[1]], producerID: 1, producerEpoch: 0, baseSequence: 0))
    return log
  }
}

/// Like overlayfs: a fault of one file fails that file's sync, and not the sync of the file system.
private final class ErrorHidingDisk: DiskPort {
  let base = FaultyDisk(seed: 1)
  let syncsFileSystemsSafely = false

  func openDirectory() throws -> LogDirectory {
    var generator = SeededGenerator(seed: 1)
    return try LogDirectory.open(disk: self, path: "/data", nodeID: NodeID(1), clusterID: nil, newClusterID: "c", generator: &generator)
  }

  func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FaultyFile { try self.base.open(path, mode) }
  func list(_ directory: String) throws(DiskError) -> [DirectoryEntry] { try self.base.list(directory) }
  func kind(of path: String) throws(DiskError) -> EntryKind? { try self.base.kind(of: path) }
  func byteCount(of path: String) throws(DiskError) -> Int64 { try self.base.byteCount(of: path) }
  func createDirectory(_ path: String) throws(DiskError) { try self.base.createDirectory(path) }
  func rename(_ from: String, to: String) throws(DiskError) { try self.base.rename(from, to: to) }
  func removeFile(_ path: String) throws(DiskError) { try self.base.removeFile(path) }
  func removeTree(_ path: String) throws(DiskError) { try self.base.removeTree(path) }
  func syncDirectory(_ path: String) throws(DiskError) { try self.base.syncDirectory(path) }
  func lock(_ path: String) throws(DiskError) -> FaultyLock { try self.base.lock(path) }
  func space(at path: String) throws(DiskError) -> DiskSpace { try self.base.space(at: path) }
}
