import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Records
import Replication
import Synchronization
import Wire

/// Produce: validates batches where they lie, appends them, and answers at once (acks 0 and 1) or when they are committed (acks all).
final class ProduceAppender: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let traffic: Traffic
  private let rejector: RequestRejector
  private let workspaces: WorkspacePool
  /// Keeps a connection's order while one of its requests waits for the schema registry.
  private let lines: TransactionalProduces
  private let undecidedCount: Atomic<Int> = Atomic(0)

  init(node: NodeContext, cache: MetadataCache, traffic: Traffic, rejector: RequestRejector) {
    self.node = node
    self.cache = cache
    self.traffic = traffic
    self.rejector = rejector
    self.lines = TransactionalProduces(loops: node.environment.loops)
    self.workspaces = WorkspacePool(loops: node.environment.loops)
  }

  typealias Place = PendingProduce.Place

  /// A batch whose schema ID may have been registered a moment ago.
  private typealias Undecided = (topic: HostedTopic, topicIndex: Int, partitionIndex: Int)

  /// Appends where this broker leads, and refuses the rest.
  func serveProduce(_ context: RequestContext, _ request: ProduceRequest, _ admission: TransactionAdmission = .none) {
    let catalog = self.cache.catalog
    guard self.node.schemas.isNeeded || self.waitsForSchemas || SchemaTopicWrite(context, request, catalog) != nil else {
      _ = self.append(context, request, admission, catalog)
      return
    }
    let item = TransactionalProduces.Item(context: context, request: request, admission: admission)
    if self.lines.enter(item) { self.serve(item) }
  }

  var waitsForSchemas: Bool { self.undecidedCount.load(ordering: .acquiring) > 0 }

  /// Whether a request of the connection waits here, which no later one may pass.
  func holdsRequest(of connectionID: UInt64) -> Bool { self.waitsForSchemas && self.lines.hasLine(connectionID) }

  private func serve(_ first: TransactionalProduces.Item?) {
    var next = first
    while let item = next, !self.startReview(of: item), self.append(item.context, item.request, item.admission, self.cache.catalog) {
      next = self.lines.next(item.context.client.connectionID)
    }
  }

  /// False if the request needs none.
  private func startReview(of item: TransactionalProduces.Item) -> Bool {
    guard let write = SchemaTopicWrite(item.context, item.request, self.cache.catalog),
      let review = self.node.schemas.review.withLock({ $0 })
    else { return false }
    self.undecidedCount.add(1, ordering: .releasing)
    write.submit(to: review, item.context, item.request) { request, verdict in
      if self.append(item.context, request, item.admission, self.cache.catalog, schemaTopicVerdict: verdict) {
        self.serve(self.lines.next(item.context.client.connectionID))
      }
      self.undecidedCount.subtract(1, ordering: .releasing)
    }
    return true
  }

  /// False if the request waits for the schema registry.
  private func append(
    _ context: RequestContext, _ request: ProduceRequest, _ admission: TransactionAdmission, _ catalog: Catalog,
    schemaTopicVerdict: KnownSchemas.Verdict = .success(false)
  ) -> Bool {
    let usesTopicIDs = context.version >= 13
    var response = ProduceResponse()
    response.responses.reserveCapacity(request.topicData.count)
    var waits: [Place] = []
    var undecided: [Undecided] = []
    for topicData in request.topicData {
      let reference: TopicReference = usesTopicIDs ? .id(topicData.topicId) : .name(topicData.name)
      let topic = catalog.topic(reference)
      let isAllowed = context.allows(.write, reference, in: catalog)
      var answered = ProduceResponse.TopicProduceResponse(name: topicData.name, topicId: topicData.topicId)
      answered.partitionResponses.reserveCapacity(topicData.partitionData.count)
      for partitionData in topicData.partitionData {
        var partition = ProduceResponse.PartitionProduceResponse(index: partitionData.index, baseOffset: -1)
        if !isAllowed {
          partition.fail(.topicAuthorizationFailed)
        } else if case .failure(let error) = schemaTopicVerdict, topic?.name == TopicName.schemas {
          partition.fail(error.code, error.message)
        } else if let topic {
          let (row, column) = (response.responses.count, answered.partitionResponses.count)
          var isUndecided = false
          self.produce(partitionData, request, topic, context, admission, &partition, &waits, topicIndex: row, column, &isUndecided)
          if isUndecided {
            undecided.append((topic, row, column))
            partition = .init(index: partitionData.index, baseOffset: -1)
          } else if partition.errorCode == .offsetOutOfRange, case .success(true) = schemaTopicVerdict {
            partition.fail(.notEnoughReplicas, "\(TopicName.schemas) changed while the batch was checked.")
          }
        } else {
          partition.fail(Catalog.unknownTopicCode(reference))
        }
        if partition.errorCode != .none { self.traffic.noteRefusal(partition.errorCode, topic: topic?.id) }
        if partition.errorCode == .notLeaderOrFollower || partition.errorCode == .fencedLeaderEpoch {
          self.nameLeader(of: reference, PartitionID(partitionData.index), context, &partition, &response)
        }
        answered.partitionResponses.append(partition)
      }
      response.responses.append(answered)
    }
    if undecided.isEmpty {
      self.finish(context, request, response, waits)
    } else {
      self.decide(undecided, of: .init(context: context, request: request, admission: admission), response, waits)
    }
    return undecided.isEmpty
  }

  private func decide(_ undecided: [Undecided], of item: TransactionalProduces.Item, _ response: ProduceResponse, _ waits: [Place]) {
    self.undecidedCount.add(1, ordering: .releasing)
    self.node.schemas.refresh { failure in
      defer { self.undecidedCount.subtract(1, ordering: .releasing) }
      var (response, waits) = (response, waits)
      for (topic, row, column) in undecided {
        let data = item.request.topicData[row].partitionData[column]
        var (answer, isUnknown) = (response.responses[row].partitionResponses[column], false)
        if let current = self.cache.catalog.topic(.id(topic.id)) {
          self.produce(data, item.request, current, item.context, item.admission, &answer, &waits, topicIndex: row, column, &isUnknown)
        } else {
          answer.fail(.unknownTopicOrPartition)
        }
        if isUnknown, let failure {
          // Every client retries on this code, and knows that nothing was written.
          answer.fail(.notEnoughReplicas, "The broker does not know a schema ID of the batch, and cannot read the schemas: \(failure)")
          answer.recordErrors = []
        }
        if isUnknown, case .success(let partition) = topic.partition(PartitionID(data.index)), case .bytes(let records)? = data.records,
          let header = records.withUnsafeReadableBytes({ BatchHeader(reading: $0) })
        {
          LeaderLogWriter(partition).noteRejection(of: header, isFinal: failure == nil)
        }
        if answer.errorCode != .none { self.traffic.noteRefusal(answer.errorCode, topic: topic.id) }
        response.responses[row].partitionResponses[column] = answer
      }
      self.finish(item.context, item.request, response, waits)
      self.serve(self.lines.next(item.context.client.connectionID))
    }
  }

  @inline(__always)
  private func finish(_ context: RequestContext, _ request: ProduceRequest, _ response: ProduceResponse, _ waits: [Place]) {
    if request.acks == 0 { return self.endUnacknowledged(context, response) }
    if waits.isEmpty { return context.respond(response) }
    let pending = PendingProduce(context, response, places: waits, appender: self, node: self.node)
    if request.timeoutMs <= 0 { return pending.expire() }
    pending.start(deadline: self.node.environment.now() + .milliseconds(Int64(request.timeoutMs)))
  }

  private func produce(
    _ data: ProduceRequest.PartitionProduceData, _ request: ProduceRequest, _ topic: HostedTopic,
    _ context: RequestContext, _ admission: TransactionAdmission,
    _ answer: inout ProduceResponse.PartitionProduceResponse, _ waits: inout [Place], topicIndex: Int,
    _ partitionIndex: Int, _ hasUnknownSchema: inout Bool
  ) {
    let partition: Partition
    switch topic.partition(PartitionID(data.index)) {
    case .success(let found): partition = found
    case .failure(let refusal): return answer.fail(refusal.code)
    }
    guard (-1...1).contains(request.acks) else { return answer.fail(.invalidRequiredAcks) }
    if TopicName.isInternal(topic.name) {
      return answer.fail(.invalidTopicException, "Clients cannot produce to the internal topic \(topic.name).")
    }
    if let (code, message) = self.refusalForRoom(partition) { return answer.fail(code, message) }
    guard case .bytes(let records)? = data.records else {
      return answer.fail(.invalidRecord, "The partition's records are empty: exactly one record batch is expected.")
    }
    let now: Timestamp =
      topic.validator.rules.timestampType == .logAppendTime
      ? partition.surroundings.lease.timestamp(self.node.environment) : self.node.environment.wallClock()
    let batch: ValidatedBatch
    do throws(BatchRefusal) {
      batch = try self.workspaces.validate(with: topic.validator) { validator, workspace throws(BatchRefusal) in
        let batch = try validator.validate(records, produceVersion: context.version, now: now, workspace: workspace, schemas: topic.schemas)
        guard let compression = topic.compression else { return batch }
        return try validator.recompressed(batch, codec: compression.codec, level: compression.level, workspace: workspace)
      }
    } catch {
      answer.fail(error.code, error.message)
      hasUnknownSchema = error.dependsOnRegistry
      answer.recordErrors = error.records.map { .init(batchIndex: $0.index, batchIndexErrorMessage: $0.message) }
      let header: BatchHeader? = records.withUnsafeReadableBytes { BatchHeader(reading: $0) }
      if let header, topic.schemas != nil, !error.records.isEmpty, !hasUnknownSchema {
        LeaderLogWriter(partition).noteRejection(of: header, isFinal: true)
      }
      if header?.magic == 2, header?.totalByteCount == records.readableBytes { Self.noteLogStart(of: partition, in: &answer) }
      return
    }
    var proof = TransactionProof.none
    if batch.header.attributes.isTransactional {
      guard request.transactionalId != nil else {
        return answer.fail(.transactionalIdAuthorizationFailed, "The batch is transactional, but the request has no transactional ID.")
      }
      switch admission[partition.topicPartition] {
      case .success(let found): proof = found
      case .failure(let refusal):
        return answer.fail(refusal.code, "The transaction coordinator did not accept this partition for the transaction.")
      }
    }
    let outcome = LeaderLogWriter(partition).append(
      batch, needsAll: request.acks == -1, proof: proof,
      admitsStrangers: !batch.header.attributes.isTransactional || !ProduceRequest.addsPartitions(context.version),
      expectedOffset: Offset(data.expectedOffset))
    switch outcome {
    case .success(let appended):
      if !appended.isDuplicate {
        self.traffic.noteProduced(
          records: Int(batch.header.recordCount), bytes: batch.header.totalByteCount, topic: partition.key.topicID,
          by: context.client.connectionID)
      }
      answer.baseOffset = appended.baseOffset.rawValue
      answer.logAppendTimeMs = appended.logAppendTime.rawValue
      answer.logStartOffset = appended.logStartOffset.rawValue
      if request.acks == -1, !appended.isCommitted {
        waits.append(
          .init(partition: partition, end: appended.end, topicIndex: topicIndex, partitionIndex: partitionIndex))
      }
    case .failure(let error):
      answer.fail(error.code, error.message)
      Self.noteLogStart(of: partition, in: &answer)
    }
  }

  /// Kafka reports the log start offset with the errors that its log finds in a whole batch. The relay never retries these.
  private static func noteLogStart(of partition: Partition, in answer: inout ProduceResponse.PartitionProduceResponse) {
    switch answer.errorCode {
    case .invalidRecord, .invalidTimestamp, .outOfOrderSequenceNumber, .invalidProducerEpoch, .invalidTxnState:
      answer.logStartOffset = LeaderLogWriter(partition).logRange.start.rawValue
    default: break
    }
  }

  /// Ends a `PendingProduce`. A place without a code has timed out.
  func respond(_ context: RequestContext, _ response: ProduceResponse, _ places: [Place], codes: [ErrorCode?], isTimedOut: Bool) {
    var response = response
    var hasErrors = false
    for (place, reported) in zip(places, codes) {
      let code: ErrorCode = reported ?? .requestTimedOut
      if code == .none { continue }
      hasErrors = true
      self.traffic.noteRefusal(code, topic: place.partition.key.topicID, wasWritten: true)
      // The records are in the log and may still be committed: a client that tries again relies on its sequence numbers.
      response.responses[place.topicIndex].partitionResponses[place.partitionIndex].fail(code, wasWritten: true)
    }
    if hasErrors, !isTimedOut { self.nameLeaders(places, context, &response) }
    context.respond(response)
  }

  /// Tells where to go on with partitions that stopped being led here while they were waited for (KIP-951).
  private func nameLeaders(_ places: [Place], _ context: RequestContext, _ response: inout ProduceResponse) {
    for place in places {
      var answer = response.responses[place.topicIndex].partitionResponses[place.partitionIndex]
      guard answer.errorCode == .notLeaderOrFollower || answer.errorCode == .fencedLeaderEpoch else { continue }
      let name = place.partition.topicPartition
      self.nameLeader(of: .id(place.partition.topicID), name.partition, context, &answer, &response)
      response.responses[place.topicIndex].partitionResponses[place.partitionIndex] = answer
    }
  }

  /// With acks=0 the client hears nothing; that something failed it learns from its connection, so that it asks for new metadata.
  func endUnacknowledged(_ context: RequestContext, _ response: ProduceResponse) {
    for topic in response.responses {
      for partition in topic.partitionResponses where partition.errorCode != .none {
        let name = topic.name.isEmpty ? topic.topicId.description : topic.name
        return self.rejector.refuse(context, "produce with acks=0 to \(name)-\(partition.index) failed with \(partition.errorCode)")
      }
    }
    context.skip()
  }

  /// Tells the client whom to ask instead (KIP-951, v10).
  func nameLeader(
    of topic: TopicReference, _ partition: PartitionID, _ context: RequestContext,
    _ answer: inout ProduceResponse.PartitionProduceResponse, _ response: inout ProduceResponse
  ) {
    guard context.version >= 10, let hint = self.cache.leaderHint(topic, partition) else { return }
    answer.currentLeader = .init(leaderId: hint.node.rawValue, leaderEpoch: hint.epoch.rawValue)
    guard !response.nodeEndpoints.contains(where: { $0.nodeId == hint.node.rawValue }),
      let endpoint = self.cache.catalog.endpoint(of: hint.node, listener: context.client.listener)
    else { return }
    response.nodeEndpoints.append(
      .init(nodeId: endpoint.nodeID.rawValue, host: endpoint.host, port: endpoint.port, rack: endpoint.rack))
  }

  /// Why a client's records are refused for want of room; nil: they are not.
  private func refusalForRoom(_ partition: Partition) -> (ErrorCode, String)? {
    guard partition.surroundings.directory.reserve.isShort else { return nil }
    let path = partition.surroundings.directory.path
    return (
      .kafkaStorageError,
      "Free space in \(path) on broker \(self.node.config.nodeID) is below disk.reserve.bytes (\(self.node.config.diskReserveBytes)). "
        + "Writes resume when free space is 25% above that limit."
    )
  }
}

extension ProduceResponse.PartitionProduceResponse {
  /// Turns the partition's answer into a refusal, with nothing in it that only success has.
  /// - Parameter wasWritten: the records are in the log. The answer goes on saying where that begins, by which it is told apart.
  mutating func fail(_ code: ErrorCode, _ message: String? = nil, wasWritten: Bool = false) {
    self.errorCode = code
    self.baseOffset = -1
    self.logAppendTimeMs = -1
    if !wasWritten { self.logStartOffset = -1 }
    self.errorMessage = message
  }
}
