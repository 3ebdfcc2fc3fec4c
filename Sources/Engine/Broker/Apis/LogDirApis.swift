import Base
import Environment
import LogCore
import Metadata
import Model
import RemoteLog
import Storage
import Synchronization
import Wire

/// Describes this broker's log directories and moves replicas between them.
final class LogDirApis: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let directories: ServedDirectories
  private let background: BackgroundWork
  private let rewriter: LogRewriter
  private let replicas: ReplicaManager
  private let tiering: TieredStorage
  private let moves = ReplicaMoves()

  init(
    node: NodeContext, cache: MetadataCache, directories: ServedDirectories, background: BackgroundWork,
    rewriter: LogRewriter, replicas: ReplicaManager, tiering: TieredStorage
  ) {
    self.node = node
    self.cache = cache
    self.directories = directories
    self.background = background
    self.rewriter = rewriter
    self.replicas = replicas
    self.tiering = tiering
  }

  /// DescribeLogDirs (KIP-113, KIP-827): how much each partition takes on disk, and how much room there is.
  func handleDescribeLogDirs(_ context: RequestContext, _ request: DescribeLogDirsRequest) {
    let wanted = request.topics.map { topics in
      Set(topics.flatMap { topic in topic.partitions.map { TopicPartition(topic.topic, PartitionID($0)) } })
    }
    var results = self.directories.forPartitions.map { self.describe($0, wanted) }
    results += self.directories.missing.map { .init(errorCode: .kafkaStorageError, logDir: $0) }
    var response = DescribeLogDirsResponse()
    for topic in self.cache.catalog.topicsWithOfflinePartitions {
      for (id, replica) in topic.heldReplicas where wanted?.contains(TopicPartition(topic.name, id)) ?? true {
        let held = DescribeLogDirsResponse.HeldReplica(
          topic: topic.name, partitionIndex: id.rawValue, reason: replica.reason, foundIn: replica.foundIn ?? "")
        response.heldReplicas.append(held)
      }
    }
    // A directory that replicas wait for counts as offline, unless another has taken its path.
    for former in self.directories.replaced where !results.contains(where: { $0.logDir == former.path }) {
      results.append(.init(errorCode: .kafkaStorageError, logDir: former.path))
    }
    response.results = results
    self.tiering.measures?.describe(wanted, into: &response) {
      try? self.cache.catalog.partition(.name($0.topic), $0.partition).get()
    }
    response.remoteEnds = (wanted ?? []).ordered().compactMap(self.remoteEnd)
    (response.registryProblem, response.registryWarning) = self.node.registryStatus.withLock { $0 }
    context.respond(response)
  }

  /// Nil unless the partition has no leader, and has objects.
  private func remoteEnd(_ name: TopicPartition) -> DescribeLogDirsResponse.RemoteEnd? {
    let catalog: Catalog = self.cache.catalog
    guard catalog.image.topic(name.topic)?[name.partition]?.hasLeader == false,
      let partition = try? catalog.partition(.name(name.topic), name.partition).get(),
      let remote = partition.state.withLock({ $0.log.config.uploads == nil ? nil : $0.tiering.remote })
    else { return nil }
    return .init(topic: name.topic, partitionIndex: name.partition.rawValue, endOffset: remote.freshEnd()?.rawValue ?? -1)
  }

  private func describe(
    _ directory: ServedDirectory, _ wanted: Set<TopicPartition>?
  ) -> DescribeLogDirsResponse.DescribeLogDirsResult {
    var result = DescribeLogDirsResponse.DescribeLogDirsResult(logDir: directory.path)
    result.isCordoned = directory.isCordoned.load(ordering: .relaxed)
    result.earlyIsCordoned = result.isCordoned
    if directory.health.hasFailed {
      result.errorCode = .kafkaStorageError
      return result
    }
    func add(_ name: TopicPartition, _ byteCount: Int64, lag: Int64 = 0, isFuture: Bool = false) {
      let described = DescribeLogDirsResponse.DescribeLogDirsPartition(
        partitionIndex: name.partition.rawValue, partitionSize: byteCount, offsetLag: lag, isFutureKey: isFuture)
      if result.topics.last?.name == name.topic {
        result.topics[result.topics.count - 1].partitions.append(described)
      } else {
        result.topics.append(.init(name: name.topic, partitions: [described]))
      }
    }
    for partition in self.cache.catalog.hostedPartitions where wanted?.contains(partition.topicPartition) ?? true {
      if partition.surroundings.directory === directory {
        add(partition.topicPartition, partition.byteCount)
      } else if let move = self.moves[partition.key], move.target === directory {
        let lag = partition.logEndOffset - move.copiedOffset
        add(partition.topicPartition, move.copiedByteCount, lag: lag, isFuture: true)
      }
    }
    do {
      let space = try directory.store.space()
      result.totalBytes = space.totalByteCount
      result.usableBytes = space.usableByteCount
      result.isFull = directory.reserve.isShort
    } catch {
      result.errorCode = error.errorCode
    }
    return result
  }

  /// AlterReplicaLogDirs (KIP-113): moves replicas of this broker from one of its log directories to another. Answered when the move has
  /// begun; DescribeLogDirs tells of the copy until it is over.
  func handleAlterReplicaLogDirs(_ context: RequestContext, _ request: AlterReplicaLogDirsRequest) {
    if request.giveUp { return self.giveUp(context, request.dirs.flatMap { $0.topics }) }
    var paths = TopicEntries<String>()
    for wanted in request.dirs {
      for topic in wanted.topics {
        for partition in topic.partitions { paths.set(wanted.path, topic: topic.name, partition: partition) }
      }
    }
    var response = AlterReplicaLogDirsResponse()
    for topic in paths.topics {
      var answered = AlterReplicaLogDirsResponse.AlterReplicaLogDirTopicResult(topicName: topic.name)
      for (partition, path) in topic.partitions {
        let target = self.directories.forPartitions.first { $0.path == path }
        let code = self.move(TopicPartition(topic.name, PartitionID(partition)), to: target, path: path)
        answered.partitions.append(.init(partitionIndex: partition, errorCode: code))
      }
      response.results.append(answered)
    }
    context.respond(response)
  }

  /// A replica that is not held is left alone, and that is no error: the request may be a retry.
  private func giveUp(_ context: RequestContext, _ topics: [AlterReplicaLogDirsRequest.AlterReplicaLogDirTopic]) {
    let names = Set(topics.flatMap { topic in topic.partitions.map { TopicPartition(topic.name, PartitionID($0)) } })
    let clientID = context.clientID
    self.replicas.giveUp(names) { released in
      for name in released { self.node.events.record(.replicaGivenUp(name, clientID: clientID)) }
      var response = AlterReplicaLogDirsResponse()
      response.results = topics.map { topic in
        .init(topicName: topic.name, partitions: topic.partitions.map { .init(partitionIndex: $0, errorCode: .none) })
      }
      context.respond(response)
    }
  }

  private func move(_ name: TopicPartition, to target: ServedDirectory?, path: String) -> ErrorCode {
    guard let target else { return self.directories.missing.contains(path) ? .kafkaStorageError : .logDirNotFound }
    if target.health.hasFailed { return .kafkaStorageError }
    switch self.cache.catalog.partition(.name(name.topic), name.partition) {
    case .failure(let refusal): return refusal.code == .notLeaderOrFollower ? .replicaNotAvailable : refusal.code
    case .success(let partition):
      if partition.surroundings.directory === target {
        self.moves.end(partition.key)
      } else if target.isCordoned.load(ordering: .relaxed) {
        return .invalidReplicaAssignment
      } else if let number = self.moves.begin(partition.key, to: target) {
        ReplicaMove(
          .init(node: self.node, moves: self.moves, replicas: self.replicas, rewriter: self.rewriter, background: self.background),
          partition, to: target, number: number
        ).start()
      }
      return .none
    }
  }
}
