import Base
import Environment
import Model
import Testing
import VirtualWorld

@testable import ClusterSimulation

@Suite("Where the checkers find the end of a log on a disk")
struct DiskLogTests {
  private let disk: FaultyDisk = FaultyDisk(seed: 1)

  init() throws {
    for path in ["data", "data/t-0"] { try self.disk.createDirectory(path) }
    for path in ["/", "data"] { try self.disk.syncDirectory(path) }
  }

  /// Writes segment 0 durably: for each offset a batch header with a valid checksum.
  private func writeSegment(_ baseOffsets: [UInt8]) throws {
    let covered = [UInt8](repeating: 0, count: 40)
    let checksum = withUnsafeBytes(of: covered.withUnsafeBytes { CRC32C.checksum($0) }.bigEndian) { Array($0) }
    let lengthEpochAndMagic: [UInt8] = [0, 0, 0, 49, 0, 0, 0, 0, 2]
    var bytes: [UInt8] = []
    for offset in baseOffsets { bytes += [[0, 0, 0, 0, 0, 0, 0, offset], lengthEpochAndMagic, checksum, covered].joined() }
    let file = try self.create(segment: 0)
    try bytes.withUnsafeBytes { try file.write($0, at: 0) }
    try file.sync()
    try self.disk.syncDirectory("data/t-0")
  }

  private func create(segment digit: Int) throws -> FaultyFile {
    try self.disk.open("data/t-0/0000000000000000000\(digit).log", .createNew)
  }

  private var durableEnd: Offset {
    DiskLogReader(self.disk, logDirectories: ["data"]).read(TopicPartition("t", PartitionID(0)), durable: true, lastSegmentOnly: true)
      .endOffset
  }

  @Test("Before any number of segments that were never synced")
  func endBeforeUnsyncedSegments() throws {
    try self.writeSegment([0, 1])
    for digit in [2, 3] { _ = try self.create(segment: digit) }
    #expect(self.durableEnd == Offset(2))
  }

  @Test("Before a torn batch that lost only its offset, which the checksum does not cover")
  func endBeforeABatchWithoutOffset() throws {
    try self.writeSegment([0, 1, 0])
    #expect(self.durableEnd == Offset(2))
  }
}
