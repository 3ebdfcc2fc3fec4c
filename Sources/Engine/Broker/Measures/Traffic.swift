import Base
import Environment
import Metadata
import Model
import Synchronization
import Telemetry

/// What went through this broker since it started. Each event loop counts for its own connections.
final class Traffic: Sendable {
  private struct Counts: Sendable {
    var total: TopicTraffic = TopicTraffic()
    var replicatedBytes: Int = 0
    var crossRackBytes: (consumers: Int, replicas: Int) = (0, 0)
    /// Partitions of Produce requests that were refused, by the code that clients got.
    var refusals: [ErrorCode: Int] = [:]
    var topics: [KafkaUUID: TopicTraffic] = [:]

    mutating func add(_ added: TopicTraffic, to topic: KafkaUUID) {
      self.total += added
      self.topics[topic, default: TopicTraffic()] += added
    }
  }
  private let counts: PerLoop<Counts>

  init(loops: EventLoops) { self.counts = PerLoop(loops) { Counts() } }

  func noteProduced(records: Int, bytes: Int, topic: KafkaUUID, by connectionID: UInt64) {
    var added: TopicTraffic = TopicTraffic()
    (added.recordsIn, added.bytesIn, added.produceCount) = (records, bytes, 1)
    self.counts.part(of: connectionID).state.withLock { $0.add(added, to: topic) }
  }

  /// Counts one partition of a response.
  ///
  /// - Parameter toReplica: the records went to another broker.
  func noteFetched(
    bytes: Int, error: ErrorCode = .none, topic: KafkaUUID, toReplica: Bool, crossesRacks: Bool = false, by connectionID: UInt64
  ) {
    var added: TopicTraffic = TopicTraffic()
    (added.bytesOut, added.fetchCount, added.failedFetchCount) = (toReplica ? 0 : bytes, 1, Self.isFailure(error) ? 1 : 0)
    self.counts.part(of: connectionID).state.withLock { counts in
      if toReplica { counts.replicatedBytes += bytes }
      if crossesRacks { if toReplica { counts.crossRackBytes.replicas += bytes } else { counts.crossRackBytes.consumers += bytes } }
      counts.add(added, to: topic)
    }
  }

  /// - Parameter wasWritten: `noteProduced` has counted the request.
  func noteRefusal(_ code: ErrorCode, topic: KafkaUUID? = nil, wasWritten: Bool = false) {
    var added: TopicTraffic = TopicTraffic()
    (added.produceCount, added.failedProduceCount) = (wasWritten ? 0 : 1, Self.isFailure(code) ? 1 : 0)
    self.counts.current.state.withLock { counts in
      counts.refusals[code, default: 0] += 1
      if let topic { counts.add(added, to: topic) }
    }
  }

  /// As in Kafka's metrics, the errors of a leader change and a client's usual mistakes are no failures.
  private static func isFailure(_ code: ErrorCode) -> Bool {
    switch code {
    case .none, .notLeaderOrFollower, .fencedLeaderEpoch, .unknownLeaderEpoch, .unknownTopicOrPartition, .offsetOutOfRange,
      .offsetNotAvailable, .offsetMovedToTieredStorage, .replicaNotAvailable, .topicAuthorizationFailed, .messageTooLarge:
      false
    default: true
    }
  }

  /// Does nothing while they are few.
  func forgetDeletedTopics(_ image: MetadataImage) {
    for part in self.counts.parts {
      part.state.withLock { counts in
        if counts.topics.count > 2 * image.topicCount + 16 { counts.topics = counts.topics.filter { image.topic($0.key) != nil } }
      }
    }
  }

  var topics: [KafkaUUID: TopicTraffic] {
    var sums: [KafkaUUID: TopicTraffic] = [:]
    for part in self.counts.parts { for (id, counts) in part.state.withLock({ $0.topics }) { sums[id, default: TopicTraffic()] += counts } }
    return sums
  }

  var measures: TrafficMeasures {
    var sum = TrafficMeasures()
    var refusals: [ErrorCode: Int] = [:]
    for part in self.counts.parts {
      let counts = part.state.withLock { $0 }
      sum.allTopics += counts.total
      sum.replicatedByteCount += counts.replicatedBytes
      sum.crossRackBytes.consumers += counts.crossRackBytes.consumers
      sum.crossRackBytes.replicas += counts.crossRackBytes.replicas
      for (code, count) in counts.refusals { refusals[code, default: 0] += count }
    }
    sum.refusals = refusals.ordered { $0.key.rawValue < $1.key.rawValue }.map { ($0.key, $0.value) }
    return sum
  }
}

/// Sums since the start of the process.
public struct TrafficMeasures: Sendable {
  public var allTopics: TopicTraffic = TopicTraffic()
  /// What clients produced and this broker took, as it came over the wire.
  public var producedRecordCount: Int { self.allTopics.recordsIn }
  public var producedByteCount: Int { self.allTopics.bytesIn }
  /// Records that went to consumers, and to other brokers.
  public var consumedByteCount: Int { self.allTopics.bytesOut }
  public var replicatedByteCount = 0
  /// The parts of those that went to another rack.
  public var crossRackBytes: (consumers: Int, replicas: Int) = (0, 0)
  public var refusals: [(code: ErrorCode, count: Int)] = []
}
