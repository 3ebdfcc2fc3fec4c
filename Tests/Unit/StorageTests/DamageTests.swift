import Base
import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import TestSupport
import Testing
import VirtualWorld

@Suite("Damaged bytes")
struct DamageTests {
  /// A closed and opened log of many segments, some of them sealed, and what is in it.
  struct Case {
    private static let partition = TopicPartition("t", PartitionID(0))
    let disk: FaultyDisk
    var generator: SeededGenerator
    private var store: LogDirectory
    private let config: LogConfig
    var log: PartitionLog
    var batches: [ByteBuffer] = []
    var offsets: [Range<Int64>] = []
    var timestamps: [Int64] = []
    private var nextSequence = 0

    /// - Parameters:
    ///   - reopens: whether the process that wrote the log is another than the one that reads it.
    ///   - isNoise: the values do not become smaller by compression.
    init(seed: UInt64, reopens: Bool = true, segmentBytes: Int = 3_000, isNoise: Bool = false) throws {
      var generator = SeededGenerator(seed: seed ^ 0xDA_3A6E)
      let disk = FaultyDisk(seed: seed)
      self.disk = disk
      let config = LogConfig(
        segmentBytes: segmentBytes, indexIntervalBytes: Int.random(in: 0...400, using: &generator), retentionAge: nil,
        sealing: SealingConfig(frameByteCount: Int.random(in: 200...900, using: &generator), lag: .zero, segmentByteCountMin: 0))
      self.store = try Self.open(disk, &generator)
      self.config = config
      self.log = try PartitionLog.create(in: self.store, topicPartition: Self.partition, topicID: .zero, config: config, now: Timestamp(1))
      self.generator = generator
      var clock: Int64 = 1_000
      for number in 0..<60 {
        clock += Int64.random(in: 10...50, using: &self.generator)
        let values = (0..<Int.random(in: 1...4, using: &self.generator)).map { index in
          let tail = Int.random(in: 0...200, using: &self.generator)
          if isNoise { return (0..<800).map { _ in UInt8.random(in: 0...255, using: &self.generator) } }
          return Array("value \(number).\(index) ".utf8) + [UInt8](repeating: UInt8(number), count: tail)
        }
        let epoch = LeaderEpoch(Int32(number / 25))
        self.log.beginLeaderEpoch(epoch)
        // Each producer writes a few batches and is heard no more, so that nothing later tells of it.
        let (producer, sequence) = (Int64(number / 5), Int32(number % 5 == 0 ? 0 : self.nextSequence))
        self.nextSequence = Int(sequence) + values.count
        let sent = makeBatch(values: values, baseTimestamp: clock, producerID: producer, producerEpoch: 0, baseSequence: sequence)
        let result = try self.log.append(sent, leaderEpoch: epoch.rawValue)
        self.batches.append(
          makeBatch(
            values: values, baseTimestamp: clock, producerID: producer, producerEpoch: 0, baseSequence: sequence,
            baseOffset: result.baseOffset.rawValue, leaderEpoch: epoch.rawValue))
        self.offsets.append(result.baseOffset.rawValue..<result.lastOffset.rawValue + 1)
        self.timestamps.append(clock)
        if number % 9 == 8 {
          try self.log.flush()
          try self.log.checkpoint()
          if Bool.random(using: &self.generator) { _ = try self.log.sealNext(now: Timestamp(10_000)) }
        }
      }
      try self.log.flush()
      try self.log.checkpoint()
      if reopens { try self.reopen() }
    }

    /// As another process has it, after a clean stop.
    ///
    /// - Parameters:
    ///   - lost: a file of the log that is gone by then.
    ///   - unreadable: one of which a page cannot be read.
    mutating func reopen(without lost: String? = nil, unreadable: String? = nil) throws {
      try self.log.closeCleanly()
      try self.store.closeCleanly(brokerEpoch: BrokerEpoch(1))
      self.disk.killProcess()
      if let lost { try self.disk.removeFile(self.log.directory + "/" + lost) }
      if let unreadable {
        let path = self.log.directory + "/" + unreadable
        self.disk.losePage(of: path, at: Int.random(in: 0...self.disk.contents(of: path)!.count, using: &self.generator))
      }
      self.store = try Self.open(self.disk, &self.generator)
      self.log = try PartitionLog.open(in: self.store, topicPartition: Self.partition, config: self.config, now: Timestamp(1)).log
    }

    /// As another process has it, after this one was killed and what tells of epochs and producers has gone with its directory's entries.
    mutating func crash() throws {
      self.disk.killProcess()
      for name in self.disk.names(in: self.log.directory)
      where name == LogFileName.leaderEpochCheckpoint || LogFileName.parse(name)?.kind == .producerSnapshot {
        try self.disk.removeFile(self.log.directory + "/" + name)
      }
      self.store = try Self.open(self.disk, &self.generator)
      self.log = try PartitionLog.open(in: self.store, topicPartition: Self.partition, config: self.config, now: Timestamp(1)).log
    }

    private static func open(_ disk: FaultyDisk, _ generator: inout SeededGenerator) throws -> LogDirectory {
      try LogDirectory.open(
        disk: disk, path: "/data", nodeID: NodeID(1), clusterID: nil, newClusterID: "c", openFilesMax: OpenFileLimit(8),
        generator: &generator)
    }

    var end: Int64 { self.offsets.last!.upperBound }

    /// Files of closed segments that match.
    func files(_ kinds: [LogFileName.Kind]) -> [String] {
      self.disk.names(in: self.log.directory).sorted().filter { name in
        LogFileName.parse(name).map { kinds.contains($0.kind) && $0.offset < self.log.activeSegmentBaseOffset } ?? false
      }
    }

    /// Changes one bit of one of the files. Returns what was changed.
    mutating func damage(_ kinds: [LogFileName.Kind]) throws -> String {
      let name = try #require(self.files(kinds).randomElement(using: &self.generator))
      let path = self.log.directory + "/" + name
      let position = Int.random(in: 0..<self.disk.contents(of: path)!.count, using: &self.generator)
      let bit = UInt8.random(in: 0..<8, using: &self.generator)
      self.disk.corrupt(path, at: position, flipping: 1 << bit)
      return "\(name), byte \(position), bit \(bit)"
    }

    /// Reads each offset by itself. Returns those that cannot be read; all else has to be what was written.
    mutating func unreadable(_ comment: String) -> [Int64] {
      var unreadable: [Int64] = []
      for (index, range) in self.offsets.enumerated() {
        for offset in range {
          do throws(StorageError) {
            let slice = try self.log.read(
              from: Offset(offset), maxBytes: Int.random(in: 1...4_000, using: &self.generator), upTo: self.log.logEndOffset,
              minOneBatch: true)
            let bytes = try! slice.bytes()
            let written = self.batches[index...].reduce(into: ByteBuffer()) {
              if $0.readableBytes < bytes.count { $0.writeImmutableBuffer($1) }
            }
            #expect(!bytes.isEmpty && written.getBytes(at: 0, length: bytes.count) == bytes, "\(comment): wrong bytes at offset \(offset)")
          } catch {
            guard error.damagedFile != nil else {
              Issue.record("\(comment): \(error)")
              continue
            }
            unreadable.append(offset)
          }
        }
      }
      return unreadable
    }

    /// Reads all segments and puts wrong indexes right.
    mutating func scrub() throws -> [ScrubReport] {
      var (reports, offset) = ([ScrubReport](), Offset.zero)
      while let scrub = try self.log.beginScrub(from: offset, now: Timestamp(1)) {
        while true {
          let outcome = try scrub.step(byteCount: 700)
          if case .working = outcome { continue }
          guard case .scrubbed(let report) = outcome else { throw Unexpected(what: "\(outcome)") }
          try self.log.endScrub(scrub)
          reports.append(report)
          offset = report.endOffset
          break
        }
      }
      return reports
    }

    /// Repairs a segment with what was written, as another replica has it.
    mutating func repair(_ report: ScrubReport) throws {
      let repair = try #require(try self.log.beginRepair(of: report.baseOffset, highWatermark: self.log.logEndOffset, now: Timestamp(1)))
      while true {
        switch try repair.step(byteCount: 500) {
        case .working: continue
        case .abandoned: throw Unexpected(what: "abandoned")
        case .lacks(let offsets):
          var next = Offset?.some(offsets.lowerBound)
          while let offset = next {
            let first = self.offsets.firstIndex { $0.contains(offset.rawValue) }!
            let last = min(first + Int.random(in: 1...3, using: &self.generator), self.batches.count)
            next = try repair.supply(self.batches[first..<last].reduce(into: ByteBuffer()) { $0.writeImmutableBuffer($1) })
          }
        case .replace(let replacement):
          let hasBegun = self.log.beginReplacement(replacement)
          #expect(hasBegun)
          #expect(try replacement.commit())
          let removal = try #require(try self.log.completeReplacement(replacement))
          try replacement.settle()
          self.log.endReplacement()
          try removal.remove()
          return
        }
      }
    }

    /// What is known of the producers, except when they wrote last: a log that is read again only knows what their records say.
    mutating func producers() throws -> [ProducerEntry] {
      try self.log.producerTable().sortedEntries.map { entry in
        var entry = entry
        entry.lastTimestamp = .none
        return entry
      }
    }

    /// Whether looking for times leads where it should.
    mutating func findsTimes() throws -> Bool {
      for (index, timestamp) in self.timestamps.enumerated() {
        let found = try self.log.offset(forTimestamp: Timestamp(timestamp), upTo: self.log.logEndOffset, using: .init())
        if found?.offset.rawValue != self.offsets[index].lowerBound { return false }
      }
      return true
    }
  }
  struct Unexpected: Error { var what: String }

  @Test("No reader gets a changed bit of what an earlier process wrote, and all else can be read")
  func reading() throws {
    var lostCount = 0
    let seeds = Campaign.seeds(0..<150)
    for seed in seeds {
      var log = try Case(seed: seed)
      let what = try log.damage([.log, .sealedLog])
      let unreadable = log.unreadable("seed \(seed), \(what)")
      lostCount += unreadable.count
      // One batch or frame, and what lies between it and the next landmark.
      #expect(unreadable.count < 40, "seed \(seed), \(what): \(unreadable)")
    }
    #expect(lostCount > seeds.count)
  }

  /// Simulation seed 4000384: a broker that lost power had to read a damaged frame for its producers, and took the log out of service.
  @Test("A sealed segment that is damaged keeps no log from starting after a crash")
  func startingAfterACrash() throws {
    var incompleteCount = 0
    for seed in 500..<560 as Range<UInt64> {
      var log = try Case(seed: seed, reopens: false)
      guard !log.files([.sealedLog]).isEmpty else { continue }
      let producers = try log.producers()
      let what = "seed \(seed), \(try log.damage([.sealedLog]))"
      try log.crash()
      // Rebuilding the epochs has taken the recovery point back, and a repair waits for it.
      try log.log.checkpoint()
      #expect(log.log.logEndOffset.rawValue == log.end, "\(what)")
      #expect(log.unreadable(what).count < 40, "\(what)")
      if try log.producers() != producers { incompleteCount += 1 }
      for damaged in try log.scrub() where !damaged.damages.isEmpty { try log.repair(damaged) }
      #expect(try log.producers() == producers, "\(what): what the damaged batches said is not known again")
      #expect(log.unreadable(what).isEmpty, "\(what)")
    }
    #expect(incompleteCount > 5, "no producer was missed")
  }

  @Test("Every changed bit of a segment is found, said by its offsets, and repaired from another replica")
  func repairing() throws {
    var (repairedCount, harmlessCount) = (0, 0)
    let seeds = Campaign.seeds(1_000..<1_200)
    for seed in seeds {
      var log = try Case(seed: seed, reopens: seed % 4 > 0)
      let what = "seed \(seed), \(try log.damage([.log, .sealedLog]))"
      let damaged = try log.scrub().filter { !$0.damages.isEmpty }
      if damaged.isEmpty {
        // Some bits of a compressed frame say nothing.
        #expect(log.unreadable(what).isEmpty, "\(what) was not found")
        harmlessCount += 1
        continue
      }
      #expect(damaged.count == 1, "\(what)")
      if seed % 4 > 0 {
        let told = Set(damaged[0].damages.flatMap { $0.offsets.lowerBound.rawValue..<$0.offsets.upperBound.rawValue })
        #expect(Set(log.unreadable(what)) == told, "\(what): \(damaged[0].damages)")
      }
      try log.repair(damaged[0])
      repairedCount += 1
      #expect(log.unreadable(what).isEmpty, "\(what)")
      #expect(try log.scrub().allSatisfy { $0.damages.isEmpty }, "\(what)")
      #expect(try log.findsTimes(), "\(what)")
    }
    #expect(repairedCount > seeds.count * 4 / 5 && harmlessCount < seeds.count / 20, "\(repairedCount) repaired, \(harmlessCount) harmless")
  }

  /// Found by reading: tombstones that are gone there brought back here what they had deleted.
  @Test("Where this replica has compacted nothing, a batch that another has compacted is no repair")
  func compactedElsewhere() throws {
    var refusedCount = 0
    for seed in 1_400..<1_420 as Range<UInt64> {
      var log = try Case(seed: seed)
      _ = try log.damage([.log])
      for damaged in try log.scrub() where damaged.damages.contains(where: { !$0.offsets.isEmpty }) {
        let repair = try #require(try log.log.beginRepair(of: damaged.baseOffset, highWatermark: log.log.logEndOffset, now: Timestamp(1)))
        while true {
          let outcome = try repair.step(byteCount: 500)
          if case .working = outcome { continue }
          guard case .lacks(let offsets) = outcome else { break }
          let index = log.offsets.firstIndex { $0.contains(offsets.lowerBound.rawValue) }!
          var sequence = BatchSequence(log.batches[index])
          let compacted = try #require(try sequence.next()).emptied()
          #expect(throws: StorageError.self) { try repair.supply(compacted) }
          refusedCount += 1
          break
        }
      }
    }
    #expect(refusedCount > 5)
  }

  /// Simulation seed 8700714: neither the table at its end nor the frames said where each begins, and nothing of it was repaired.
  @Test("A sealed segment of which nobody knows its frames any more is repaired from another replica")
  func framesAndTheirTable() throws {
    var repairedCount = 0
    for seed in 1_300..<1_340 as Range<UInt64> {
      var log = try Case(seed: seed)
      guard let name = log.files([.sealedLog]).randomElement(using: &log.generator) else { continue }
      let path = log.log.directory + "/" + name
      let bytes = log.disk.contents(of: path)!
      let magic: [UInt8] = [0x28, 0xB5, 0x2F, 0xFD]
      let frames = bytes.indices.dropLast(4).filter { bytes[$0] == magic[0] && Array(bytes[$0..<$0 + 4]) == magic }
      log.disk.corrupt(path, at: frames.randomElement(using: &log.generator)!)
      // The size of the last frame.
      log.disk.corrupt(path, at: bytes.count - 9 - 12)
      if seed % 2 == 0 { try log.reopen() }
      let damaged = try log.scrub().filter { !$0.damages.isEmpty }
      #expect(damaged.count == 1, "seed \(seed)")
      for each in damaged { try log.repair(each) }
      #expect(log.unreadable("seed \(seed)").isEmpty)
      repairedCount += damaged.count
    }
    #expect(repairedCount > 20)
  }

  /// Found by reading: a partition with such a page in an index, a snapshot or the end of a sealed segment was never opened again.
  @Test("A page that the device cannot read is as lost as wrong bytes, and no more is")
  func unreadablePages() throws {
    var kinds: [String: Int] = [:]
    for seed in 5_000..<5_060 as Range<UInt64> {
      var log = try Case(seed: seed, segmentBytes: 20_000, isNoise: true)
      let closed = Set(log.files([.log, .sealedLog]))
      let names = log.disk.names(in: log.log.directory).filter { name in
        // What is lost at the end of the log itself, a person has to decide about.
        closed.contains(name) || name == LogFileName.leaderEpochCheckpoint || (LogFileName.parse(name).map { $0.kind != .log } ?? false)
      }
      let name = try #require(names.randomElement(using: &log.generator))
      kinds[String(name.drop { $0 != "." }), default: 0] += 1
      let what = "seed \(seed), \(name)"
      do { try log.reopen(unreadable: name) } catch {
        Issue.record("\(what) is not opened: \(error)")
        continue
      }
      #expect(log.log.logEndOffset.rawValue == log.end, "\(what)")
      #expect(log.unreadable(what).isEmpty == !closed.contains(name), "\(what)")
      for damaged in try log.scrub() where !damaged.damages.isEmpty { try log.repair(damaged) }
      #expect(log.unreadable(what).isEmpty, "\(what)")
      #expect(try log.findsTimes(), "\(what)")
      let next = makeBatch(values: [[1]], baseTimestamp: 1_000_000)
      #expect(try log.log.append(next).baseOffset.rawValue == log.end, "\(what)")
    }
    #expect(kinds.count >= 5, "\(kinds)")
  }

  @Test("A segment that is gone is missed, and comes back from another replica")
  func missing() throws {
    for seed in 4_000..<4_020 as Range<UInt64> {
      var log = try Case(seed: seed)
      let names = log.files([.log, .sealedLog])
      let gone = names[Int(seed) % (names.count - 1) + 1]
      let offset = LogFileName.parse(gone)!.offset
      try log.reopen(without: gone)
      let unreadable = log.unreadable("seed \(seed)")
      #expect(unreadable.first == offset.rawValue, "seed \(seed): \(unreadable)")
      let damaged = try log.scrub().filter { !$0.damages.isEmpty }
      #expect(damaged.flatMap { $0.damages.map(\.offsets) } == [offset..<Offset(unreadable.last! + 1)], "seed \(seed)")
      try log.repair(damaged[0])
      #expect(log.unreadable("seed \(seed)").isEmpty)
      let isSound = try log.scrub().allSatisfy { $0.damages.isEmpty }
      #expect(isSound)
    }
  }

  @Test("A wrong index is found and made anew")
  func indexes() throws {
    var foundCount = 0
    let seeds = Campaign.seeds(2_000..<2_150)
    for seed in seeds {
      var log = try Case(seed: seed)
      let what = "seed \(seed), \(try log.damage([.offsetIndex, .timeIndex]))"
      #expect(log.unreadable(what).isEmpty, "\(what)")
      #expect(try log.scrub().allSatisfy { $0.damages.isEmpty }, "\(what)")
      foundCount += log.log.takeNotices().count
      #expect(try log.findsTimes(), "\(what)")
      #expect(try log.scrub().allSatisfy { $0.damages.isEmpty }, "\(what)")
      #expect(log.log.takeNotices().isEmpty, "\(what)")
    }
    #expect(foundCount >= seeds.count)
  }

  @Test("A sound log has no damage, whoever wrote it")
  func sound() throws {
    for seed in Campaign.seeds(3_000..<3_060) {
      var log = try Case(seed: seed, reopens: seed % 2 == 0)
      #expect(try log.scrub().allSatisfy { $0.damages.isEmpty })
      #expect(log.log.takeNotices().isEmpty)
      #expect(log.unreadable("seed \(seed)").isEmpty)
    }
  }
}
