import Model
import NIOCore
import NIOPosix
import Testing
import Wire

@testable import KafkaClient

/// The acknowledgements that the command line cannot produce.
@Suite struct ShareSessionTests {
  private func delivery(_ data: ShareFetchResponse.PartitionData = .init()) -> ShareDelivery {
    ShareDelivery(data, topic: "t", id: TopicIDPartition(.zero, PartitionID(0)), session: 1, lockDuration: .seconds(30))
  }

  @Test func acknowledgementsAreOrderedAndMerged() throws {
    let client: ClientConfiguration = try ClientConfiguration(bootstrap: "127.0.0.1:1")
    let unopened: BrokerConnection = BrokerConnection(client.bootstrap[0], client, on: MultiThreadedEventLoopGroup.singleton.next())
    let session: ShareSession = ShareSession(on: unopened, group: "g", member: "m")
    let given: [(Int64, AcknowledgeType?)] = [(5, .renew), (1, .renew), (0, .accept), (1, .accept), (2, nil), (3, .reject), (3, .renew)]
    session.unsent = given.map { ShareAcknowledgement(delivery: self.delivery(), first: $0.0, last: $0.0, type: $0.1) }
    let request: ShareAcknowledgeRequest = session.acknowledgeRequest(session.takeUnsent())
    let batches: [String] = request.topics[0].partitions[0].acknowledgementBatches.map {
      "\($0.firstOffset)-\($0.lastOffset) \($0.acknowledgeTypes)"
    }
    #expect(batches == ["0-1 [1]", "2-2 [0]", "3-3 [3]", "5-5 [4]"])
    #expect(request.isRenewAck)
  }

  @Test(arguments: [false, true]) func aCorruptBatchIsNoGap(isCorrupt: Bool) {
    var data: ShareFetchResponse.PartitionData = .init()
    data.records = .bytes(ByteBuffer(repeating: 0, count: isCorrupt ? 100 : 0))
    data.acquiredRecords = [.init(firstOffset: 3, lastOffset: 9, deliveryCount: 1)]
    var (records, skipped): ([ShareRecord], [ShareAcknowledgement]) = ([], [])
    let configuration: ShareConsumerConfiguration = ShareConsumerConfiguration(ClientConfiguration(bootstrap: []), group: "g")
    let error: KafkaError? = self.delivery(data).decode(into: &records, &skipped, configuration, DecompressorPool())
    let ranges: [String] = skipped.map { "\($0.first)-\($0.last) \($0.type?.rawValue ?? 0)" }
    #expect(ranges == [isCorrupt ? "3-9 2" : "3-9 0"])
    #expect((error != nil) == isCorrupt)
  }
}
