import Model
import Testing

@testable import Metadata

@Suite struct RequestRetryTests {
  private var harness = MachineHarness()
  private let id = KafkaUUID(high: 9, low: 9)
  private let partition: TopicIDPartition

  init() throws {
    for broker: Int32 in 1...3 { try self.harness.addBroker(broker) }
    self.partition = try self.harness.createTopic("old", [1, 2])
  }

  /// Runs the request, then retries it on a controller that started from a snapshot. The retry must write nothing.
  private mutating func retry<Request: RetriableRequest>(
    _ request: Request, meanwhile: (inout MachineHarness) throws -> Void = { _ in }
  ) throws -> (first: Request.Response, second: Request.Response) {
    let first = try self.harness.run(Deduplicated(request, id: self.id))
    try meanwhile(&self.harness)
    let before = self.harness.image
    let image = try MetadataImage(clusterID: before.clusterID, snapshot: MetadataSnapshot(before), offset: before.offset)
    self.harness.machine = ControllerMachine(image: image, settings: self.harness.machine.settings, seed: 77)
    let second = try self.harness.run(Deduplicated(request, id: self.id))
    #expect(self.harness.image == before)
    return (first, second)
  }

  @Test mutating func createTopics() throws {
    let request = CreateTopics([.init("old"), .init("new", numPartitions: 2, configs: [.init(name: "retention.ms", value: "5")])])
    let (first, second) = try self.retry(request)
    #expect(second.map(\.code) == [.topicAlreadyExists, .none])
    #expect(try first[1].outcome.get() == second[1].outcome.get())
    let other = try self.harness.run(Deduplicated(request, id: KafkaUUID(high: 9, low: 10)))
    #expect(other.map(\.code) == [.topicAlreadyExists, .topicAlreadyExists])
  }

  @Test mutating func onlyEarlierCopiesAreSuperseded() throws {
    try self.harness.run(SupersedeCopies(of: self.id, before: 2))
    #expect((0...3).map { SupersedeCopies(of: self.id, before: $0).isSuperseded(in: self.harness.image) } == [true, true, false, false])
    #expect(self.harness.image.receipts[self.id].isEmpty)
    #expect(throws: ApiError.self) { try self.harness.run(SupersedeCopies(of: self.id, before: 1)) }
  }

  @Test mutating func aDeletedTopicIsNotCreatedAgain() throws {
    let (_, second) = try self.retry(CreateTopics([.init("new")])) { try $0.run(DeleteTopics([.init(name: "new")])) }
    #expect(second.map(\.code) == [.none])
  }

  @Test(arguments: [false, true]) mutating func deleteTopicsSparesANewTopicOfTheSameName(byID: Bool) throws {
    let request = DeleteTopics([byID ? .init(name: nil, id: self.partition.topicID) : .init(name: "old"), .init(name: "missing")])
    let (first, second) = try self.retry(request) { _ = try $0.createTopic("old", [1]) }
    #expect(first == second)
    #expect(second.map { $0.error?.code } == [nil, .unknownTopicOrPartition])
  }

  @Test mutating func createPartitions() throws {
    let (_, second) = try self.retry(CreatePartitions([.init("old", count: 3), .init("missing", count: 3)]))
    #expect(second.map { $0.error?.code } == [nil, .unknownTopicOrPartition])
  }

  @Test mutating func cancelReassignment() throws {
    try self.harness.run(AlterPartitionReassignments([.init("old", PartitionID(0), nodes(1, 3))]))
    let (_, second) = try self.retry(AlterPartitionReassignments([.init("old", PartitionID(0), nil)]))
    #expect(second.map(\.error) == [nil])
  }

  @Test mutating func electLeaders() throws {
    try self.harness.run(AlterPartitionReassignments([.init("old", PartitionID(0), nodes(2, 1))]))
    let (_, second) = try self.retry(ElectLeaders(electionType: 0, nil))
    #expect(second.map(\.outcome) == [.elected])
  }

  @Test mutating func unregisterBroker() throws {
    try self.harness.fence(3)
    _ = try self.retry(UnregisterBroker(nodeID: NodeID(3)))
    #expect(self.harness.image.broker(NodeID(3)) == nil)
  }

  @Test mutating func alterConfigsDoesNotUndoALaterChange() throws {
    let later = AlterConfigs([.init(.topic("old"), [.init(name: "retention.ms", value: "2")])])
    let request = IncrementalAlterConfigs([.init(.topic("old"), [.init("retention.ms", .set, "1")])])
    let (_, second) = try self.retry(request) { try $0.run(later) }
    #expect(second.map(\.error) == [nil])
  }

  @Test mutating func updateFeaturesDoesNotUndoALaterChange() throws {
    _ = try self.retry(UpdateFeatures([.init("transaction.version", 1, 2)])) {
      try $0.run(UpdateFeatures([.init("transaction.version", 2)]))
    }
    #expect(self.harness.image.featureLevel("transaction.version") == 2)
  }

  @Test mutating func aRequestThatChangesNothingHasNoReceipt() throws {
    _ = try self.retry(CreateTopics([.init("new")], validateOnly: true))
    _ = try self.retry(CreateTopics([.init("old")]))
    #expect(self.harness.image.receipts.all.isEmpty)
  }

  @Test(arguments: [false, true]) func theReceiptSharesTheLastBatch(isDivisible: Bool) {
    var decision = Decision([MetadataChange](repeating: .noOp, count: 10_000), (), isDivisible: isDivisible)
    decision.append(RequestReceipt(requestID: self.id, items: [.init()]))
    #expect(decision.batches.map(\.count) == (isDivisible ? [9_999, 2] : [10_001]))
  }

  @Test func receiptsAreBounded() {
    var receipts = RequestReceipts()
    for number: UInt64 in 0...4_096 { receipts.append(RequestReceipt(requestID: KafkaUUID(high: 1, low: number), items: [.init()])) }
    #expect(receipts.all.count == 4_096 && receipts[KafkaUUID(high: 1, low: 0)].isEmpty)
    receipts.append(RequestReceipt(requestID: self.id, items: Array(repeating: .init(), count: 19_000)))
    #expect(receipts.all.count == 1_001 && receipts[self.id].count == 19_000)
  }
}
