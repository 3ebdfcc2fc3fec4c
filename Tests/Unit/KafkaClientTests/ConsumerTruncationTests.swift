import Base
import Model
import NIOCore
import Records
import Synchronization
import Testing
import Wire

@testable import KafkaClient

/// Log truncation under a consumer (KIP-320).
@Suite(.timeLimit(.minutes(2))) struct ConsumerTruncationTests {
  private let partition = KafkaClient.TopicPartition(topic: "t", partition: 0)

  private static func batch(at offset: Int64, epoch: Int32) throws -> ByteBuffer {
    let batch = try ConsumerTests.batch(["a", "b"])
    var (bytes, header) = (batch.bytes, batch.header)
    (header.baseOffset, header.partitionLeaderEpoch) = (Offset(offset), LeaderEpoch(epoch))
    bytes.withUnsafeMutableReadableBytes { header.write(to: $0) }
    return bytes
  }

  private func nextFetch(_ state: inout ConsumerState) throws -> ConsumerState.Order {
    let orders = state.takeFetches(now: .origin) { _ in true }
    return try #require(orders.first)
  }

  /// A consumer that has fetched offsets 0 and 1 of epoch 1, and 2 and 3 of epoch 2.
  private func consumer(_ reset: OffsetReset, batchesTaken: Int) throws -> ConsumerState {
    var configuration = ConsumerConfiguration(ClientConfiguration(bootstrap: []))
    configuration.offsetReset = reset
    var state = ConsumerState(configuration)
    state.assign([self.partition: .offset(0)])
    for records in [try Self.batch(at: 0, epoch: 1), try Self.batch(at: 2, epoch: 2)] {
      let order = try self.nextFetch(&state)
      state.fetched(order, .init(records: records, highWatermark: 10), pool: DecompressorPool())
    }
    for _ in 0..<batchesTaken { _ = state.take() }
    return state
  }

  @Test(arguments: [(OffsetReset.earliest, 2), (.latest, 2), (.fail, 1)])
  func resumesAtTheDivergence(reset: OffsetReset, batchesTaken: Int) throws {
    var state = try self.consumer(reset, batchesTaken: batchesTaken)
    let order = try self.nextFetch(&state)
    #expect(order.offset == 4 && order.lastFetchedEpoch == 2)
    state.diverged(order, epoch: 1, endOffset: 2)
    let (event, next) = (state.take(), try self.nextFetch(&state))
    #expect(event == nil, "truncated records that were only prefetched are dropped without an error")
    #expect(next.offset == 2 && next.lastFetchedEpoch == 1)
  }

  @Test func pauseKeepsTheEpochAndSeekClearsIt() throws {
    var state = try self.consumer(.fail, batchesTaken: 1)
    for isPaused in [true, false] { state.setPaused(isPaused, [self.partition]) }
    let resumed = try self.nextFetch(&state)
    #expect(resumed.offset == 2 && resumed.lastFetchedEpoch == 1)
    _ = state.seek(self.partition, to: .offset(9))
    state.diverged(resumed, epoch: 0, endOffset: 0)
    let sought = try self.nextFetch(&state)
    #expect(sought.offset == 9 && sought.lastFetchedEpoch == -1)
  }

  @Test(arguments: [false, true])
  func recreatedTopicIsNotATruncation(isRecreated: Bool) throws {
    var state = try self.consumer(.earliest, batchesTaken: 2)
    for id in [KafkaUUID(high: 1, low: 1), .zero, KafkaUUID(high: 1, low: isRecreated ? 2 : 1)] { state.observe(topicID: id, of: "t") }
    let order = try self.nextFetch(&state)
    #expect(order.lastFetchedEpoch == (isRecreated ? -1 : 2))
  }

  @Test func failsWithoutAResetPolicy() async throws {
    let cluster = try await FakeCluster(brokers: 1, versions: FakeCluster.newest)
    cluster.state.withLock { $0.leaderEpoch = 3 }
    let records = try Self.batch(at: 0, epoch: 2)
    cluster.answer(FetchRequest.self) { request, _, _ in
      var data = FetchResponse.PartitionData(partitionIndex: 0, highWatermark: 10)
      if request.topics[0].partitions[0].lastFetchedEpoch == 2 {
        data.divergingEpoch = .init(epoch: 2, endOffset: 1)
      } else {
        data.records = .bytes(records)
      }
      return FetchResponse(responses: [.init(topic: "t", partitions: [data])])
    }
    let consumer = KafkaConsumer(ConsumerConfiguration(cluster.configuration))
    consumer.assign([self.partition: .offset(0)])
    _ = try await consumer.next()
    let error = await #expect(throws: KafkaError.self) { try await consumer.next() }
    #expect(error?.code == .offsetOutOfRange && error?.message.contains("truncated to offset 1") == true)
    await consumer.close()
    await cluster.stop()
  }

  @Test func commitsCarryTheEpochOnlyWhereItIsKnown() {
    var offsets = ReadOffsets()
    offsets.begin(self.partition, readTo: nil)
    offsets.handOut(self.partition, upTo: 4, epoch: 2)
    offsets.countAsRead()
    let read = offsets.takeCommit(of: nil)
    _ = offsets.setRead([self.partition: 9])
    let chosen = offsets.takeCommit(of: nil)
    #expect(read.epochs[self.partition] == 2 && chosen.epochs[self.partition] == -1)
  }
}
