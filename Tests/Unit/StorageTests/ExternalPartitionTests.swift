import Base
import Environment
import LogCore
import Model
import Storage
import Testing
import VirtualWorld

@Suite("Partitions on other file systems")
struct ExternalPartitionTests {
  /// The step that makes a record count as durable.
  enum Step: CaseIterable, Sendable { case writeAhead, groupCommit, cleanShutdown, recovery, replay }

  private static let paths: [String] = ["/data/t-0", "/data/t-0/" + FaultyLog.segment]

  private func survives(_ step: Step, mounted path: String, mutant: EngineMutant? = nil) throws -> Bool {
    var node = try WriteAheadFixture(count: 2, mutant: mutant)
    // As an earlier release did, which did not know of the mount.
    if step == .replay { try node.commit() }
    node.disk.mount(at: path)
    node.disk.losePower(modes: [.all])
    try node.reopen()
    try node.checkpoint()
    if step != .replay { for index in 0..<2 { try node.logs[index].append(makeBatch(values: [[1]])) } }
    switch step {
    case .writeAhead:
      for index in 0..<2 {
        let ticket = try #require(try node.logs[index].beginFlush())
        try ticket.run(isSynced: try node.store.writeAhead.commit([ticket.writeAheadCandidate].compactMap { $0 }).isDurable == [true])
      }
      node.store.closeUncleanly()
    case .groupCommit:
      let ticket = try #require(try node.logs[0].beginFlush())
      try ticket.run(isSynced: node.store.syncFileSystem())
    case .cleanShutdown:
      for index in 0..<2 { try node.logs[index].closeCleanly() }
      try node.store.closeCleanly()
    case .recovery:
      node.disk.killProcess()
      try node.reopen()
    case .replay: break
    }
    try node.losePower()
    return node.logs.allSatisfy { $0.logEndOffset == Offset(1) }
  }

  @Test(arguments: Step.allCases, ExternalPartitionTests.paths)
  func recordsSurvivePowerLoss(step: Step, path: String) throws { #expect(try self.survives(step, mounted: path)) }

  @Test(arguments: Step.allCases, ExternalPartitionTests.paths)
  func theMutantIsFound(step: Step, path: String) throws {
    #expect(try !self.survives(step, mounted: path, mutant: .assumesOneFileSystem))
  }

  @Test func anAbsentVolumeKeepsTheLogOfflineUntilItsMountPointIsRemoved() throws {
    var node = try WriteAheadFixture()
    node.disk.mount(at: "/data/t-0")
    try node.losePower()
    for name in node.disk.names(in: "/data/t-0") { try node.disk.removeFile("/data/t-0/" + name) }
    node.disk.killProcess()
    let error = #expect(throws: StorageError.self) { try node.reopen() }
    #expect(error?.description.contains("/data/t-0 is offline: it was a mount point") == true)
    #expect(throws: StorageError.self) { _ = try node.create(0) }
    #expect(node.disk.names(in: "/data/t-0") == [])
    try node.disk.removeTree("/data/t-0")
    _ = try node.create(0)
    #expect(node.disk.contents(of: "/data/" + LogDirectoryFile.externalPartitions) == [])
  }

  /// More segments have entries than a checkpoint syncs one by one.
  private func manyLoggedSegments() throws -> WriteAheadFixture {
    var node = try WriteAheadFixture(count: 0)
    node.disk.killProcess()
    var generator = SeededGenerator(seed: 1)
    node.store = try LogDirectory.open(
      disk: node.disk, path: "/data", nodeID: NodeID(1), clusterID: nil, newClusterID: "c",
      writeAhead: WriteAheadConfig(byteCount: 1 << 16, entryByteCountMax: 1024), generator: &generator)
    for index in 0..<40 { node.logs.append(try node.create(index)) }
    try node.checkpoint()
    try #require(try node.commit() == [Bool](repeating: true, count: 40))
    try SmallFile.replace("/other", with: [1], on: node.disk, synced: false)
    return node
  }

  @Test(arguments: ["checkpoint", "shutdown", "start"])
  func anotherProgramsWriteErrorIsNoFailure(step: String) throws {
    var node = try self.manyLoggedSegments()
    node.disk.failWriteback(of: "/other")
    switch step {
    case "checkpoint":
      try node.checkpoint()
      #expect(node.store.writeAhead.isEmpty && node.store.writeAhead.failure == nil)
    case "shutdown":
      for index in node.logs.indices { try node.logs[index].closeCleanly() }
      try node.store.closeCleanly()
      #expect(node.disk.contents(of: "/data/" + LogDirectoryFile.cleanShutdown) != nil)
    default:
      node.disk.killProcess()
      try node.reopen()
    }
    #expect(!node.store.trustsFileSystemSync && node.store.takeNotice() != nil && node.store.takeNotice() == nil)
    try node.losePower()
    #expect(node.logs.allSatisfy { $0.logEndOffset == Offset(1) })
  }

  @Test func aSegmentsWriteErrorFailsTheCheckpointAndKeepsTheEntries() throws {
    var node = try self.manyLoggedSegments()
    node.disk.failWriteback(of: "/data/t-7/" + FaultyLog.segment)
    for _ in 0..<2 { #expect(throws: DiskError.self) { try node.checkpoint() } }
    try node.losePower()
    #expect(node.logs.allSatisfy { $0.logEndOffset == Offset(1) })
  }
}
