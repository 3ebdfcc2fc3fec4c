import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import Wire

/// Fetch (KIP-74, KIP-227, KIP-320, KIP-516): reads partitions up to the high watermark, at once or when there is enough.
final class FetchApi: Sendable {
  private let node: NodeContext
  private let finder: FetchTargets
  private let connectionWaits: ConnectionWaits
  private let fetchSessions: FetchSessions
  private let responder: FetchResponder
  private let followerFetch: FollowerFetchApi
  private let metadataLog: MetadataLogApis
  private let prompts: ClientPrompts?

  init(
    node: NodeContext, cache: MetadataCache, connectionWaits: ConnectionWaits, fetchSessions: FetchSessions,
    responder: FetchResponder, followerFetch: FollowerFetchApi, metadataLog: MetadataLogApis, prompts: ClientPrompts?
  ) {
    self.node = node
    self.finder = FetchTargets(node: node, cache: cache)
    self.connectionWaits = connectionWaits
    self.fetchSessions = fetchSessions
    self.responder = responder
    self.followerFetch = followerFetch
    self.metadataLog = metadataLog
    self.prompts = prompts
  }

  func handleFetch(_ context: RequestContext, _ request: FetchRequest) {
    if let replica = Self.replica(request, context.version) {
      return self.followerFetch.handleFollowerFetch(context, request, from: replica)
    }
    if let fetch = MetadataFetch(request, bytesMax: self.node.config.fetchBytesMax) {
      return self.metadataLog.handleMetadataFetch(context, request, fetch)
    }
    let usesTopicIDs = context.version >= 13
    let (consumer, forgotten) = (self.consumer(request, context), Self.forgotten(of: request, usesTopicIDs: usesTopicIDs))
    // librdkafka and aiokafka never use a session.
    let isSessionless = request.sessionId == 0 && request.sessionEpoch == -1
    var (plan, sessionWatch): (FetchPlan, FetchWatch?) = (.sessionless([]), nil)
    if !isSessionless {
      (plan, sessionWatch) = self.fetchSessions.plan(
        sessionID: request.sessionId, epoch: request.sessionEpoch, interests: Self.interests(of: request, usesTopicIDs: usesTopicIDs),
        forgotten: forgotten, usesTopicIDs: usesTopicIDs, consumer: consumer, access: FetchTargets.access(of: context),
        now: self.node.environment.now())
    }
    if let sessionWatch, !forgotten.isEmpty { self.stopWatching(forgotten, sessionWatch) }
    if case .refuse(let code) = plan {
      return context.respond(FetchResponse(errorCode: code))
    }
    guard let quotaBytes = self.node.quotas.fetchByteCountMax(context, now: self.node.environment.now()) else {
      return context.respond(FetchResponse(throttling: plan))
    }
    if isSessionless {
      let session = self.connectionWaits.implicitSessions.begin(request, context, consumer)
      plan = session.map { .implicit($0, $0.interests()) } ?? .sessionless(Self.interests(of: request, usesTopicIDs: usesTopicIDs))
      sessionWatch = session?.watch
    }
    let maxBytes = max(0, min(Int(request.maxBytes), self.node.config.fetchBytesMax, quotaBytes))
    var limits = FetchLimits(
      minBytes: min(Int(request.minBytes), maxBytes), maxBytes: maxBytes,
      maxWait: self.node.isShuttingDown ? .zero : .milliseconds(Int64(request.maxWaitMs)),
      consumer: consumer, memoryByteCountMax: context.recordMemoryAllowance)
    let targets = self.targets(of: plan, context, request, isIncremental: sessionWatch != nil)
    let mayWait = limits.maxWait > .zero && limits.minBytes > 0 && (sessionWatch != nil || !targets.isEmpty)
    let watch = sessionWatch ?? (mayWait ? FetchWatch(isSession: false) : nil)
    var reads = FetchReads()
    reads.read(targets, limits: limits, watch: watch)
    guard let watch, mayWait, !reads.isEnough(limits) else {
      if sessionWatch == nil { watch?.end() }
      return self.responder.answerFetch(context, plan: plan, targets: targets, reads: &reads, limits: limits)
    }
    // Nothing wakes a fetch when memory is freed, so one that was denied records tries again soon.
    if limits.memoryByteCountMax == 0, zip(targets, reads.reads).contains(where: { $0.interest.fetchOffset < $1.readableEnd }) {
      limits.maxWait = min(limits.maxWait, .milliseconds(100))
    }
    PendingFetch(
      finder: self.finder, connectionWaits: self.connectionWaits, sessions: self.fetchSessions, responder: self.responder, context: context,
      plan: plan, targets: targets, limits: limits, watch: watch, reads: &reads
    ).start()
  }

  private func targets(of plan: FetchPlan, _ context: RequestContext, _ request: FetchRequest, isIncremental: Bool)
    -> [FetchTarget]
  {
    var interests = plan.interests
    guard isIncremental || !interests.isEmpty, self.prompts?.rejectsFetch(context, request) == true else {
      return self.finder.resolve(interests, context, isIncremental: isIncremental)
    }
    // The prompt needs a partition, and all of a session's may be idle.
    if case .incremental(let sessionID, let epoch, _) = plan {
      interests = self.fetchSessions.interests(sessionID: sessionID, epoch: epoch, includesIdle: true) ?? []
    }
    if case .implicit(let session, _) = plan { interests = session.interests(includesIdle: true) }
    var targets = self.finder.resolve(interests, context, isIncremental: isIncremental)
    if let last = targets.indices.last {
      (targets[last].partition, targets[last].isPrompt) = (.failure(.init(code: .notLeaderOrFollower)), true)
    }
    return targets
  }

  private func stopWatching(_ keys: [FetchPartitionKey], _ watch: FetchWatch) {
    let catalog = self.finder.cache.catalog
    for key in keys {
      if case .success(let partition) = catalog.partition(key.topic, key.partition) { PartitionWatching(partition).remove(watch) }
    }
  }

  /// The broker that fetches as a replica; nil for a consumer.
  private static func replica(_ request: FetchRequest, _ version: Int16) -> FetchingReplica? {
    if version < 15 { return request.replicaId < 0 ? nil : FetchingReplica(node: NodeID(request.replicaId), brokerEpoch: .unknown) }
    let state = request.replicaState
    return state.replicaId < 0 ? nil : FetchingReplica(node: NodeID(state.replicaId), brokerEpoch: BrokerEpoch(state.replicaEpoch))
  }

  private func consumer(_ request: FetchRequest, _ context: RequestContext) -> FetchingConsumer {
    var consumer = FetchingConsumer(isReadCommitted: request.isolationLevel == 1)
    guard context.version >= 11 else { return consumer }
    consumer.mayReadFollower = true
    if !request.rackId.isEmpty, let own = self.node.config.rack { consumer.isInOtherRack = own != request.rackId }
    if self.node.config.readsByRack, !request.rackId.isEmpty {
      consumer.rack = .init(name: request.rackId, leader: self.node.config.rack, spread: context.client.connectionID)
    }
    return consumer
  }

  static func interests(of request: FetchRequest, usesTopicIDs: Bool) -> [FetchInterest] {
    var interests: [FetchInterest] = []
    interests.reserveCapacity(request.topics.reduce(0) { $0 + $1.partitions.count })
    for topic in request.topics {
      let reference: TopicReference = usesTopicIDs ? .id(topic.topicId) : .name(topic.topic)
      for partition in topic.partitions {
        interests.append(
          FetchInterest(
            topic: reference, partition: PartitionID(partition.partition), fetchOffset: Offset(partition.fetchOffset),
            currentLeaderEpoch: LeaderEpoch(max(-1, partition.currentLeaderEpoch)),
            lastFetchedEpoch: LeaderEpoch(max(-1, partition.lastFetchedEpoch)),
            maxByteCount: max(0, Int(partition.partitionMaxBytes)), logStartOffset: Offset(partition.logStartOffset)))
      }
    }
    return interests
  }

  static func forgotten(of request: FetchRequest, usesTopicIDs: Bool) -> [FetchPartitionKey] {
    request.forgottenTopicsData.flatMap { topic in
      let reference: TopicReference = usesTopicIDs ? .id(topic.topicId) : .name(topic.topic)
      return topic.partitions.map { FetchPartitionKey(topic: reference, partition: PartitionID($0)) }
    }
  }
}
