import AccessControl
import ConfigCore
import Metadata
import Mirroring
import Mirrors
import Model
import NIOCore
import Records
import Testing

@testable import MetadataRecords

@Suite struct MirrorFormatTests {
  private let mask = ProducerIDMask("a", "b")

  private func batch(_ values: String..., producer: Int64 = 7) throws -> ByteBuffer {
    var builder = RecordBatchBuilder(.init(producerID: ProducerID(producer), producerEpoch: ProducerEpoch(0), baseSequence: 0))
    for value in values { try builder.append(timestamp: Timestamp(1), key: nil, value: ByteBuffer(string: value)) }
    return try builder.finish(using: RecordWorkspace().compressor)
  }

  private func copy(_ source: ByteBuffer, to end: Int64) throws -> ByteBuffer {
    var translator = BatchTranslator(source, offsets: .zero..<Offset(end), epoch: LeaderEpoch(3), mask: self.mask)
    var chunk = ByteBuffer()
    #expect(try translator.next(into: &chunk) == .zero)
    return chunk
  }

  @Test func `the mask of stored producer IDs never changes, and is undone by the reversed mirror`() {
    let copied = self.mask.apply(to: ProducerID(7))
    #expect(copied == ProducerID(3 << 40 + 7))
    #expect(ProducerIDMask("b", "a").apply(to: copied) == ProducerID(7))
    #expect(self.mask.apply(to: .none) == .none)
  }

  @Test func `a copy equals only the batch that it was made from`() throws {
    let local = try self.copy(self.batch("x", "y"), to: 2)
    let sources = try [self.batch("x", "y"), self.batch("x", "z"), self.batch("x", "y", producer: 8), self.batch("x"), local]
    for (index, source) in sources.enumerated() {
      var comparison = LogComparison(mask: self.mask)
      _ = try comparison.all(local, source, in: .zero..<Offset(2))
      #expect(comparison.differentOffset == (index == 0 ? nil : .zero))
      #expect(comparison.equalCount == (index == 0 ? 2 : 0))
    }
  }

  @Test func `a damaged batch does not get a new checksum`() throws {
    var source = try self.batch("x")
    source.setString("y", at: source.writerIndex - 2)
    var translator = BatchTranslator(source, offsets: .zero..<Offset(1), epoch: LeaderEpoch(3), mask: self.mask)
    var chunk = ByteBuffer()
    #expect(throws: MirrorFault.self) { try translator.next(into: &chunk) }
  }

  @Test func `empty batches reach a distant first offset`() throws {
    var (batches, ends) = (BatchSequence(try self.copy(ByteBuffer(), to: 5_000_000_000)), [Int64]())
    while let batch = try batches.next() { ends.append(batch.header.nextOffset.rawValue) }
    #expect(ends == [2_147_483_647, 4_294_967_294, 5_000_000_000])
  }

  @Test func `metadata records keep every field`() throws {
    let ids = (1...3).map { KafkaUUID(high: $0, low: $0) }
    let link = MirrorLink(
      id: ids[0], name: "m", sourceClusterID: "c", configs: ["k": "v"], credentials: [.init(name: "p", value: Secret("s"))])
    var topic = MirroredTopic(topicID: ids[1], linkID: ids[0], sourceTopicID: ids[2], copyEpoch: 4)
    var partition = MirroredPartition(
      divergingOffset: .zero,
      promotion: .init(copiedEnd: Offset(5), sourceEnd: Offset(6), completeTime: Timestamp(7), abortedCount: 8, isSealed: true))
    (partition.isTruncating, partition.truncationEpoch, partition.isCatchingUp) = (true, LeaderEpoch(9), true)
    (topic.state, topic.sourceConfigs) = (.promoting, ["a": "b"])
    topic[PartitionID(1)] = partition
    for change in [MirrorChange.link(link), .topic(topic), .removeLink(ids[0])] { #expect(try MirrorChange(change.record) == change) }
  }
}
