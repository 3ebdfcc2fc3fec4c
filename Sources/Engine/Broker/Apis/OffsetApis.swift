import AccessControl
import Base
import ConfigCore
import Environment
import Model
import NIOCore
import Replication
import Storage
import Synchronization
import Wire

/// The timestamps of ListOffsets that stand for something else (`ListOffsetsRequest`), and since which version.
enum OffsetQuery: Hashable, Sendable {
  case latest, earliest, maxTimestamp, earliestLocal, latestTiered, earliestPendingUpload
  /// The first record at or after this time.
  case time(Timestamp)

  /// Nil if `version` does not know the number.
  init?(_ timestamp: Int64, version: Int16) {
    let (query, minVersion): (OffsetQuery, Int16)
    switch timestamp {
    case 0...: (query, minVersion) = (.time(Timestamp(timestamp)), 0)
    case -1: (query, minVersion) = (.latest, 0)
    case -2: (query, minVersion) = (.earliest, 0)
    case -3: (query, minVersion) = (.maxTimestamp, 7)
    case -4: (query, minVersion) = (.earliestLocal, 8)
    case -5: (query, minVersion) = (.latestTiered, 9)
    case -6: (query, minVersion) = (.earliestPendingUpload, 11)
    default: return nil
    }
    guard version >= minVersion else { return nil }
    self = query
  }

  /// The query reads and decompresses records.
  var isSearch: Bool {
    switch self {
    case .time, .maxTimestamp: true
    case .latest, .earliest, .earliestLocal, .latestTiered, .earliestPendingUpload: false
    }
  }
}

/// Where a query led; -1 everywhere if nowhere.
struct ListedOffset: Hashable, Sendable {
  var timestamp = Timestamp.none
  var offset = Offset.unknown
  var leaderEpoch = LeaderEpoch.unknown
  /// With the earliest offset of a tiered log, for a follower.
  var localStart: LocalLogStart?
}

/// ListOffsets (KIP-79, KIP-734): offsets by time, and the ends of the log.
final class OffsetApis: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let metadataLog: MetadataLogApis

  init(node: NodeContext, cache: MetadataCache, metadataLog: MetadataLogApis) {
    self.node = node
    self.cache = cache
    self.metadataLog = metadataLog
  }

  func handleListOffsets(_ context: RequestContext, _ request: ListOffsetsRequest) {
    let searches = request.topics.contains { topic in
      topic.partitions.contains { OffsetQuery($0.timestamp, version: context.version)?.isSearch == true }
    }
    if self.needsLocalStart(request), context.hasClusterPermission(.clusterAction) {
      return self.node.environment.warm([], near: context.client.connectionID, forFollower: true) {
        self.listOffsets(context, request, addsLocalStart: true)
      }
    }
    guard searches else { return self.listOffsets(context, request) }
    self.node.environment.warm([], near: context.client.connectionID) { self.listOffsets(context, request) }
  }

  /// A follower asks about one partition at a time.
  private func needsLocalStart(_ request: ListOffsetsRequest) -> Bool {
    guard request.replicaId >= 0, let topic = request.topics.first, let asked = topic.partitions.first, asked.timestamp == -2,
      case .success(let partition) = self.cache.catalog.partition(.name(topic.name), PartitionID(asked.partitionIndex))
    else { return false }
    return partition.state.withLock { $0.log.hasRemoteRecords }
  }

  /// Asks again for the partitions that wait for the object store, until the request's timeout (KIP-1075). No thread waits meanwhile.
  private func respond(_ context: RequestContext, _ request: ListOffsetsRequest, _ response: ListOffsetsResponse, began: Instant?) {
    guard response.topics.contains(where: { $0.partitions.contains { $0.errorCode == RemoteOffsetQuery.pending } }) else {
      return context.respond(response)
    }
    let environment: any Environment = self.node.environment
    let began: Instant = began ?? environment.now()
    let waited: Duration = environment.now() - began
    let timeout: Duration =
      request.timeoutMs > 0 ? .milliseconds(min(request.timeoutMs, 300_000)) : self.node.dynamicConfig.settings.remoteListOffsetsTimeout
    guard waited < timeout, !self.node.isShuttingDown else { return context.respond(response) }
    _ = environment.schedule(after: min(.milliseconds(5) + waited / 8, .milliseconds(250))) {
      environment.warm([], near: context.client.connectionID) { self.listOffsets(context, request, earlier: (response, began)) }
    }
  }

  private func listOffsets(
    _ context: RequestContext, _ request: ListOffsetsRequest, addsLocalStart: Bool = false,
    earlier: (response: ListOffsetsResponse, began: Instant)? = nil
  ) {
    var known: [TopicPartition: ListedOffset] = [:]
    for topic in earlier?.response.topics ?? [] {
      for found in topic.partitions where found.errorCode == .none {
        known[TopicPartition(topic.name, PartitionID(found.partitionIndex))] = ListedOffset(
          timestamp: Timestamp(found.timestamp), offset: Offset(found.offset), leaderEpoch: LeaderEpoch(found.leaderEpoch))
      }
    }
    let catalog = self.cache.catalog
    var seen: Set<TopicPartition> = []
    var repeated: Set<TopicPartition> = []
    for topic in request.topics {
      for partition in topic.partitions {
        let key = TopicPartition(topic.name, PartitionID(partition.partitionIndex))
        if !seen.insert(key).inserted { repeated.insert(key) }
      }
    }
    var reported: Set<TopicPartition> = []
    var response = ListOffsetsResponse()
    response.topics.reserveCapacity(request.topics.count)
    // A follower asks where its leader's log starts and ends.
    let isFollower = request.replicaId >= 0 && context.hasClusterPermission(.clusterAction)
    let seesMetadataLog = request.topics.contains { $0.name == TopicName.clusterMetadata } && context.access?.allowsMetadataView != false
    for topic in request.topics {
      let isMetadataLog = topic.name == TopicName.clusterMetadata
      let isAllowed = isMetadataLog ? seesMetadataLog : isFollower || context.allows(.describe, .topic, topic.name)
      var answered = ListOffsetsResponse.ListOffsetsTopicResponse(name: topic.name)
      answered.partitions.reserveCapacity(topic.partitions.count)
      for asked in topic.partitions {
        let index = PartitionID(asked.partitionIndex)
        let outcome: Result<ListedOffset, ErrorCode.Refusal>
        if !isAllowed {
          outcome = .failure(.init(code: .topicAuthorizationFailed))
        } else if repeated.contains(TopicPartition(topic.name, index)) {
          guard reported.insert(TopicPartition(topic.name, index)).inserted else { continue }
          outcome = .failure(.init(code: .invalidRequest))
        } else if let listed = known[TopicPartition(topic.name, index)] {
          outcome = .success(listed)
        } else if let query = OffsetQuery(asked.timestamp, version: context.version) {
          outcome =
            isMetadataLog && index.rawValue == 0
            ? self.metadataLog.committedOffset(of: query, LeaderEpoch(asked.currentLeaderEpoch))
            : catalog.partition(.name(topic.name), index).flatMap { partition in
              // -1 is a consumer, which sees up to the high watermark; any other id, -2 for a debugging tool, sees the log's end. Such a
              // tool may ask a replica that does not lead.
              PartitionReader(partition).offset(
                of: query, currentLeaderEpoch: LeaderEpoch(asked.currentLeaderEpoch), seesUncommitted: request.replicaId != -1,
                isReadCommitted: request.isolationLevel == 1, allowsFollower: request.replicaId == -2
              ).flatMap { addsLocalStart && query == .earliest ? PartitionTiering(partition).addLocalStart(to: $0) : .success($0) }
            }
        } else {
          outcome = .failure(.init(code: .unsupportedVersion))
        }
        var partition = ListOffsetsResponse.ListOffsetsPartitionResponse(partitionIndex: asked.partitionIndex)
        switch outcome {
        case .success(let listed):
          partition.timestamp = listed.timestamp.rawValue
          partition.offset = listed.offset.rawValue
          partition.leaderEpoch = listed.leaderEpoch.rawValue
          if let start = listed.localStart {
            partition.remoteLogSummary = ByteBuffer(string: start.summary)
            partition.producerSnapshot = ByteBuffer(bytes: start.producers)
          }
        case .failure(let refusal):
          // The code came with v5 (KIP-207); before, a client that waits for a leader does the right thing as well.
          partition.errorCode = refusal.code == .offsetNotAvailable && context.version < 5 ? .leaderNotAvailable : refusal.code
        }
        answered.partitions.append(partition)
      }
      if !answered.partitions.isEmpty { response.topics.append(answered) }
    }
    self.respond(context, request, response, began: earlier?.began)
  }

  /// OffsetForLeaderEpoch (KIP-101, KIP-320): where an epoch ended, so that a client or a follower can tell whether its log has parted
  /// from ours.
  func handleOffsetForLeaderEpoch(_ context: RequestContext, _ request: OffsetForLeaderEpochRequest) {
    let catalog = self.cache.catalog
    var response = OffsetForLeaderEpochResponse()
    for topic in request.topics {
      let isAllowed = context.hasClusterPermission(.clusterAction) || context.allows(.describe, .topic, topic.topic)
      let partitions = topic.partitions.map { asked -> OffsetForLeaderEpochResponse.EpochEndOffset in
        guard isAllowed else { return .init(errorCode: .topicAuthorizationFailed, partition: asked.partition) }
        let outcome = catalog.partition(.name(topic.topic), PartitionID(asked.partition)).flatMap {
          PartitionReader($0).endOffset(of: LeaderEpoch(asked.leaderEpoch), currentLeaderEpoch: LeaderEpoch(asked.currentLeaderEpoch))
        }
        switch outcome {
        case .success(let end):
          return .init(partition: asked.partition, leaderEpoch: end?.epoch.rawValue ?? -1, endOffset: end?.endOffset.rawValue ?? -1)
        case .failure(let refusal): return .init(errorCode: refusal.code, partition: asked.partition)
        }
      }
      response.topics.append(.init(topic: topic.topic, partitions: partitions))
    }
    context.respond(response)
  }
}
