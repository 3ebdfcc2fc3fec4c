import Base
import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import VirtualWorld

/// A compacted log that is written to, compacted, cut, restarted and robbed of its power, all drawn from a seed, next to a model of its
/// records that knows compaction's rules and nothing of how it works.
struct CompactionSimulation {
  struct Failure: Error, CustomStringConvertible { var description: String }
  struct Record: Hashable {
    var offset: Int64
    var key: UInt8
    var value: UInt16?
    var timestamp: Int64
    var producer: Int64
    /// Of the batch it came in.
    var batch: Int64
  }
  struct Options {
    var losesPower = true
    var hasTransactions = true
    var truncates = true
    var keepsKafkaFormat = false
    var operations = 60
    var lives = 4
    /// The power goes at this very change of the first life, which has no other trouble.
    var failure: LogSimulation.PowerFailure?
  }

  let seed: UInt64
  private(set) var options: Options
  let disk: FaultyDisk
  let partition = TopicPartition("t", PartitionID(0))
  var generator: SeededGenerator
  var config: LogConfig
  /// What was appended and not compacted away, as far as the model knows.
  var records: [Record] = []
  /// By producer: where its open transaction began. By record's offset: it was aborted.
  var open: [Int64: Int64] = [:]
  var aborted: Set<Int64> = []
  /// A marker that may be in the log or not, and the records that it aborts.
  var ending: (marker: Int64, records: [Int64])?
  var sequences: [Int64: Int32] = [:]
  /// When tombstones of a batch may go.
  var horizons: [Int64: Int64] = [:]
  var clock: Int64 = 1_000
  /// The end of the log, and how much of it is sure to be there after a loss of power.
  var (end, durableEnd) = (Int64(0), Int64(0))
  /// Below it, a round that was broken off may have removed what it was to remove, or not.
  var doubtEnd: Int64 = 0
  /// The life was over before the change at which the power was to fail.
  private(set) var failurePassed = false
  var trace: [String] = []
  var rounds = 0
  var sealedCount = 0

  init(seed: UInt64, options: Options) {
    (self.seed, self.options, self.disk) = (seed, options, FaultyDisk(seed: seed))
    var generator = SeededGenerator(seed: seed ^ 0xC0_4AC7)
    self.config = LogConfig(
      segmentBytes: Int.random(in: 300...1_500, using: &generator), indexIntervalBytes: Int.random(in: 0...300, using: &generator),
      retentionAge: nil,
      compaction: CompactionConfig(minDirtyRatio: 0, deleteRetention: .milliseconds(Int.random(in: 0...3_000, using: &generator))),
      sealing: LogSimulation.randomSealing(&generator))
    self.generator = generator
  }

  mutating func run() throws {
    do { for _ in 0..<self.options.lives { try self.live() } } catch let error as Failure {
      throw Failure(description: "seed \(self.seed): \(error)\n\(self.trace.suffix(12).joined(separator: "\n"))")
    }
  }

  private mutating func chance(_ n: Int) -> Bool { Int.random(in: 0..<n, using: &self.generator) == 0 }

  // MARK: A life

  private mutating func live() throws {
    let failure = self.options.failure
    self.options.failure = nil
    let fails = failure != nil || self.options.losesPower && self.chance(2)
    do {
      if let failure { self.disk.failPower(afterChanges: failure.change) }
      if failure == nil, fails, self.chance(3) { self.disk.failPower(afterChanges: Int.random(in: 0...20, using: &self.generator)) }
      let store = try LogDirectory.open(
        disk: self.disk, path: "/data", nodeID: NodeID(1), clusterID: nil, newClusterID: "c", openFilesMax: OpenFileLimit(8),
        generator: &self.generator)
      store.keepKafkaFormat(self.options.keepsKafkaFormat)
      var log: PartitionLog
      if try self.disk.kind(of: store.directory(of: self.partition)) == nil {
        guard self.durableEnd == 0 else { throw Failure(description: "the directory is gone") }
        (self.records, self.end, self.open, self.sequences) = ([], 0, [:], [:])
        log = try PartitionLog.create(
          in: store, topicPartition: self.partition, topicID: .zero, config: self.config, now: Timestamp(self.clock))
      } else {
        let report: RecoveryReport
        (log, report) = try PartitionLog.open(in: store, topicPartition: self.partition, config: self.config, now: Timestamp(self.clock))
        self.trace.append("open: \(log.logStartOffset)..<\(log.logEndOffset) from \(report.recoveryPoint) \(report.notices)")
        try self.adopt(&log)
      }
      if failure == nil, fails { self.disk.failPower(afterChanges: Int.random(in: 0...250, using: &self.generator)) }
      for _ in 0..<self.options.operations { try self.step(&log, store) }
      try self.compare(&log)
      if self.chance(2) {
        self.trace.append("close")
        try log.closeCleanly()
        try store.closeCleanly(brokerEpoch: BrokerEpoch(1))
        self.durableEnd = self.end
      }
      if failure != nil { self.failurePassed = true }
    } catch let error as StorageError {
      guard fails, error.errorCode == .kafkaStorageError else { throw Failure(description: "unexpected: \(error)") }
    } catch let error as DiskError {
      guard fails else { throw Failure(description: "unexpected: \(error)") }
    }
    self.trace.append("power")
    self.disk.losePower(modes: failure.map { [$0.mode] } ?? LossMode.allCases)
    if self.options.keepsKafkaFormat, let name = KafkaLoadCheck.unreadableFile(in: "/data/t-0", on: self.disk) {
      throw Failure(description: "Kafka cannot load \(name)")
    }
  }

  private mutating func step(_ log: inout PartitionLog, _ store: LogDirectory) throws {
    self.clock += Int64.random(in: 0...200, using: &self.generator)
    switch Int.random(in: 0..<100, using: &self.generator) {
    case 0..<60: try self.append(&log)
    case 60..<70: try self.flush(&log)
    case 70..<76: try log.roll(now: Timestamp(self.clock))
    case 76..<80: try self.checkpoint(&log)
    case 80..<82: if self.options.truncates { try self.truncate(&log) }
    case 92..<95: self.sealedCount += try log.sealNext(now: Timestamp(self.clock)) ? 1 : 0
    case 82..<92:
      try self.flush(&log)
      try self.checkpoint(&log)
      try self.compact(&log)
    default: try self.compare(&log)
    }
  }

  // MARK: Writing

  private mutating func append(_ log: inout PartitionLog) throws {
    var attributes = RecordBatchBuilder.Attributes()
    if self.options.hasTransactions, self.chance(2) {
      let producer = Int64.random(in: 1...3, using: &self.generator)
      if let first = self.open[producer], self.chance(3) { return try self.end(producer, from: first, &log) }
      (attributes.producerID, attributes.producerEpoch, attributes.isTransactional) = (ProducerID(producer), ProducerEpoch(0), true)
      attributes.baseSequence = self.sequences[producer].map { $0 + 1 } ?? 0
    }
    if self.chance(4) { attributes.codec = [.gzip, .zstd, .lz4, .snappy].randomElement(using: &self.generator)! }
    var builder = RecordBatchBuilder(attributes)
    var new: [Record] = []
    for index in 0..<Int64.random(in: 1...4, using: &self.generator) {
      let record = Record(
        offset: self.end + index, key: UInt8.random(in: 0..<12, using: &self.generator),
        value: self.chance(4) ? nil : UInt16.random(in: .min ... .max, using: &self.generator),
        timestamp: self.clock + Int64.random(in: -300...300, using: &self.generator), producer: attributes.producerID.rawValue,
        batch: self.end)
      new.append(record)
      try builder.append(
        timestamp: Timestamp(record.timestamp), key: ByteBuffer(integer: record.key), value: record.value.map { ByteBuffer(integer: $0) },
        headers: self.chance(3) ? [RecordHeader(key: "h", value: ByteBuffer(string: "v"))] : [])
    }
    let batch = try builder.finish(using: Compressor())
    if batch.readableBytes > self.config.segmentBytes { return }
    // In the model before it is in the log: if the power goes now, it may be there or not.
    self.records += new
    self.end += Int64(new.count)
    if attributes.isTransactional {
      if self.open[attributes.producerID.rawValue] == nil { self.open[attributes.producerID.rawValue] = new[0].offset }
      self.sequences[attributes.producerID.rawValue] = header(of: batch).lastSequence
    }
    _ = try log.append(header(of: batch), batch: batch, leaderEpoch: LeaderEpoch(0), now: Timestamp(self.clock))
  }

  private mutating func end(_ producer: Int64, from first: Int64, _ log: inout PartitionLog) throws {
    let isCommit = self.chance(2)
    let batch = try EndTransactionMarker(isCommit: isCommit, coordinatorEpoch: 0).batch(
      producerID: ProducerID(producer), producerEpoch: ProducerEpoch(0), timestamp: Timestamp(self.clock), using: RecordWorkspace())
    self.trace.append("\(isCommit ? "commit" : "abort") of \(producer) at \(self.end)")
    _ = try log.append(header(of: batch), batch: batch, leaderEpoch: LeaderEpoch(0), origin: .coordinator, now: Timestamp(self.clock))
    self.open[producer] = nil
    let ended = isCommit ? [] : self.records.filter { $0.producer == producer && $0.offset >= first }.map { $0.offset }
    self.ending = (self.end, ended)
    self.end += 1
    // Durable at once: else the model would not know after a restart whether it is decided.
    try self.flush(&log)
    self.aborted.formUnion(ended)
    self.ending = nil
  }

  private mutating func flush(_ log: inout PartitionLog) throws {
    try log.flush()
    self.durableEnd = self.end
  }

  private mutating func checkpoint(_ log: inout PartitionLog) throws { try log.checkpoint() }

  private mutating func truncate(_ log: inout PartitionLog) throws {
    // A replica cuts what was not committed: nothing of a decided transaction, and nothing that was compacted.
    let floor = max(self.doubtEnd, self.records.last { $0.offset < self.durableEnd }?.offset ?? 0)
    guard self.open.isEmpty, self.end > self.durableEnd, floor <= self.durableEnd else { return }
    self.trace.append("truncate to \(self.durableEnd)")
    self.records.removeAll { $0.offset >= self.durableEnd }
    self.end = self.durableEnd
    try log.truncate(to: Offset(self.durableEnd), now: Timestamp(self.clock))
    guard log.logEndOffset.rawValue == self.end else {
      throw Failure(description: "truncated to \(self.end), the log ends at \(log.logEndOffset)")
    }
  }

  // MARK: Compaction

  private mutating func compact(_ log: inout PartitionLog) throws {
    let mark = log.logEndOffset
    guard let candidate = try log.compactionCandidate(highWatermark: mark, now: Timestamp(self.clock)) else { return }
    let memory = self.chance(3) ? Int.random(in: 96...400, using: &self.generator) : 1 << 16
    let now = self.clock
    self.trace.append("compact \(candidate.firstDirtyOffset)..<\(candidate.endOffset), \(memory) bytes")
    self.doubtEnd = max(self.doubtEnd, candidate.endOffset.rawValue)
    guard let compaction = try log.beginCompaction(candidate, memory: memory, loadFactor: 0.9, now: Timestamp(now)) else {
      throw Failure(description: "it is not begun")
    }
    while true {
      switch try compaction.step(byteCount: Int64.random(in: 1...2_000, using: &self.generator)) {
      case .working: if self.chance(3) { try self.append(&log) }
      case .replace(let replacement):
        guard log.beginReplacement(replacement) else { throw Failure(description: "the segments are not what they were") }
        if self.chance(3) { try self.append(&log) }
        guard try replacement.commit() else { throw Failure(description: "no commit without a truncation") }
        if self.chance(3) { try self.append(&log) }
        guard let removal = try log.completeReplacement(replacement) else { throw Failure(description: "the segments went") }
        if self.chance(3) { try self.append(&log) }
        if self.options.truncates, self.chance(8) {
          try self.truncate(&log)
        }
        try replacement.settle()
        log.endReplacement()
        if self.chance(2) { try removal.remove() }
      case .sealed: throw Failure(description: "sealed what was to be compacted")
      case .compacted(let report):
        self.rounds += 1
        log.endCompaction(report)
        self.trace.append("compacted up to \(report.endOffset), \(report.writtenRecordCount) of \(report.readRecordCount) records")
        self.expect(candidate, report, now: now)
        if report.endOffset == candidate.endOffset { try self.compare(&log) } else { try self.adopt(&log, isRestart: false) }
        return
      case .abandoned:
        self.trace.append("abandoned")
        try compaction.abandon()
        // Some of its segments may be in place.
        return try self.adopt(&log, isRestart: false)
      }
    }
  }

  /// What compaction is to leave, by its definition: of the records below its end those that no later committed one with the same key
  /// follows, tombstones for a while.
  private mutating func expect(_ candidate: CompactionCandidate, _ report: CompactionReport, now: Int64) {
    let (first, end) = (candidate.firstDirtyOffset.rawValue, report.endOffset.rawValue)
    var last: [UInt8: Int64] = [:]
    for record in self.records where (first..<end).contains(record.offset) && !self.aborted.contains(record.offset) {
      last[record.key] = record.offset
    }
    let horizons = self.horizons
    self.records.removeAll { record in
      guard record.offset < end else { return false }
      if self.aborted.contains(record.offset) || record.offset < last[record.key] ?? 0 { return true }
      return record.value == nil && horizons[record.batch].map { now >= $0 } ?? false
    }
    for record in self.records where record.offset < end && record.value == nil && self.horizons[record.batch] == nil {
      self.horizons[record.batch] = now + self.config.compaction!.deleteRetention.wholeMilliseconds
    }
  }

  // MARK: Comparing

  /// The records that a reader of committed transactions gets, and those of open ones.
  private mutating func read(_ log: inout PartitionLog) throws -> [Record] {
    let bytes = try log.readAll(maxBytes: Int.random(in: 1...2_000, using: &self.generator))
    let aborted = try log.abortedTransactions(from: log.logStartOffset, upTo: log.logEndOffset)
    var found: [Record] = []
    var batches = BatchSequence(ByteBuffer(bytes: bytes))
    while let batch = try batches.next() {
      if batch.header.attributes.isControl { continue }
      var records = try batch.records(using: Decompressor())
      while let record = try records.next() {
        let producer = batch.header.producerID
        if batch.header.attributes.isTransactional,
          aborted.contains(where: { $0.producerID == producer && ($0.firstOffset...$0.lastOffset).contains(record.offset) })
        {
          continue
        }
        found.append(
          Record(
            offset: record.offset.rawValue, key: record.key!.getInteger(at: record.key!.readerIndex)!,
            value: record.value.map { $0.getInteger(at: $0.readerIndex)! }, timestamp: record.timestamp.rawValue,
            producer: producer.rawValue, batch: batch.header.baseOffset.rawValue))
      }
    }
    guard batches.remainingByteCount == 0 else { throw Failure(description: "bytes that are no batch") }
    return found
  }

  private mutating func compare(_ log: inout PartitionLog) throws {
    guard log.logEndOffset.rawValue == self.end else { throw Failure(description: "the end is \(log.logEndOffset), not \(self.end)") }
    let found = try self.read(&log)
    let expected = self.records.filter { !self.aborted.contains($0.offset) }
    if found != expected {
      let (missing, extra) = (Set(expected).subtracting(found), Set(found).subtracting(expected))
      throw Failure(
        description: "missing: \(missing.sorted { $0.offset < $1.offset }), too many: \(extra.sorted { $0.offset < $1.offset })")
    }
  }

  /// After a restart, or a round with a small map: nothing may be there that was not, nor be lost that was durable and is not followed by
  /// another record of its key. What is there is the model from now on.
  private mutating func adopt(_ log: inout PartitionLog, isRestart: Bool = true) throws {
    let (found, end) = (try self.read(&log), log.logEndOffset.rawValue)
    if let ending, end > ending.marker { self.aborted.formUnion(ending.records) }
    self.ending = nil
    guard (self.durableEnd...self.end).contains(end) else {
      throw Failure(description: "the log ends at \(end), expected \(self.durableEnd)...\(self.end)")
    }
    let known = self.records.filter { $0.offset < end && !self.aborted.contains($0.offset) }
    if let invented = Set(found).subtracting(known).min(by: { $0.offset < $1.offset }) {
      throw Failure(description: "invented: \(invented)")
    }
    var last: [UInt8: Int64] = [:]
    for record in known where !self.open.values.contains(where: { $0 <= record.offset }) { last[record.key] = record.offset }
    for record in Set(known).subtracting(found).sorted(by: { $0.offset < $1.offset }) {
      let isReplaced = record.offset < last[record.key] ?? 0
      guard record.offset < self.doubtEnd, isReplaced || record.value == nil else { throw Failure(description: "lost: \(record)") }
    }
    self.records = found
    self.end = end
    if isRestart { self.durableEnd = end }
    self.sequences = [:]
    let table = try log.producerTable()
    for producer in Int64(1)...3 {
      let entry = table[ProducerID(producer)]
      self.open[producer] = entry?.transactionFirstOffset?.rawValue
      if let entry, entry.lastSequence >= 0 { self.sequences[producer] = entry.lastSequence }
    }
    // A horizon may have been noted by a round that was broken off.
    self.horizons = [:]
    var batches = BatchSequence(ByteBuffer(bytes: try log.readAll()))
    while let batch = try batches.next() {
      if let horizon = batch.deleteHorizon { self.horizons[batch.header.baseOffset.rawValue] = horizon.rawValue }
    }
  }
}
