import Base
import ConfigCore
import Environment
import Metadata
import Mirroring
import Model
import NIOCore
import Peers
import Records
import Wire

/// Translates between a mirror's core and the requests of an ordinary consumer.
public enum SourceMessages {
  public static func cluster(_ response: MetadataResponse) -> SourceCluster {
    var cluster: SourceCluster = SourceCluster(id: response.clusterId ?? "", brokers: response.brokers.map { NodeID($0.nodeId) })
    cluster.product = SourceProduct(
      clusterID: cluster.id, hosts: response.brokers.map { $0.host }, topics: response.topics.compactMap { $0.name })
    for topic in response.topics {
      if topic.errorCode != .none || topic.partitions.isEmpty {
        cluster.failedTopics[topic.name ?? ""] = topic.errorCode == .none ? .leaderNotAvailable : topic.errorCode
        continue
      }
      let partitions: [MetadataResponse.MetadataResponsePartition] = topic.partitions.ordered { $0.partitionIndex < $1.partitionIndex }
      cluster.topics[topic.name ?? ""] = .init(
        id: topic.topicId, leaders: partitions.map { .init(node: NodeID($0.leaderId), epoch: LeaderEpoch($0.leaderEpoch)) },
        replicationFactor: partitions.first?.replicaNodes.count ?? 1)
    }
    return cluster
  }

  public static func fault(_ error: PeerError, at address: NodeAddress) -> MirrorFault {
    if case .disconnected(.unreachable(let reason)) = error, reason.hasPrefix("SASL login failed") || reason.contains("certificate") {
      return MirrorFault(.loginRejected, "\(address): \(reason)")
    }
    var fault: MirrorFault = MirrorFault(.sourceUnavailable, "\(address): \(error)")
    if case .unsupported = error { fault.isUnsupported = true }
    return fault
  }

  public static func describeConfigs(_ topics: ArraySlice<String>) -> DescribeConfigsRequest {
    .init(resources: topics.map { .init(resourceType: ConfigResource.Kind.topic.rawValue, resourceName: $0, configurationKeys: nil) })
  }

  /// One for each of `topics`, also if the response omits it.
  public static func configs(
    of topics: ArraySlice<String>, _ response: DescribeConfigsResponse, _ product: SourceProduct, mutant: MirrorMutant? = nil
  ) -> [Result<ConfigTranslation, ApiError>] {
    let results: [String: DescribeConfigsResponse.DescribeConfigsResult] = Dictionary(response.results.map { ($0.resourceName, $0) }) { $1 }
    return topics.map { name in
      guard let result = results[name], result.errorCode == .none else {
        return .failure(ApiError(results[name]?.errorCode ?? .unknownServerError))
      }
      let configs: [(name: String, value: String, isOverride: Bool)] = result.configs.compactMap { config in
        config.value.map { (config.name, $0, config.configSource == ConfigSource.dynamicTopic.rawValue) }
      }
      return .success(ConfigTranslation(configs, of: product, mutant: mutant))
    }
  }

  // MARK: - ListOffsets

  public static func listOffsets(_ queries: [SourceQuery], isLatest: Bool) -> ListOffsetsRequest {
    var request: ListOffsetsRequest = ListOffsetsRequest(replicaId: -1, timeoutMs: 10_000)
    for query in queries.ordered(by: { $0.assignment.name < $1.assignment.name }) {
      let name: TopicPartition = query.assignment.name
      if request.topics.last?.name != name.topic { request.topics.append(.init(name: name.topic)) }
      request.topics[request.topics.count - 1].partitions.append(
        .init(partitionIndex: name.partition.rawValue, currentLeaderEpoch: query.sourceEpoch.rawValue, timestamp: isLatest ? -1 : -2))
    }
    return request
  }

  public static func ranges(_ queries: [SourceQuery], earliest: ListOffsetsResponse, latest: ListOffsetsResponse) -> [SourceResult] {
    var found: [TopicPartition: [ListOffsetsResponse.ListOffsetsPartitionResponse]] = [:]
    for topic in earliest.topics + latest.topics {
      for partition in topic.partitions {
        found[TopicPartition(topic.name, PartitionID(partition.partitionIndex)), default: []] += [partition]
      }
    }
    return queries.map { query in
      let pair: [ListOffsetsResponse.ListOffsetsPartitionResponse] = found[query.assignment.name] ?? []
      if let failed = pair.first(where: { $0.errorCode != .none }) { return .failed(MirrorFault(failed.errorCode)) }
      guard pair.count == 2, 0 <= pair[0].offset, pair[0].offset <= pair[1].offset, Offset(pair[1].offset) < .max else {
        return .failed(MirrorFault(.offsetNotAvailable))
      }
      return .range(start: Offset(pair[0].offset), end: Offset(pair[1].offset))
    }
  }

  // MARK: - Fetch

  /// It reads uncommitted records, which include aborted ones and markers.
  public static func fetch(_ asked: SourceRequest) -> FetchRequest {
    var request: FetchRequest = .init(maxWaitMs: Int32(asked.waitMax.wholeMilliseconds), minBytes: 1, maxBytes: Int32(asked.byteCountMax))
    for query in asked.queries {
      let name: TopicPartition = query.assignment.name
      if request.topics.last?.topic != name.topic {
        request.topics.append(.init(topic: name.topic, topicId: query.assignment.sourceTopicID))
      }
      request.topics[request.topics.count - 1].partitions.append(
        .init(
          partition: name.partition.rawValue, currentLeaderEpoch: query.sourceEpoch.rawValue, fetchOffset: query.offset.rawValue,
          lastFetchedEpoch: query.lastFetchedEpoch.rawValue, partitionMaxBytes: Int32(min(query.byteCountMax, asked.byteCountMax))))
    }
    return request
  }

  /// Later versions name topics by their IDs.
  public static func versionMax(of request: FetchRequest) -> Int16 { request.topics.contains { $0.topicId == .zero } ? 12 : .max }

  /// In the order of the queries. A throttled response has none.
  public static func partitions(_ queries: [SourceQuery], _ response: FetchResponse) -> [FetchResponse.PartitionData?] {
    if response.errorCode != .none { return queries.map { _ in .init(errorCode: response.errorCode) } }
    var byID: [TopicIDPartition: FetchResponse.PartitionData] = [:]
    var byName: [TopicPartition: FetchResponse.PartitionData] = [:]
    for topic in response.responses {
      for data in topic.partitions {
        let id: PartitionID = PartitionID(data.partitionIndex)
        if topic.topic.isEmpty { byID[TopicIDPartition(topic.topicId, id)] = data } else { byName[TopicPartition(topic.topic, id)] = data }
      }
    }
    return queries.map { byID[TopicIDPartition($0.assignment.sourceTopicID, $0.assignment.key.partition)] ?? byName[$0.assignment.name] }
  }

  public static func records(_ data: FetchResponse.PartitionData?) -> ByteBuffer {
    if case .bytes(let bytes)? = data?.records { bytes } else { ByteBuffer() }
  }

  /// Checksums are left to `BatchTranslator`.
  public static func result(_ data: FetchResponse.PartitionData?, at offset: Offset) -> SourceResult {
    guard let data else { return .nothing }
    if data.errorCode != .none { return data.errorCode == .offsetOutOfRange ? .outOfRange : .failed(MirrorFault(data.errorCode)) }
    if data.divergingEpoch.endOffset >= 0 { return .epochEnded(Offset(data.divergingEpoch.endOffset)) }
    var sequence: BatchSequence = BatchSequence(Self.records(data), checksChecksums: false)
    var found: SourceResult.Batches?
    do {
      while let header = try sequence.next()?.header {
        if found == nil, header.nextOffset <= offset { continue }
        guard header.hasPossibleOffsets, header.baseOffset >= found?.offsets.upperBound ?? .zero else {
          return .failed(MirrorFault(.invalidRecords, "the source's offsets do not ascend at \(header.baseOffset)"))
        }
        found = .init(
          offsets: (found?.offsets.lowerBound ?? header.baseOffset)..<header.nextOffset,
          byteCount: (found?.byteCount ?? 0) + header.totalByteCount, recordCount: (found?.recordCount ?? 0) + Int64(header.recordCount),
          lastEpoch: header.partitionLeaderEpoch,
          lastTimestamp: header.maxTimestamp)
      }
    } catch { if found == nil { return .failed(MirrorFault(error, at: offset)) } }
    return .fetched(found, start: Offset(data.logStartOffset), end: Offset(data.highWatermark))
  }
}
