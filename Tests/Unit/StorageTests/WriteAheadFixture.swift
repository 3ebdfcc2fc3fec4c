import Base
import Environment
import LogCore
import Model
import NIOCore
import Storage
import VirtualWorld

/// Some partitions in a log directory with a write-ahead log.
struct WriteAheadFixture {
  let disk: FaultyDisk
  let config: LogConfig
  let mutant: EngineMutant?
  var store: LogDirectory
  var logs: [PartitionLog] = []

  static let topicID = KafkaUUID(high: 1, low: 2)
  static func partition(_ index: Int) -> TopicPartition { TopicPartition("t", PartitionID(Int32(index))) }

  static func open(_ disk: FaultyDisk, mutant: EngineMutant? = nil) throws -> LogDirectory {
    var generator = SeededGenerator(seed: 1)
    return try LogDirectory.open(
      disk: disk, path: "/data", nodeID: NodeID(1), clusterID: nil, newClusterID: "c", openFilesMax: OpenFileLimit(24),
      writeAhead: WriteAheadConfig(byteCount: 8192, entryByteCountMax: 1024), generator: &generator, mutant: mutant)
  }

  init(count: Int = 1, config: LogConfig = LogConfig(), seed: UInt64 = 1, mutant: EngineMutant? = nil) throws {
    (self.disk, self.config, self.mutant) = (FaultyDisk(seed: seed), config, mutant)
    self.store = try Self.open(self.disk, mutant: mutant)
    for index in 0..<count { self.logs.append(try self.create(index)) }
    try self.checkpoint()
  }

  func create(_ index: Int, topicID: KafkaUUID = Self.topicID) throws -> PartitionLog {
    var log = try PartitionLog.create(
      in: self.store, topicPartition: Self.partition(index), topicID: topicID, config: self.config, now: Timestamp(0))
    try log.flush()
    return log
  }

  mutating func reopen() throws {
    self.store = try Self.open(self.disk, mutant: self.mutant)
    for index in self.logs.indices {
      var report = RecoveryReport(topicPartition: Self.partition(index), wasClean: true, recoveryPoint: .zero)
      self.logs[index] = try PartitionLog.open(
        in: self.store, topicPartition: Self.partition(index), topicID: Self.topicID, config: self.config, now: Timestamp(0),
        report: &report)
    }
  }

  mutating func losePower() throws {
    self.disk.losePower(modes: [.all])
    try self.reopen()
  }

  func checkpoint() throws {
    if let begun = try self.store.writeAhead.beginCheckpoint(seed: 77) {
      try self.store.writeAhead.completeCheckpoint(begun, in: self.store)
    }
  }

  /// Appends a record to every log and commits them together. Returns which of them the write-ahead log took.
  @discardableResult
  mutating func commit(_ batch: ByteBuffer = makeBatch(values: [[1, 2, 3]])) throws -> [Bool] {
    var tickets: [FlushTicket] = []
    for index in self.logs.indices {
      try self.logs[index].append(batch)
      if let ticket = try self.logs[index].beginFlush() { tickets.append(ticket) }
    }
    let isDurable = try self.store.writeAhead.commit(tickets.compactMap { $0.writeAheadCandidate }).isDurable
    for index in isDurable.indices where isDurable[index] { self.logs[index].completeFlush(tickets[index]) }
    return isDurable
  }
}
