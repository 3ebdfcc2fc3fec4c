import Base
import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import Synchronization
import TestSupport
import Testing
import VirtualWorld

/// Eight logs whose next checkpoint has every kind of file to write, and a snapshot to remove.
private struct WrittenLogs {
  var node: WriteAheadFixture
  private var flushed: [Offset] = []
  private static let roundCount: Int32 = 3

  init(seed: UInt64 = 1, count: Int = 8, mutant: EngineMutant? = nil) throws {
    self.node = try WriteAheadFixture(count: count, config: LogConfig(indexIntervalBytes: 1), seed: seed, mutant: mutant)
    for round in 0..<Self.roundCount {
      for index in 0..<count {
        try self.abortTransaction(in: index, round: round)
        try self.node.logs[index].flush()
      }
      // This record is durable only in the write-ahead log.
      for index in 0..<count { try self.appendThroughWriteAhead(in: index, round: round) }
      if round < Self.roundCount - 1 { for index in 0..<count { try self.node.logs[index].checkpoint() } }
    }
    try self.node.store.writeCheckpoints()
    self.flushed = self.node.logs.map { $0.flushedOffset }
  }

  private mutating func appendThroughWriteAhead(in index: Int, round: Int32) throws {
    try self.node.logs[index].append(makeBatch(values: [[1]]), leaderEpoch: round)
    guard let ticket = try self.node.logs[index].beginFlush() else { return }
    try ticket.run(isSynced: try self.node.store.writeAhead.commit([ticket.writeAheadCandidate].compactMap { $0 }).isDurable == [true])
    self.node.logs[index].completeFlush(ticket)
  }

  /// Each round has a leader epoch and three offsets.
  private mutating func abortTransaction(in index: Int, round: Int32) throws {
    var builder = RecordBatchBuilder(
      .init(producerID: ProducerID(1), producerEpoch: ProducerEpoch(0), baseSequence: round, isTransactional: true))
    try builder.append(timestamp: Timestamp(1), key: nil, value: ByteBuffer(string: "value"))
    try self.node.logs[index].append(try builder.finish(using: Compressor()), leaderEpoch: round)
    let marker = try EndTransactionMarker(isCommit: false, coordinatorEpoch: 0).batch(
      producerID: ProducerID(1), producerEpoch: ProducerEpoch(0), timestamp: Timestamp(1), using: RecordWorkspace())
    _ = try self.node.logs[index].append(
      header(of: marker), batch: marker, leaderEpoch: LeaderEpoch(round), origin: .coordinator, now: Timestamp(1))
  }

  /// - Parameter meanwhile: runs after the tickets were begun.
  @discardableResult
  mutating func checkpoint(meanwhile: (WriteAheadFixture) throws -> Void = { _ in }) throws -> [DiskError?] {
    var batch = CheckpointBatch(in: self.node.store)
    var tickets: [CheckpointTicket] = []
    for index in self.node.logs.indices {
      guard let ticket = try self.node.logs[index].beginCheckpoint() else { continue }
      tickets.append(ticket)
      batch.add(ticket)
    }
    try meanwhile(self.node)
    let errors = batch.run()
    for index in tickets.indices { self.node.logs[index].completeCheckpoint(tickets[index], failed: errors[index] != nil) }
    try self.node.store.writeCheckpoints()
    return errors
  }

  mutating func shutDown() throws {
    for index in self.node.logs.indices { try self.node.logs[index].closeCleanly(isShutdown: true) }
    try self.node.store.closeCleanly()
  }

  /// Checks what a power loss has left, and returns the first violation.
  mutating func violation() throws -> String? {
    let disk = self.node.disk
    for directory in self.node.logs.map({ $0.directory }) {
      if let name = KafkaLoadCheck.unreadableFile(in: directory, on: disk) { return "Kafka cannot read \(directory)/\(name)" }
      for name in disk.names(in: directory) {
        guard let (offset, kind) = LogFileName.parse(name), kind == .producerSnapshot else { continue }
        if (try? ProducerSnapshot.decode(disk.contents(of: directory + "/" + name) ?? [], endOffset: offset)) == nil {
          return "\(directory)/\(name) is torn"
        }
      }
    }
    try self.node.reopen()
    for index in self.node.logs.indices {
      let (name, end) = (self.node.logs[index].directory, self.node.logs[index].logEndOffset)
      if end < self.flushed[index] { return "\(name) lost flushed records" }
      guard let bytes = try? self.node.logs[index].readAll(), headers(in: bytes).count == Int(end.rawValue) else {
        return "\(name) cannot be read"
      }
      if try self.node.logs[index].abortedTransactions(from: .zero, upTo: end).count != Int(Self.roundCount) {
        return "\(name) lost an aborted transaction"
      }
      for round in 0..<Self.roundCount where self.node.logs[index].leaderEpochs.epoch(at: Offset(Int64(round) * 3)) != LeaderEpoch(round) {
        return "\(name) lost leader epoch \(round)"
      }
      if try self.node.logs[index].producerTable().isEmpty { return "\(name) lost its producer" }
      if let notice = self.node.logs[index].takeNotices().first { return "\(name): \(notice)" }
    }
    return nil
  }
}

@Suite("Checkpoints that share their syncs")
struct CheckpointBatchTests {
  /// Cuts the power at one change of the disk after the other. The quick suite takes every eleventh.
  private func firstViolation(mutant: EngineMutant? = nil, _ work: (inout WrittenLogs) throws -> Void) throws -> String? {
    for change in stride(from: 0, to: Int.max, by: Campaign.isLong ? 1 : 11) {
      var logs = try WrittenLogs(seed: UInt64(change), mutant: mutant)
      logs.node.disk.failPower(afterChanges: change)
      do { try work(&logs) } catch { if !logs.node.disk.isOff { throw error } }
      let isOver = !logs.node.disk.isOff
      logs.node.disk.losePower(modes: isOver ? [.all] : LossMode.allCases)
      if let violation = try logs.violation() { return "change \(change): \(violation)" }
      if isOver {
        #expect(change > 50, "too few changes to tell anything")
        break
      }
    }
    return nil
  }

  @Test func aPowerLossDuringACheckpointLosesNothing() throws {
    #expect(try self.firstViolation { try $0.checkpoint() } == nil)
  }

  @Test func aPowerLossDuringAShutdownLosesNothing() throws {
    #expect(try self.firstViolation { try $0.shutDown() } == nil)
  }

  @Test(arguments: [EngineMutant.installsUnsyncedCheckpoints, .leavesCheckpointNamesUnsynced])
  func theMutantIsFound(mutant: EngineMutant) throws {
    #expect(try self.firstViolation(mutant: mutant) { try $0.checkpoint() } != nil)
  }

  @Test("A write error fails only the log that it concerns", arguments: [".index", ".txnindex"])
  func writeError(suffix: String) throws {
    var logs = try WrittenLogs()
    let errors = try logs.checkpoint { $0.disk.failWriteback(of: "/data/t-3/00000000000000000000" + suffix) }
    #expect(errors.indices.filter { errors[$0] != nil } == [3])
    #expect(logs.node.logs.indices.filter { logs.node.logs[$0].hasFailedSync } == [3])
    #expect(logs.node.logs.indices.filter { logs.node.logs[$0].recoveryPoint < logs.node.logs[$0].flushedOffset } == [3])
    logs.node.disk.losePower(modes: [.all])
    #expect(try logs.violation() == nil)
  }

  @Test("After another program's write error, each log syncs its own files", arguments: [1, 2], [false, true])
  func foreignError(inSync number: Int, isShutdown: Bool) throws {
    var logs = try WrittenLogs()
    let disk = logs.node.disk
    let syncs = Atomic(0)
    _ = try disk.open("/foreign", .create)
    disk.probe.observe { call in
      guard call.path == "/data/.lock", syncs.add(1, ordering: .relaxed).newValue == number else { return }
      disk.failWriteback(of: "/foreign")
    }
    if isShutdown { try logs.shutDown() } else { #expect(try logs.checkpoint().allSatisfy { $0 == nil }) }
    #expect(!logs.node.store.trustsFileSystemSync)
    disk.losePower(modes: [.all])
    #expect(try logs.violation() == nil)
    #expect(logs.node.store.wasClosedCleanly == isShutdown)
    let points = String(decoding: disk.contents(of: "/data/recovery-point-offset-checkpoint") ?? [], as: UTF8.self)
    #expect(CheckpointText.offsets(of: points).map { Array($0.values) } == Array(repeating: Offset(9), count: 8))
  }

  @Test func aLogOnAnotherFileSystemSyncsItsOwnFiles() throws {
    var logs = try WrittenLogs(count: 9)
    try logs.shutDown()
    logs.node.disk.mount(at: "/data/t-0")
    try logs.node.reopen()
    for index in logs.node.logs.indices { logs.node.logs[index].beginLeaderEpoch(LeaderEpoch(7)) }
    try logs.checkpoint()
    for log in logs.node.logs {
      #expect(logs.node.disk.durableContents(of: log.directory + "/leader-epoch-checkpoint") == Array(log.leaderEpochs.checkpointText.utf8))
    }
  }

  @Test func aTruncationBetweenTheStepsLeavesNoSnapshotOfWhatItRemoved() throws {
    var logs = try WrittenLogs()
    let disk = logs.node.disk
    let log = Mutex<PartitionLog?>(nil)
    try logs.checkpoint { node in
      log.withLock { $0 = node.logs[0] }
      disk.probe.observe { call in
        guard call.path == "/data/.lock", var truncated = log.withLock({ $0.take() }) else { return }
        #expect(throws: Never.self) { try truncated.truncate(to: Offset(6), now: Timestamp(0)) }
      }
    }
    let snapshots = disk.names(in: "/data/t-0").filter { $0.contains(".snapshot") }
    #expect(snapshots == [3, 6].map { LogFileName.name(Offset($0), .producerSnapshot) })
    #expect(logs.node.logs[0].recoveryPoint <= Offset(6))
  }

  @Test func aLogThatIsDeletedDuringAShutdownLeavesItClean() throws {
    var logs = try WrittenLogs(count: 2)
    for index in 0..<2 { try logs.node.logs[index].closeCleanly(isShutdown: true) }
    try logs.node.store.removal(of: logs.node.logs[1].topicPartition, id: .zero, delay: .zero).mark()
    try logs.node.store.closeCleanly()
    logs.node.logs.removeLast()
    try logs.node.losePower()
    #expect(logs.node.store.wasClosedCleanly && logs.node.logs[0].logEndOffset == Offset(9))
  }

  @Test func aLogWithoutProducersGetsASnapshotWhenItIsClosed() throws {
    var node = try WriteAheadFixture()
    try node.commit()
    try node.logs[0].checkpoint()
    try node.logs[0].closeCleanly(isShutdown: true)
    try node.store.closeCleanly()
    try node.reopen()
    #expect(!node.logs[0].knowsProducers, "the start has read the batches")
  }
}
