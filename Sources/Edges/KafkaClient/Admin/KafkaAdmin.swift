import AccessControl
import Base
import Model
import NIOCore
import Wire

/// Administers a cluster: topics, partitions, configuration, offsets. Works with any Kafka broker.
///
/// Every call finds the right broker by itself and repeats itself after passing failures, up to
/// `ClientConfiguration.operationTimeout`. Errors are `KafkaError`s; where a call takes several names, the result tells them apart.
public final class KafkaAdmin: Sendable {
  public let cluster: ClusterClient

  public init(_ configuration: ClientConfiguration) { self.cluster = ClusterClient(configuration) }

  /// Sends every request to one node, without retries.
  package convenience init(_ configuration: ClientConfiguration, pinnedTo address: BrokerAddress) {
    self.init(configuration)
    self.cluster.pinnedAddress = address
  }

  deinit {
    let cluster = self.cluster
    cluster.eventLoop.execute { cluster.close() }
  }

  /// Closes the connections. Calls that wait fail with `.closed`.
  public func close() async {
    _ = try? await self.cluster.onLoop { [cluster] in
      cluster.close()
      return cluster.eventLoop.makeSucceededVoidFuture()
    }
  }

  /// The calls for share groups and their offsets.
  public var shareGroups: ShareGroupAdmin { ShareGroupAdmin(admin: self) }

  /// How long a broker may take over one request.
  var timeoutMs: Int32 { Int32(clamping: self.cluster.configuration.requestTimeout.wholeMilliseconds) }

  // MARK: Topics

  /// Creates topics, or only checks whether that would succeed. One result per topic, in order.
  public func createTopics(
    _ topics: [NewTopic], validateOnly: Bool = false
  ) async throws(KafkaError) -> [Result<CreatedTopic, KafkaError>] {
    var request = CreateTopicsRequest(timeoutMs: self.timeoutMs, validateOnly: validateOnly)
    request.topics = topics.map { topic in
      CreateTopicsRequest.CreatableTopic(
        name: topic.name, numPartitions: topic.partitions ?? -1, replicationFactor: topic.replicationFactor ?? -1,
        assignments: topic.assignments.sorted { $0.key < $1.key }.map { .init(partitionIndex: $0.key, brokerIds: $0.value) },
        configs: topic.configs.sorted { $0.key < $1.key }.map { .init(name: $0.key, value: $0.value) })
    }
    var answers: [CreateTopicsResponse.CreatableTopicResult] = []
    try await self.retryingThrottled("create topics") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .controller)
      if response.topics.contains(where: { $0.errorCode == .notController }) { throw KafkaError(.notController) }
      answers = response.topics + answers.filter { $0.errorCode != .throttlingQuotaExceeded }
      let throttled = Set(response.topics.filter { $0.errorCode == .throttlingQuotaExceeded }.map { $0.name })
      request.topics.removeAll { !throttled.contains($0.name) }
      return request.topics.isEmpty ? nil : response.throttleTimeMs
    }
    return topics.map { topic in
      guard let answer = answers.first(where: { $0.name == topic.name }) else { return .failure(Self.missing("topic \(topic.name)")) }
      if answer.errorCode != .none {
        return .failure(KafkaError(answer.errorCode, answer.errorMessage, about: "topic \(topic.name)", needs: .create))
      }
      return .success(CreatedTopic(
        name: answer.name, id: answer.topicId == .zero ? nil : "\(answer.topicId)",
        partitions: answer.numPartitions, replicationFactor: answer.replicationFactor))
    }
  }

  /// Deletes topics and everything in them. One error, or nil, per topic, in order.
  public func deleteTopics(_ names: [String]) async throws(KafkaError) -> [KafkaError?] {
    var request = DeleteTopicsRequest(timeoutMs: self.timeoutMs)
    // The list of names serves versions up to 5, the list of states those after it.
    request.topicNames = names
    request.topics = names.map { DeleteTopicsRequest.DeleteTopicState(name: $0) }
    var answers: [DeleteTopicsResponse.DeletableTopicResult] = []
    try await self.retryingThrottled("delete topics") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .controller)
      if response.responses.contains(where: { $0.errorCode == .notController }) { throw KafkaError(.notController) }
      answers = response.responses + answers.filter { $0.errorCode != .throttlingQuotaExceeded }
      request.topicNames = response.responses.filter { $0.errorCode == .throttlingQuotaExceeded }.compactMap { $0.name }
      request.topics = request.topicNames.map { DeleteTopicsRequest.DeleteTopicState(name: $0) }
      return request.topics.isEmpty ? nil : response.throttleTimeMs
    }
    return names.map { name in
      guard let answer = answers.first(where: { $0.name == name }) else { return Self.missing("topic \(name)") }
      return answer.errorCode == .none ? nil : KafkaError(answer.errorCode, answer.errorMessage, about: "topic \(name)", needs: .delete)
    }
  }

  /// Also repeats `attempt` while it returns a throttle time, because the mutation quota rejected some topics (KIP-599). They keep that
  /// error if the wait would exceed `operationTimeout`.
  private func retryingThrottled(_ operation: String, _ attempt: () async throws(KafkaError) -> Int32?) async throws(KafkaError) {
    let deadline = ContinuousClock.now + self.cluster.configuration.operationTimeout
    do throws(KafkaError) {
      try await self.cluster.changing(operation) { () throws(KafkaError) in
        if let wait = try await attempt(), .now + .milliseconds(wait) < deadline { throw KafkaError(.throttlingQuotaExceeded) }
      }
    } catch {
      if error.code != .throttlingQuotaExceeded { throw error }
    }
  }

  /// Describes topics by name, or every topic of the cluster. One result per name, in order; all topics come sorted by name.
  public func describeTopics(_ names: [String]? = nil) async throws(KafkaError) -> [Result<TopicDescription, KafkaError>] {
    let metadata = try await self.refresh(names)
    let wanted = names ?? metadata.topics.keys.sorted()
    return wanted.map { name in
      guard let topic = metadata.topics[name] else { return .failure(Self.missing("topic \(name)")) }
      if topic.errorCode != .none { return .failure(KafkaError(topic.errorCode, about: "topic \(name)", needs: .describe)) }
      let partitions = topic.partitions.enumerated().compactMap { index, partition in
        partition.map { partition in
          PartitionDescription(
            partition: Int32(index), leader: partition.leader < 0 ? nil : partition.leader, leaderEpoch: partition.leaderEpoch,
            replicas: partition.replicas, inSyncReplicas: partition.inSyncReplicas, offlineReplicas: partition.offlineReplicas)
        }
      }
      return .success(TopicDescription(
        name: name, id: topic.id == .zero ? nil : "\(topic.id)", isInternal: topic.isInternal, partitions: partitions))
    }
  }

  /// Gives a topic more partitions. `count` is the number in all; it can only grow.
  public func createPartitions(_ topic: String, count: Int32, validateOnly: Bool = false) async throws(KafkaError) {
    let request = CreatePartitionsRequest(
      topics: [.init(name: topic, count: count, assignments: nil)], timeoutMs: self.timeoutMs, validateOnly: validateOnly)
    try await self.cluster.changing("create partitions") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .controller)
      guard let answer = response.results.first else { throw Self.missing("topic \(topic)") }
      if answer.errorCode != .none { throw KafkaError(answer.errorCode, answer.errorMessage, about: "topic \(topic)", needs: .alter) }
    }
  }

  // MARK: Configuration

  /// The configuration of a topic or a broker, by name. Without `names` all of it.
  public func describeConfigs(_ resource: ConfigResource, names: [String]? = nil) async throws(KafkaError) -> [ConfigEntry] {
    try await self.describeConfigs(in: .resource(resource), names: names)
  }

  package func describeConfigs(in resource: ConfigScope, names: [String]? = nil) async throws(KafkaError) -> [ConfigEntry] {
    try await self.describeConfigsWithSynonyms(in: resource, names: names).map(ConfigEntry.init)
  }

  package func describeConfigsWithSynonyms(
    in resource: ConfigScope, names: [String]? = nil
  ) async throws(KafkaError) -> [DescribeConfigsResponse.DescribeConfigsResourceResult] {
    let request = DescribeConfigsRequest(
      resources: [.init(resourceType: resource.type, resourceName: resource.name, configurationKeys: names)], includeSynonyms: true)
    return try await self.cluster.retrying("describe configs") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: self.target(for: resource))
      guard let answer = response.results.first else { throw Self.missing("configuration of \(resource.name)") }
      if answer.errorCode != .none {
        throw KafkaError(answer.errorCode, answer.errorMessage, about: resource.subject, needs: .describeConfigs)
      }
      return answer.configs.sorted { $0.name < $1.name }
    }
  }

  /// Changes some values of a configuration and leaves the others.
  public func alterConfigs(
    _ resource: ConfigResource, _ changes: [String: ConfigChange], validateOnly: Bool = false
  ) async throws(KafkaError) {
    try await self.alterConfigs(in: .resource(resource), changes, validateOnly: validateOnly)
  }

  package func alterConfigs(in resource: ConfigScope, _ changes: [String: ConfigChange], validateOnly: Bool) async throws(KafkaError) {
    let configs = changes.sorted { $0.key < $1.key }.map { name, change in
      let (operation, value): (Int8, String?) =
        switch change {
        case .set(let value): (0, value)
        case .delete: (1, nil)
        case .append(let value): (2, value)
        case .subtract(let value): (3, value)
        }
      return IncrementalAlterConfigsRequest.AlterableConfig(name: name, configOperation: operation, value: value)
    }
    let request = IncrementalAlterConfigsRequest(
      resources: [.init(resourceType: resource.type, resourceName: resource.name, configs: configs)], validateOnly: validateOnly)
    try await self.cluster.changing("alter configs") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: self.targetOfChange(of: resource))
      guard let answer = response.responses.first else { throw Self.missing("configuration of \(resource.name)") }
      if answer.errorCode != .none {
        throw KafkaError(answer.errorCode, answer.errorMessage, about: resource.subject, needs: .alterConfigs)
      }
    }
  }

  /// Kafka's brokers take changes of their own configuration only. One that is dead has a configuration as well, which Apus's other brokers
  /// pass on to the controller.
  private func targetOfChange(of resource: ConfigScope) -> ClusterClient.Target {
    if let id = resource.broker { .preferably(id) } else { .any }
  }

  /// A broker answers for itself; for topics any broker does.
  func target(for resource: ConfigScope) -> ClusterClient.Target {
    if let id = resource.broker { .node(id) } else { .any }
  }

  // MARK: Records and offsets

  /// Finds offsets. One result per partition.
  public func listOffsets(
    _ specs: [TopicPartition: OffsetSpec], readCommitted: Bool = false
  ) async throws(KafkaError) -> [TopicPartition: Result<ListedOffset, KafkaError>] {
    try await self.listOffsets(specs, readCommitted: readCommitted, waitsForLeaders: true)
  }

  /// - Parameter waitsForLeaders: false fails a partition as soon as it has no leader, for reports that are needed during an outage.
  package func listOffsets(
    _ specs: [TopicPartition: OffsetSpec], readCommitted: Bool = false, waitsForLeaders: Bool
  ) async throws(KafkaError) -> [TopicPartition: Result<ListedOffset, KafkaError>] {
    var results: [TopicPartition: Result<ListedOffset, KafkaError>] = [:]
    try await self.perLeader(Array(specs.keys), "list offsets", waitsForLeaders: waitsForLeaders) { node, partitions throws(KafkaError) in
      var request = ListOffsetsRequest(replicaId: -1, isolationLevel: readCommitted ? 1 : 0, timeoutMs: self.timeoutMs)
      request.topics = Self.grouped(partitions).map { topic, partitions in
        .init(name: topic, partitions: partitions.map { .init(partitionIndex: $0.partition, timestamp: specs[$0]!.wireValue) })
      }
      let response = try await self.cluster.send(request, to: .node(node))
      var failures: [TopicPartition: KafkaError] = [:]
      for topic in response.topics {
        for answer in topic.partitions {
          let partition = TopicPartition(topic: topic.name, partition: answer.partitionIndex)
          if answer.errorCode != .none {
            failures[partition] = KafkaError(answer.errorCode, about: "\(partition)", needs: .describe)
          } else {
            results[partition] = .success(ListedOffset(offset: answer.offset, timestamp: answer.timestamp, leaderEpoch: answer.leaderEpoch))
          }
        }
      }
      return failures
    } failed: { results[$0] = .failure($1) }
    return results
  }

  /// Deletes every record before the given offset (-1: all there are). Answers with the new first offset of each partition.
  public func deleteRecords(
    before offsets: [TopicPartition: Int64]
  ) async throws(KafkaError) -> [TopicPartition: Result<Int64, KafkaError>] {
    var results: [TopicPartition: Result<Int64, KafkaError>] = [:]
    try await self.perLeader(Array(offsets.keys), "delete records") { node, partitions throws(KafkaError) in
      // The leader has to give up before this client does, or the error would blame the leader.
      var request = DeleteRecordsRequest(timeoutMs: self.timeoutMs / 2)
      request.topics = Self.grouped(partitions).map { topic, partitions in
        .init(name: topic, partitions: partitions.map { .init(partitionIndex: $0.partition, offset: offsets[$0]!) })
      }
      let response = try await self.cluster.send(request, to: .node(node))
      var failures: [TopicPartition: KafkaError] = [:]
      for topic in response.topics {
        for answer in topic.partitions {
          let partition = TopicPartition(topic: topic.name, partition: answer.partitionIndex)
          if answer.errorCode == .none {
            results[partition] = .success(answer.lowWatermark)
          } else {
            let unstored: String =
              "\(partition): a replica that is down or behind has not stored the new start offset. The records are hidden, but can "
              + "reappear. Repeat the deletion when all replicas are in sync, and no throttled move is under way"
            let refused: String = "\(partition): the topic's cleanup.policy does not include delete, or it is a mirror's read-only copy"
            let causes: [ErrorCode: String] = [.requestTimedOut: unstored, .policyViolation: refused]
            failures[partition] = KafkaError(answer.errorCode, causes[answer.errorCode], about: "\(partition)", needs: .delete)
          }
        }
      }
      return failures
    } failed: { results[$0] = .failure($1) }
    return results
  }

  // MARK: Log directories

  /// The log directories of the given brokers (nil: all), with the replicas of the given topics (nil: all) in them.
  public func describeLogDirectories(brokers: [Int32]? = nil, topics: [TopicPartition]? = nil) async throws(KafkaError) -> [LogDirectory] {
    var request = DescribeLogDirsRequest()
    request.topics = topics.map { topics in
      Self.grouped(topics).map { .init(topic: $0.topic, partitions: $0.partitions.map(\.partition)) }
    }
    let operation = "describe log directories"
    var responses: [(node: Int32, response: DescribeLogDirsResponse)] = []
    if brokers == nil {
      responses = try await self.onEveryBroker(operation) { node throws(KafkaError) in
        [(node: node, response: try await self.cluster.send(request, to: .node(node)))]
      }
    }
    for node in brokers ?? [] {
      try await self.refreshIfUnknown(node)
      let response = try await self.cluster.retrying(operation) { () throws(KafkaError) in
        try await self.cluster.send(request, to: .node(node))
      }
      responses.append((node, response))
    }
    var directories: [LogDirectory] = []
    for (node, response) in responses {
      if response.errorCode != .none { throw KafkaError(response.errorCode, about: "log directories of broker \(node)", needs: .describe) }
      var tiered: [TopicPartition: DescribeLogDirsResponse.TieredReplica] = [:]
      for replica in response.tieredReplicas { tiered[TopicPartition(topic: replica.topic, partition: replica.partitionIndex)] = replica }
      for result in response.results {
        if result.errorCode != .none { throw KafkaError(result.errorCode, about: "log directory \(result.logDir) of broker \(node)") }
        let replicas = result.topics.flatMap { topic in
          topic.partitions.filter { !$0.isFutureKey }.map {
            LogDirectory.Replica(
              partition: TopicPartition(topic: topic.name, partition: $0.partitionIndex), byteCount: $0.partitionSize,
              offsetLag: $0.offsetLag, tiering: tiered[TopicPartition(topic: topic.name, partition: $0.partitionIndex)])
          }
        }
        directories.append(LogDirectory(
          broker: node, path: result.logDir, totalByteCount: result.totalBytes, usableByteCount: result.usableBytes,
          replicas: replicas.sorted { $0.partition < $1.partition }))
      }
    }
    return directories
  }
}

// MARK: - Finding the right broker

extension KafkaAdmin {
  static func missing(_ subject: String) -> KafkaError {
    KafkaError(.malformed, "the broker's response has no entry for \(subject)")
  }

  static func grouped(_ partitions: [TopicPartition]) -> [(topic: String, partitions: [TopicPartition])] {
    Dictionary(grouping: partitions, by: \.topic).sorted { $0.key < $1.key }.map { ($0.key, $0.value.sorted()) }
  }

  @discardableResult
  func refresh(_ topics: [String]?) async throws(KafkaError) -> ClusterMetadata {
    try await self.cluster.retrying("fetch metadata") { () throws(KafkaError) in
      try await self.cluster.onLoop { [cluster] in
        cluster.refreshMetadata(topics: topics.map(Set.init), elsewhere: false, replacing: topics?.isEmpty == false)
          .map { cluster.metadata }
      }
    }
  }

  /// Calls `body` for each live broker, in order. After a retriable error it starts over, because a broker may have been fenced.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  func onEveryBroker<Element: Sendable>(
    _ operation: String, _ body: (Int32) async throws(KafkaError) -> [Element]
  ) async throws(KafkaError) -> [Element] {
    try await self.cluster.retrying(operation) { () throws(KafkaError) -> [Element] in
      var results: [Element] = []
      for node in try await self.cluster.onLoop({ [cluster] in cluster.refreshMetadata(topics: []).map { cluster.liveNodes } }) {
        results += try await body(node)
      }
      return results
    }
  }

  func refreshIfUnknown(_ node: Int32) async throws(KafkaError) {
    if try await self.metadata().brokers[node] == nil { try await self.refresh([]) }
  }

  package func metadata() async throws(KafkaError) -> ClusterMetadata {
    try await self.cluster.onLoop { [cluster] in cluster.eventLoop.makeSucceededFuture(cluster.metadata) }
  }

  /// Sends one request per leader, and again, with fresh metadata, for the partitions that failed for a passing reason.
  ///
  /// `send` reports the failures of single partitions; `failed` gets those that stand in the end.
  func perLeader(
    _ partitions: [TopicPartition], _ operation: String, waitsForLeaders: Bool = true,
    send: (Int32, [TopicPartition]) async throws(KafkaError) -> [TopicPartition: KafkaError],
    failed: (TopicPartition, KafkaError) -> Void
  ) async throws(KafkaError) {
    var left = partitions
    var last: [TopicPartition: KafkaError] = [:]
    do throws(KafkaError) {
      try await self.cluster.retrying(operation) { () throws(KafkaError) in
        let metadata = try await self.refresh(Array(Set(left.map(\.topic))))
        var byLeader: [Int32: [TopicPartition]] = [:]
        last = [:]
        for partition in left {
          let topic = metadata.topics[partition.topic]
          if let known = metadata.partition(partition.partition, of: partition.topic), known.leader >= 0 {
            byLeader[known.leader, default: []].append(partition)
          } else if let topic, topic.errorCode != .none {
            last[partition] = KafkaError(topic.errorCode, about: "topic \(partition.topic)", needs: .describe)
          } else if metadata.partition(partition.partition, of: partition.topic) == nil {
            // A partition that is not there will not come by waiting.
            last[partition] = KafkaError(.invalidArgument, "topic \(partition.topic) has no partition \(partition.partition)")
          } else if waitsForLeaders {
            last[partition] = KafkaError(.leaderNotAvailable, about: "\(partition)")
          } else {
            failed(partition, KafkaError(.leaderNotAvailable, about: "\(partition)"))
          }
        }
        for (leader, partitions) in byLeader.sorted(by: { $0.key < $1.key }) {
          last.merge(try await send(leader, partitions)) { $1 }
        }
        for (partition, error) in last where !error.isRetriable || error.code == .unknownTopicOrPartition {
          failed(partition, error)
          last[partition] = nil
        }
        left = Array(last.keys)
        if let error = last.values.first { throw error }
      }
    } catch {
      if last.isEmpty { throw error }
      for (partition, error) in last { failed(partition, error) }
    }
  }
}

extension ConfigEntry {
  init(_ entry: DescribeConfigsResponse.DescribeConfigsResourceResult) {
    let source: Source =
      switch entry.configSource {
      case 1: .topic
      case 2: .broker
      case 3: .clusterDefault
      case 4: .staticFile
      case 5: .defaultValue
      default: .other
      }
    let inherited = entry.synonyms.first { $0.source != entry.configSource || $0.name != entry.name }
    self.init(
      name: entry.name, value: entry.value, source: source, isReadOnly: entry.readOnly, isSensitive: entry.isSensitive,
      inherited: inherited.map { ConfigEntry.Inherited(name: $0.name, value: $0.value) })
  }
}
