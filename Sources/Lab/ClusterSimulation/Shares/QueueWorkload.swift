import Base
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// A share group with a dead-letter topic: configures it, starts its workers, and audits it in the end.
final class QueueWorkload: Sendable {
  static let group: String = "workers"
  static let topic: String = "queue"
  static let deadLetterTopic: String = "dlq.queue"

  let world: World
  let check: Mutex<QueueCheck> = Mutex(QueueCheck())
  private let board: Board
  private let hasCalmed: Atomic<Bool> = Atomic(false)

  init(world: World, board: Board) { (self.world, self.board) = (world, board) }

  var isCalm: Bool { self.hasCalmed.load(ordering: .relaxed) }

  func report(_ violation: String?) { if let violation { self.board.violate(.queue, violation) } }

  func look(at image: MetadataImage?) {
    self.check.withLock { $0.look(at: image?.topic(Self.topic)?.partitions.map { $0.leaderEpoch } ?? [], now: self.world.now) }
  }

  func start(in simulation: Simulation) {
    let group: [IncrementalAlterConfigsRequest.AlterableConfig] = [
      .init(name: Keys.group.shareAutoOffsetReset.name, value: "earliest"),
      .init(name: Keys.group.deadLetterCopyRecord.name, value: "true"),
      .init(name: Keys.group.deadLetterTopicName.name, value: Self.deadLetterTopic),
    ]
    let request: IncrementalAlterConfigsRequest = .init(resources: [
      .init(resourceType: ConfigResource.Kind.group.rawValue, resourceName: Self.group, configs: group),
      .init(
        resourceType: ConfigResource.Kind.topic.rawValue, resourceName: Self.deadLetterTopic,
        configs: [.init(name: Keys.topic.errorsDeadletterqueueGroupEnable.name, value: "true")]),
    ])
    _ = self.ask(request, simulation, "the share group was not configured") { $0.responses.allSatisfy { $0.errorCode == .none } }
    for number in 0..<3 {
      let client: SimClient = simulation.cluster.client("worker-\(number)", topic: Self.topic, number: number)
      SimWorker(client, self, acknowledgesApart: simulation.cluster.plan.hasChanges && number > 0).start()
    }
  }

  /// After the producers have finished. False if an invariant is broken.
  func audit(in simulation: Simulation) -> Bool {
    self.hasCalmed.store(true, ordering: .relaxed)
    let request: DescribeShareGroupOffsetsRequest = .init(groups: [
      .init(groupId: Self.group, topics: [.init(topicName: Self.topic, partitions: [0, 1])])
    ])
    let offsets: DescribeShareGroupOffsetsResponse? = self.ask(request, simulation, "the share group did not finish its queue") {
      $0.groups.first?.topics.first?.partitions.allSatisfy { $0.lag == 0 } == true
    }
    guard let ends = offsets?.groups[0].topics[0].partitions.map({ $0.startOffset }), self.readDeadLetters(simulation) else { return false }
    self.report(self.check.withLock { $0.audit(endOffsets: ends) })
    return !self.board.hasViolations
  }

  private func readDeadLetters(_ simulation: Simulation) -> Bool {
    let id: KafkaUUID = simulation.cluster.metadataCheck.newest?.topicID(Self.deadLetterTopic) ?? .zero
    // Followers serve this too, and learn the high watermark a little later.
    simulation.advance(by: .milliseconds(500))
    var offset: Int64 = 0
    while true {
      let request: FetchRequest = FetchRequest(topics: [
        .init(topicId: id, partitions: [.init(fetchOffset: offset, partitionMaxBytes: 1 << 20)])
      ])
      let response: FetchResponse? = self.ask(request, simulation, "the dead letters were not read") { response in
        response.responses.first?.partitions.first.map { $0.errorCode == .none && Self.records($0.records) != nil } == true
      }
      guard let data = response?.responses[0].partitions[0] else { return false }
      for record in Self.records(data.records) ?? [] {
        func number(_ name: String) -> Int64 {
          record.headers.first { $0.key == "__dlq.errors.\(name)" }?.value.flatMap { Int64(String(buffer: $0)) } ?? -1
        }
        let place: QueueCheck.Place = QueueCheck.Place(partition: Int32(number("partition")), offset: number("offset"))
        self.report(
          self.check.withLock {
            $0.deadLetter(place, id: record.value.flatMap { RecordID(of: $0) }, deliveryCount: number("delivery.count"))
          })
        self.board.count(.deadLetter)
        offset = record.offset.rawValue + 1
      }
      if offset >= data.highWatermark { return true }
    }
  }

  /// Asks the brokers in turn until a response is as wanted.
  private func ask<Request: ApiRequest>(
    _ request: Request, _ simulation: Simulation, _ complaint: String, until isWanted: @escaping @Sendable (Request.Response) -> Bool
  ) -> Request.Response? {
    let client: SimClient = simulation.cluster.client("queue-admin", topic: Self.topic)
    let wanted: Mutex<Request.Response?> = Mutex(nil)
    _ = simulation.wait(simulation.cluster.plan.healing * 3, complaint) {
      if wanted.withLock({ $0 != nil }) { return true }
      client.anyPeer().call(request, timeout: .seconds(2)) { result in
        if let response = try? result.get(), isWanted(response) { wanted.withLock { $0 = response } }
      }
      return false
    }
    return wanted.withLock { $0 }
  }

  /// Nil if a batch is damaged.
  static func records(_ data: RecordData?) -> [RecordView]? {
    guard case .bytes(let bytes)? = data else { return [] }
    var (batches, result): (BatchSequence, [RecordView]) = (BatchSequence(bytes), [])
    let workspace: RecordWorkspace = RecordWorkspace()
    do {
      while let batch = try batches.next() {
        try batch.checkChecksum()
        var records: RecordIterator = try batch.records(using: workspace.decompressor)
        while let record = try records.next() { result.append(record) }
      }
    } catch { return nil }
    return result
  }
}

extension SimulationPlan {
  mutating func addQueue(nodeCount: Int) {
    let replicas: Int = min(3, nodeCount)
    var topic: Topic = Topic(
      name: QueueWorkload.topic, partitionCount: 2, replicationFactor: Int16(replicas), minInSyncReplicas: (replicas + 1) / 2,
      flushPolicy: "fsync", segmentBytes: 1 << 13)
    self.topics.append(topic)
    self.producers.append(
      Producer(
        number: UInt32(self.producers.count + 1), acks: -1, isIdempotent: true, inFlightMax: 3, interval: 50_000_000...400_000_000,
        batchesPerRound: 1...2, recordsPerBatch: 1...8, valueBytesMax: 100, partitions: topic.partitions, requestTimeout: .seconds(2)))
    (topic.name, topic.partitionCount) = (QueueWorkload.deadLetterTopic, 1)
    self.deadLetters = topic
    let keys: ShareKeys = Keys.shares
    // One metadata batch creates all topics, and must fit into a segment.
    self.upkeep = self.upkeep.map {
      $0.hasPrefix(Keys.node.metadataLogSegmentBytes.name) ? Keys.node.metadataLogSegmentBytes.line(16_384) : $0
    }
    self.upkeep += [
      keys.recordLockDurationMs.line(QueueCheck.lockDuration.wholeMilliseconds), keys.deliveryCountLimit.line(QueueCheck.deliveryLimit),
      keys.partitionMaxRecordLocks.line(100), keys.sessionTimeoutMs.line(2000), keys.heartbeatIntervalMs.line(300),
      keys.stateTopicNumPartitions.line(2), keys.stateTopicSegmentBytes.line(12_000), keys.stateTopicPruneIntervalMs.line(2000),
      keys.writeTimeoutMs.line(1500),
    ]
  }
}
