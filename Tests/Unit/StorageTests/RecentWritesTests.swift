import Base
import Environment
import LogCore
import Model
import NIOCore
import Storage
import Testing
import VirtualWorld

@Suite struct RecentWritesTests {
  private func batch(_ byte: Int, count: Int = 100) -> ByteBuffer {
    makeBatch(values: [[UInt8](repeating: UInt8(truncatingIfNeeded: byte), count: count)])
  }

  /// One batch from memory and from its file.
  private func read(_ log: inout PartitionLog, at offset: Offset) throws -> (cached: [UInt8]?, stored: [UInt8]) {
    let slice = try log.read(from: offset, maxBytes: 1, upTo: log.logEndOffset, minOneBatch: true)
    var buffer = ByteBuffer()
    let isCached = slice.tail?.read(at: slice.position, byteCount: slice.byteCount, into: &buffer) == true
    return (isCached ? Array(buffer.readableBytesView) : nil, try slice.bytes())
  }

  /// Appends, truncates and rolls at random. Returns how many reads from memory agreed with the file, and how many did not.
  private func compare(seed: UInt64, mutant: EngineMutant? = nil) throws -> (right: Int, wrong: Int) {
    var node = try WriteAheadFixture(count: 2, config: LogConfig(segmentBytes: 100_000), mutant: mutant)
    var generator = SeededGenerator(seed: seed)
    var (right, wrong) = (0, 0)
    for step in 0..<120 {
      let index = Int.random(in: 0..<2, using: &generator)
      let end = node.logs[index].logEndOffset.rawValue
      switch Int.random(in: 0..<8, using: &generator) {
      case 0: try node.logs[index].truncate(to: Offset(max(0, end - 3)), now: Timestamp(0))
      case 1, 2: try node.logs[index].append(self.batch(step, count: 8_200))
      default: try node.logs[index].append(self.batch(step, count: Int.random(in: 1...8_000, using: &generator)))
      }
      let newEnd = node.logs[index].logEndOffset.rawValue
      for offset in max(0, newEnd - 4)..<newEnd {
        let (cached, stored) = try self.read(&node.logs[index], at: Offset(offset))
        if let cached { if cached == stored { right += 1 } else { wrong += 1 } }
      }
    }
    return (right, wrong)
  }

  @Test func memoryAgreesWithTheFile() throws {
    for seed in 0..<4 as Range<UInt64> {
      let (right, wrong) = try self.compare(seed: seed)
      #expect(right > 50 && wrong == 0, "seed \(seed)")
    }
  }

  @Test(arguments: [EngineMutant?.none, .keepsTruncatedTail]) func aTruncationForgetsItsRecords(mutant: EngineMutant?) throws {
    var node = try WriteAheadFixture(mutant: mutant)
    for byte in 0..<2 { try node.logs[0].append(self.batch(byte)) }
    try node.logs[0].truncate(to: Offset(1), now: Timestamp(0))
    // One write that is too large for the cache, with a small batch where the truncated one was.
    var batches = makeBatch(values: [[UInt8](repeating: 9, count: 100)], baseOffset: 1, leaderEpoch: 1)
    batches.writeImmutableBuffer(makeBatch(values: [[UInt8](repeating: 9, count: 9_000)], baseOffset: 2, leaderEpoch: 1))
    _ = try node.logs[0].appendAsFollower(batches, now: Timestamp(0))
    let (cached, stored) = try self.read(&node.logs[0], at: Offset(1))
    #expect((cached == nil || cached == stored) == (mutant == nil))
  }

  @Test func aSegmentThatLostItsSlotUsesItsFile() throws {
    var node = try WriteAheadFixture(count: 129)
    for index in node.logs.indices { try node.logs[index].append(self.batch(index)) }
    #expect(try self.read(&node.logs[0], at: .zero).cached == nil)
    let last = try self.read(&node.logs[128], at: .zero)
    #expect(last.cached == last.stored)
  }

  @Test func aCommitReadsNoSegment() throws {
    var node = try WriteAheadFixture()
    node.disk.inject(DiskFault(.read, .io, pathSuffix: ".log"))
    #expect(try node.commit() == [true])
    #expect(node.disk.isInTrouble)
    node.disk.makeWell()
    try node.losePower()
    #expect(node.logs[0].logEndOffset == Offset(1))
  }

  @Test func aTruncatedFlushLeavesNothingInTheBlock() throws {
    var node = try WriteAheadFixture(count: 2)
    for byte in 0..<2 { try node.logs[0].append(self.batch(byte)) }
    try node.logs[1].append(self.batch(2))
    let tickets = try node.logs.indices.compactMap { try node.logs[$0].beginFlush() }
    try node.logs[0].truncate(to: Offset(1), now: Timestamp(0))
    #expect(try node.store.writeAhead.commit(tickets.compactMap { $0.writeAheadCandidate }).isDurable == [false, true])
    try node.losePower()
    #expect(node.logs.map { $0.logEndOffset } == [Offset(1), Offset(1)])
  }
}
