import AccessControl
import Base
import Model
import NIOCore
import Wire

/// The life of a member: joins, reports, takes and gives up partitions as it is told, and leaves in the end.
struct GroupSession: Sendable {
  private let group: GroupConfiguration
  private let topics: [String]
  private let cluster: ClusterClient
  private var member = ""
  private var epoch: Int32 = 0
  private var owned: Set<TopicPartition> = []
  /// The coordinator has not been told of `owned`, or what it has assigned may have been missed.
  private var hasNews = true
  private var interval = Duration.seconds(3)
  private var committedAt = MonotonicClock.now()
  /// Of the topics that this member has shared out as the leader of a classic group; empty if another one leads.
  private var sharedOut: [String: Int32] = [:]

  init(_ consumer: KafkaGroupConsumer) {
    (self.group, self.topics, self.cluster) = (consumer.group, consumer.topics, consumer.cluster)
    // Such a member names itself.
    if self.group.assignment == .consumer {
      var generator = SystemRandomNumberGenerator()
      self.member = "\(KafkaUUID.random(using: &generator))"
    }
  }

  /// Until the task is cancelled or the member cannot go on. `consumer` is nil once nobody wants it any more.
  mutating func run(_ consumer: () -> KafkaGroupConsumer?) async {
    var failure: KafkaError?
    do {
      for topic in self.topics { await self.cluster.onLoopNow { $0.follow(topic) } }
      while !Task.isCancelled {
        guard let present = consumer() else { break }
        if let error = present.startFailure { throw error }
        let wait = try await self.turn(present)
        if wait > .zero { try? await Task.sleep(for: wait) }
      }
    } catch {
      if !Task.isCancelled { failure = KafkaError(wrapping: error) }
    }
    // Its partitions are still its own, unless another one has taken its place.
    if let failure, failure.code != .fencedInstanceId, let present = consumer() { try? await self.giveUp(self.owned, present) }
    consumer()?.release(self.owned)
    if let failure { await consumer()?.fail(failure) }
    await self.leave()
  }

  /// Returns how long there is nothing to do.
  private mutating func turn(_ consumer: KafkaGroupConsumer) async throws -> Duration {
    do throws(KafkaError) {
      try await self.commitIfDue(consumer)
      switch self.group.assignment {
      case .consumer: return try await self.report(consumer)
      case .classic: return self.epoch > 0 ? try await self.heartbeat(consumer) : try await self.join(consumer)
      }
    } catch {
      switch error.code {
      case .fencedMemberEpoch, .unknownMemberId, .illegalGeneration, .staleMemberEpoch:
        self.beginAnew(consumer, keepsMember: error.code != .unknownMemberId)
        return .zero
      // The second: the group was deleted, or has become a classic one, while this member was silent.
      case .rebalanceInProgress,
        .groupIdNotFound where self.epoch > 0:
        self.beginAnew(consumer, keepsMember: true)
        return .zero
      default:
        guard error.isRetriable else { throw error }
        return .milliseconds(200)
      }
    }
  }

  /// Commits what was read if the interval is over.
  private mutating func commitIfDue(_ consumer: KafkaGroupConsumer) async throws(KafkaError) {
    guard let interval = self.group.commitInterval, MonotonicClock.now() >= self.committedAt + interval else { return }
    self.committedAt = MonotonicClock.now()
    do throws(KafkaError) { try await consumer.commit(readOf: nil, isPatient: false, takesMissing: true) } catch {
      // What passes must not hold up the report that comes next. That also brings a new epoch or tells of a rebalance.
      if !error.isRetriable, error.code != .staleMemberEpoch, error.code != .rebalanceInProgress { throw error }
    }
  }

  /// Others may read its partitions already.
  private mutating func beginAnew(_ consumer: KafkaGroupConsumer, keepsMember: Bool) {
    consumer.release(self.owned)
    (self.epoch, self.owned, self.hasNews) = (0, [], true)
    if !keepsMember, self.group.assignment == .classic { self.member = "" }
  }

  /// Goes over to what the member is to read. What others are to have is given up once it is committed how far it was read. What is new is
  /// the member's at once, though it may take a while until it is known where to read on. Returns whether that is news to the coordinator.
  private mutating func change(to target: Set<TopicPartition>, _ consumer: KafkaGroupConsumer) async throws(KafkaError) -> Bool {
    let lost = self.owned.subtracting(target)
    if !lost.isEmpty {
      try await self.giveUp(lost, consumer)
      consumer.release(lost)
      self.owned.subtract(lost)
    }
    let new = target.subtracting(self.owned)
    if !new.isEmpty {
      consumer.begin(new)
      self.owned.formUnion(new)
    }
    return !lost.isEmpty || !new.isEmpty
  }

  /// Lets the application know, and commits how far the partitions were read. Either may take longer than a session: the coordinator goes
  /// on to hear of this member meanwhile (KIP-848).
  private mutating func giveUp(_ partitions: Set<TopicPartition>, _ consumer: KafkaGroupConsumer) async throws(KafkaError) {
    self.owned.subtract(consumer.abandonStarts(of: partitions))
    // What was handed out behind the last commit would be read twice. After a failure they may stay this member's.
    consumer.setPaused(true, partitions)
    var isGivenUp = false
    defer { if !isGivenUp { consumer.setPaused(false, partitions) } }
    let reporting = Task { [session = self] in await session.keepReporting(consumer) }
    await consumer.revoke(partitions)
    var failure: KafkaError?
    if self.group.commitInterval != nil {
      do throws(KafkaError) { try await consumer.commit(readOf: partitions, takesMissing: true) } catch { failure = error }
    }
    reporting.cancel()
    self.epoch = try await reporting.value.get()
    if let failure { throw failure }
    isGivenUp = true
  }

  /// Reports until the task is cancelled, and returns the epoch that the member has by then. Fails if it is a member no more. What it is
  /// assigned meanwhile it has to ask for again. What it keeps is read on, and committed.
  private func keepReporting(_ consumer: KafkaGroupConsumer) async -> Result<Int32, KafkaError> {
    var session = self
    while !Task.isCancelled {
      do { try await Task.sleep(for: session.pause) } catch { break }
      // If that fails for good, the next one after this tells.
      try? await session.commitIfDue(consumer)
      do throws(KafkaError) {
        switch session.group.assignment {
        case .consumer:
          let metadata = try await session.cluster.knownMetadata()
          _ = try await session.exchange(metadata, consumer)
        case .classic:
          let code = try await session.beat()
          if code != .none, code != .rebalanceInProgress { throw KafkaError(code, about: "group \(session.group.name)", needs: .read) }
        }
      } catch {
        if error.code == nil || error.isRetriable { continue }
        // Others may read its partitions already, whatever the application is still doing.
        consumer.release(session.owned)
        return .failure(error)
      }
    }
    return .success(session.epoch)
  }

  /// The time between two reports.
  private var pause: Duration {
    self.group.assignment == .classic ? min(self.interval, self.group.sessionTimeout / 3) : self.interval
  }

  // MARK: The coordinator assigns (KIP-848)

  private mutating func report(_ consumer: KafkaGroupConsumer) async throws(KafkaError) -> Duration {
    try await self.cluster.onLoop { [cluster] in
      cluster.metadataIsStale ? cluster.refreshMetadata() : cluster.eventLoop.makeSucceededVoidFuture()
    }
    let metadata = try await self.cluster.knownMetadata()
    let response = try await self.exchange(metadata, consumer)
    if let assignment = response.assignment {
      // It is asked for again if this fails.
      self.hasNews = true
      var target: Set<TopicPartition> = []
      for topic in assignment.topicPartitions {
        guard let name = metadata.name(of: topic.topicId) else {
          // Made a moment ago: it is told again once its name is known.
          try await self.cluster.onLoop { [cluster] in cluster.refreshMetadata() }
          return .milliseconds(50)
        }
        for partition in topic.partitions { target.insert(TopicPartition(topic: name, partition: partition)) }
      }
      self.hasNews = try await self.change(to: target, consumer)
    }
    return self.hasNews ? .zero : self.pause
  }

  /// Tells the coordinator of the member, and takes the epoch that it answers with.
  private mutating func exchange(
    _ metadata: ClusterMetadata, _ consumer: KafkaGroupConsumer
  ) async throws(KafkaError) -> ConsumerGroupHeartbeatResponse {
    // By this a report is known again whose answer, with a new epoch, was lost.
    let owned = KafkaAdmin.grouped(Array(self.owned)).compactMap { topic, partitions in
      metadata.topics[topic].map {
        ConsumerGroupHeartbeatRequest.TopicPartitions(topicId: $0.id, partitions: partitions.map(\.partition))
      }
    }
    let response = try await self.cluster.withCoordinator(of: self.group.name, "heartbeat for group", needs: .read) {
      node throws(KafkaError) in
      var request = ConsumerGroupHeartbeatRequest(
        groupId: self.group.name, memberId: self.member, memberEpoch: self.epoch, instanceId: self.group.instanceID, topicPartitions: owned)
      // Who tells everything is told everything.
      if self.hasNews {
        request.rebalanceTimeoutMs = Int32(clamping: self.group.rebalanceTimeout.wholeMilliseconds)
        request.rackId = self.cluster.configuration.rack
        request.subscribedTopicNames = self.topics
      }
      // Until there is an answer: Kafka tells only once what it has newly assigned, unless it is told everything again.
      self.hasNews = true
      let response = try await self.cluster.send(request, to: .node(node))
      if response.errorCode != .none {
        throw KafkaError(response.errorCode, response.errorMessage, about: "group \(self.group.name)", needs: .read)
      }
      return response
    }
    self.hasNews = false
    (self.epoch, self.interval) = (response.memberEpoch, .milliseconds(Int64(response.heartbeatIntervalMs)))
    consumer.note(member: self.member, epoch: self.epoch)
    return response
  }

  // MARK: A member assigns

  private mutating func join(_ consumer: KafkaGroupConsumer) async throws(KafkaError) -> Duration {
    let rebalance = Int32(clamping: self.group.rebalanceTimeout.wholeMilliseconds)
    let request = JoinGroupRequest(
      groupId: self.group.name, sessionTimeoutMs: Int32(clamping: self.group.sessionTimeout.wholeMilliseconds),
      rebalanceTimeoutMs: rebalance, memberId: self.member, groupInstanceId: self.group.instanceID, protocolType: "consumer",
      protocols: [.init(name: RangeAssignor.name, metadata: RangeAssignor.subscription(self.topics))])
    let joined = try await self.cluster.withCoordinator(of: self.group.name, "join", needs: .read) { node throws(KafkaError) in
      let response = try await self.sendAwaitingOthers(request, to: node)
      try self.checkCoordinator(response.errorCode)
      return response
    }
    if joined.errorCode == .memberIdRequired {
      self.member = joined.memberId
      return .zero
    }
    if joined.errorCode != .none { throw KafkaError(joined.errorCode, about: "group \(self.group.name)", needs: .read) }
    self.member = joined.memberId
    var sync = SyncGroupRequest(
      groupId: self.group.name, generationId: joined.generationId, memberId: self.member, groupInstanceId: self.group.instanceID,
      protocolType: "consumer", protocolName: RangeAssignor.name)
    self.sharedOut = [:]
    if joined.leader == self.member { sync.assignments = try await self.assignments(joined) }
    let answer = try await self.cluster.withCoordinator(of: self.group.name, "join") { [sync] node throws(KafkaError) in
      let response = try await self.sendAwaitingOthers(sync, to: node)
      try self.checkCoordinator(response.errorCode)
      return response
    }
    if answer.errorCode != .none { throw KafkaError(answer.errorCode, about: "group \(self.group.name)", needs: .read) }
    consumer.note(member: self.member, epoch: joined.generationId)
    _ = try await self.change(to: Set(KafkaAdmin.partitions(inAssignment: answer.assignment)), consumer)
    // Not before: if this fails it joins again.
    self.epoch = joined.generationId
    return .zero
  }

  /// Sends what is answered once the other members have done their part: they may take as long as they have for giving up partitions.
  /// Whoever is cancelled does not wait for them. Then the connection is closed, as the coordinator reads nothing more from it before.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  private func sendAwaitingOthers<Request: ApiRequest>(
    _ request: Request, to node: Int32
  ) async throws(KafkaError) -> Request.Response {
    let patience = self.group.rebalanceTimeout + .seconds(5)
    let connection = try await self.cluster.onLoop { [cluster] in cluster.connection(to: node) }
    let result = await withTaskCancellationHandler { () async -> Result<Request.Response, KafkaError> in
      do throws(KafkaError) {
        return .success(try await self.cluster.onLoop { connection.sendLongWait(request, timeout: patience) })
      } catch {
        return .failure(error)
      }
    } onCancel: {
      connection.eventLoop.execute { connection.close(KafkaError(.connection, "the member stopped waiting for the rebalance")) }
    }
    return try result.get()
  }

  private mutating func assignments(_ joined: JoinGroupResponse) async throws(KafkaError) -> [SyncGroupRequest.SyncGroupRequestAssignment] {
    var members: [String: [String]] = [:]
    for member in joined.members {
      do throws(WireError) { members[member.memberId] = try RangeAssignor.topics(in: member.metadata) } catch {
        throw KafkaError(.malformed, "cannot decode the subscription of member \(member.memberId): \(error)")
      }
    }
    let topics = Set(members.values.joined())
    for topic in topics { await self.cluster.onLoopNow { $0.follow(topic) } }
    let metadata = try await self.cluster.onLoop { [cluster] in cluster.refreshMetadata(topics: topics).map { cluster.metadata } }
    for topic in self.topics where metadata.topics[topic]?.errorCode == .topicAuthorizationFailed {
      throw KafkaError(.topicAuthorizationFailed, about: "topic \(topic)", needs: .read)
    }
    self.sharedOut = Self.partitionCounts(of: topics, metadata)
    return RangeAssignor.assign(members, partitionCounts: self.sharedOut).sorted { $0.key < $1.key }
      .map { .init(memberId: $0.key, assignment: RangeAssignor.encode($0.value)) }
  }

  /// 0 for those that are not there.
  private static func partitionCounts(of topics: some Sequence<String>, _ metadata: ClusterMetadata) -> [String: Int32] {
    Dictionary(uniqueKeysWithValues: topics.map { ($0, Int32(metadata.topics[$0]?.partitions.count ?? 0)) })
  }

  /// Only the leader can tell that there is more to share out than there was.
  private func mustShareOutAnew() async throws(KafkaError) -> Bool {
    if self.sharedOut.isEmpty { return false }
    let metadata = try await self.cluster.onLoop { [cluster] in
      (cluster.metadataIsStale ? cluster.refreshMetadata() : cluster.eventLoop.makeSucceededVoidFuture()).map { cluster.metadata }
    }
    // One that is not told of for a moment is nobody's to take away.
    return self.sharedOut.contains { topic, count in
      metadata.topics[topic].map { !$0.partitions.isEmpty && Int32($0.partitions.count) != count } ?? false
    }
  }

  private mutating func heartbeat(_ consumer: KafkaGroupConsumer) async throws(KafkaError) -> Duration {
    var code = try await self.beat()
    // The coordinator tells the others as soon as the leader joins again.
    if code == .none, try await self.mustShareOutAnew() { code = .rebalanceInProgress }
    if code == .rebalanceInProgress { try await self.giveUp(self.owned, consumer) }
    if code != .none { throw KafkaError(code, about: "group \(self.group.name)", needs: .read) }
    return self.pause
  }

  /// Returns what the coordinator says to a sign of life.
  private func beat() async throws(KafkaError) -> ErrorCode {
    let request = HeartbeatRequest(
      groupId: self.group.name, generationId: self.epoch, memberId: self.member, groupInstanceId: self.group.instanceID)
    return try await self.cluster.withCoordinator(of: self.group.name, "heartbeat for group") { node throws(KafkaError) in
      let code = try await self.cluster.send(request, to: .node(node)).errorCode
      try self.checkCoordinator(code)
      return code
    }
  }

  /// Throws if the group is moving to another coordinator, so that `withCoordinator` repeats the request.
  private func checkCoordinator(_ code: ErrorCode) throws(KafkaError) {
    let error = KafkaError(code, about: "group \(self.group.name)")
    if error.isFailover { throw error }
  }

  // MARK: The end

  private func leave() async {
    // One of the classic protocol has its place before it has its partitions.
    guard !self.member.isEmpty, self.epoch > 0 || self.group.assignment == .classic else { return }
    // In a task of its own: this one was cancelled.
    let (group, member, cluster) = (self.group, self.member, self.cluster)
    await Task {
      switch group.assignment {
      case .consumer:
        let request = ConsumerGroupHeartbeatRequest(
          groupId: group.name, memberId: member, memberEpoch: group.instanceID == nil ? -1 : -2, instanceId: group.instanceID)
        _ = try? await cluster.withCoordinator(of: group.name, "leave") { node throws(KafkaError) in
          try await cluster.send(request, to: .node(node))
        }
      case .classic where group.instanceID == nil:
        let request = LeaveGroupRequest(groupId: group.name, memberId: member, members: [.init(memberId: member)])
        _ = try? await cluster.withCoordinator(of: group.name, "leave") { node throws(KafkaError) in
          try await cluster.send(request, to: .node(node))
        }
      case .classic: break
      }
    }.value
  }
}

extension ClusterClient {
  /// What is known without asking anew.
  func knownMetadata() async throws(KafkaError) -> ClusterMetadata {
    try await self.onLoop { self.eventLoop.makeSucceededFuture(self.metadata) }
  }
}
