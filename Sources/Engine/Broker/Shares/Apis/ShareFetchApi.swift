import AccessControl
import Base
import ConfigCore
import Environment
import Model
import NIOCore
import Peers
import Replication
import Shares
import Synchronization
import Wire

/// ShareFetch and ShareAcknowledge. A fetch acquires records only after its acknowledgements are stored, so that their locks do not run
/// while it waits for the disk.
final class ShareFetchApi: Sendable {
  private typealias Batches = [(first: Int64, last: Int64, types: [Int8])]
  private typealias Parsed = (id: TopicIDPartition, list: Result<[Acknowledgement], ApiError>)
  /// For each partition that the request names.
  private typealias Confirmations = [(TopicIDPartition, ApiError?)]

  private let node: NodeContext
  private let cache: MetadataCache
  private let partitions: SharePartitions
  private let waits: ConnectionWaits
  private let traffic: Traffic

  init(node: NodeContext, cache: MetadataCache, partitions: SharePartitions, waits: ConnectionWaits, traffic: Traffic) {
    (self.node, self.cache, self.partitions, self.waits, self.traffic) = (node, cache, partitions, waits, traffic)
  }

  func handleShareFetch(_ context: RequestContext, _ request: ShareFetchRequest) {
    let named: [(TopicIDPartition, Batches)] = request.topics.flatMap { topic in
      topic.partitions.map { each -> (TopicIDPartition, Batches) in
        (
          .init(topic.topicId, index: each.partitionIndex),
          each.acknowledgementBatches.map { ($0.firstOffset, $0.lastOffset, $0.acknowledgeTypes) }
        )
      }
    }
    let wait: Duration = self.node.isShuttingDown ? .zero : .milliseconds(Int64(max(0, request.maxWaitMs)))
    let deadline: Instant = self.node.environment.now() + wait
    do throws(ApiError) {
      let key: ShareSessionKey = try self.sessionKey(request.groupId, request.memberId)
      try request.validate(hasAcknowledgements: named.contains { !$0.1.isEmpty })
      let forgotten: [TopicIDPartition] = request.forgottenTopicsData.flatMap { topic in
        topic.partitions.map { .init(topic.topicId, index: $0) }
      }
      let session: ShareSessionCache.Fetch = try self.partitions.sessions.withLock { sessions throws(ApiError) in
        try sessions.fetch(
          key, epoch: request.shareSessionEpoch, adding: named.map { $0.0 }, forgetting: forgotten,
          connectionID: context.client.connectionID)
      }
      self.acknowledge(named, key, context, mayRenew: request.isRenewAck, closes: request.shareSessionEpoch == -1) { confirmations in
        self.fetch(context, request, key, session, confirmations, until: deadline)
      }
    } catch {
      guard error.code == .shareSessionLimitReached else { return context.reject(request, error) }
      // Clients try again without a pause.
      _ = self.node.environment.schedule(after: min(wait, .seconds(1))) { context.reject(ShareFetchRequest(), error) }
    }
  }

  func handleShareAcknowledge(_ context: RequestContext, _ request: ShareAcknowledgeRequest) {
    let named: [(TopicIDPartition, Batches)] = request.topics.flatMap { topic in
      topic.partitions.map { each -> (TopicIDPartition, Batches) in
        (
          .init(topic.topicId, index: each.partitionIndex),
          each.acknowledgementBatches.map { ($0.firstOffset, $0.lastOffset, $0.acknowledgeTypes) }
        )
      }
    }
    do throws(ApiError) {
      let key: ShareSessionKey = try self.sessionKey(request.groupId, request.memberId)
      try self.partitions.sessions.withLock { sessions throws(ApiError) in
        try sessions.acknowledge(key, epoch: request.shareSessionEpoch, connectionID: context.client.connectionID)
      }
      // Its response would be queued behind theirs.
      self.waits.finishFetches(connectionID: context.client.connectionID)
      self.acknowledge(named, key, context, mayRenew: request.isRenewAck, closes: request.shareSessionEpoch == -1) { confirmations in
        context.respond(self.response(confirmations, key, context).acknowledgeResponse)
      }
    } catch { context.reject(request, error) }
  }

  private func sessionKey(_ group: String?, _ member: String?) throws(ApiError) -> ShareSessionKey {
    try self.cache.catalog.image.requireShareGroups()
    guard let group, !group.isEmpty else { throw ApiError(.invalidRequest, "The group ID must not be empty.") }
    return ShareSessionKey(group: group, member: try validShareMemberID(member))
  }

  private func open(_ id: TopicIDPartition, _ key: ShareSessionKey, _ context: RequestContext, joins: Bool)
    -> PendingShareFetch.Target
  {
    let catalog: Catalog = self.cache.catalog
    guard catalog.topic(.id(id.topicID)) != nil else { return .failure(ApiError(.unknownTopicId)) }
    guard context.allows(.read, .id(id.topicID), in: catalog) else { return .failure(.denied(.read, .topic)) }
    do { return .success(try self.partitions.open(SharePartitionKey(group: key.group.text, id), joins: joins)) } catch {
      return .failure(error)
    }
  }

  private func acknowledge(
    _ named: [(TopicIDPartition, Batches)], _ key: ShareSessionKey, _ context: RequestContext, mayRenew: Bool, closes: Bool,
    _ done: @escaping @Sendable (Confirmations) -> Void
  ) {
    let parsed: [Parsed] = named.map { id, batches in
      (id, Result { () throws(ApiError) in try Acknowledgement.parse(batches, mayRenew: mayRenew) })
    }
    func loaded(_ id: TopicIDPartition) -> SharePartition? { self.partitions.loaded(SharePartitionKey(group: key.group.text, id)) }
    let rejecting: [SharePartition?] = parsed.map { id, list in
      (try? list.get())?.contains { $0.kind == .reject } == true && context.allows(.read, .id(id.topicID), in: self.cache.catalog)
        ? loaded(id) : nil
    }
    guard let lane = rejecting.lazy.compactMap({ $0?.readingLane }).first else { return self.apply(parsed, key, context, closes, done) }
    self.node.environment.warm([], near: lane) {
      let verified: [Parsed] = zip(parsed, rejecting).map { each, share in
        guard let share else { return each }
        return (each.id, each.list.map { VerifiedBatchReader(log: share.log).keepingDamaged($0, inFlight: share.inFlight) })
      }
      let wasReleased: [Bool] = zip(parsed, verified).map { (try? $0.list.get()) != (try? $1.list.get()) }
      let released: ApiError = ApiError(.invalidRecordState, "The broker cannot read the rejected records, and will deliver them again.")
      self.apply(verified, key, context, closes) { confirmations in
        done(zip(confirmations, wasReleased).map { each, isReleased in (each.0, each.1 ?? (isReleased ? released : nil)) })
      }
    }
  }

  private func apply(
    _ named: [Parsed], _ key: ShareSessionKey, _ context: RequestContext, _ closes: Bool,
    _ done: @escaping @Sendable (Confirmations) -> Void
  ) {
    // The last place is this method's own: a client must find its session closed when it has the response.
    let collector: ResponseCollector<ApiError?> = ResponseCollector(count: named.count + 1) { errors in
      done(zip(named, errors).map { ($0.0, $1) })
    }
    for (index, (id, list)) in named.enumerated() {
      do throws(ApiError) {
        let acknowledgements: [Acknowledgement] = try list.get()
        guard !acknowledgements.isEmpty else {
          collector.note(nil, at: index)
          continue
        }
        try self.open(id, key, context, joins: false).get().acknowledge(acknowledgements, by: key.member.text) { error in
          // A commit can end on the thread that syncs the disk, which must not read records for the fetch.
          _ = self.node.environment.schedule(after: .zero) { collector.note(error, at: index) }
        }
      } catch { collector.note(error, at: index) }
    }
    if closes { self.partitions.closeSession(key) }
    collector.note(nil, at: named.count)
  }

  private func fetch(
    _ context: RequestContext, _ request: ShareFetchRequest, _ key: ShareSessionKey, _ session: ShareSessionCache.Fetch,
    _ confirmations: Confirmations, until deadline: Instant
  ) {
    let targets: [PendingShareFetch.Target] = session.partitions.map { self.open($0, key, context, joins: session.added.contains($0)) }
    guard !request.isRenewAck, self.isOpen(key), let quota = self.node.quotas.fetchByteCountMax(context, now: self.node.environment.now())
    else { return context.respond(self.response(confirmations, key, context).fetchResponse) }
    let acquire: AcquireRequest = AcquireRequest(
      member: key.member.text, maxRecords: Int64(request.maxRecords), isStrict: request.shareAcquireMode == 1,
      batchSize: Int64(request.batchSize))
    let maxBytes: Int = max(1, min(Int(request.maxBytes), self.node.config.fetchBytesMax, quota))
    let limits: ShareFetchLimits = ShareFetchLimits(acquire: acquire, minBytes: min(Int(request.minBytes), maxBytes), maxBytes: maxBytes)
    let pending: PendingShareFetch = PendingShareFetch(context, targets: targets, limits: limits, waits: self.waits) { outcomes in
      // The session closed while this fetch was acquiring, so nobody would release its records.
      guard self.isOpen(key) else {
        self.partitions.closeSession(key)
        return context.respond(self.response(confirmations, key, context).fetchResponse)
      }
      self.respond(
        context, self.response(confirmations, key, context), outcomes.ordered { $0.key < $1.key }.map { (session.partitions[$0], $1) })
    }
    pending.start(until: deadline, on: self.node)
  }

  private func isOpen(_ key: ShareSessionKey) -> Bool { self.partitions.sessions.withLock { $0.contains(key) } }

  // MARK: - Responses

  private func response(_ confirmations: Confirmations, _ key: ShareSessionKey, _ context: RequestContext) -> ShareResponse {
    var response: ShareResponse = ShareResponse(lockDuration: self.partitions.config(of: key.group.text).lockDuration)
    for (id, error) in confirmations {
      response.update(id) { if let error { ($0.acknowledgeErrorCode, $0.acknowledgeErrorMessage) = (error.code, error.message) } }
      if let error { self.nameLeader(of: id, after: error, context, &response) }
    }
    return response
  }

  private func respond(
    _ context: RequestContext, _ base: ShareResponse, _ outcomes: [(TopicIDPartition, PendingShareFetch.Outcome)]
  ) {
    var (response, slices): (ShareResponse, [TopicIDPartition: RecordSlice]) = (base, [:])
    var copied: Int = 0
    for (id, outcome) in outcomes {
      switch outcome {
      case .failure(let error):
        response.update(id) { ($0.errorCode, $0.errorMessage) = (error.code, error.message) }
        self.nameLeader(of: id, after: error, context, &response)
      case .success((let records, let acquired)):
        let copy: ByteBuffer? = copied + records.byteCount <= FetchReads.copiedByteCountMax ? try? records.bytes() : nil
        if copy == nil { slices[id] = records } else { copied += records.byteCount }
        self.traffic.noteFetched(bytes: records.byteCount, topic: id.topicID, toReplica: false, by: context.client.connectionID)
        response.deliver(copy.map { .bytes($0) } ?? .external(byteCount: records.byteCount), acquired, of: id)
      }
    }
    context.respond(response.fetchResponse, slices: response.partitions.compactMap { slices[$0] }, recordByteCount: copied)
  }

  private func nameLeader(of id: TopicIDPartition, after error: ApiError, _ context: RequestContext, _ response: inout ShareResponse) {
    guard error.code == .notLeaderOrFollower || error.code == .fencedLeaderEpoch else { return }
    let hint: LeaderHint? = self.cache.leaderHint(.id(id.topicID), id.partition)
    response.update(id) { $0.currentLeader = .init(leaderId: hint?.node.rawValue ?? -1, leaderEpoch: hint?.epoch.rawValue ?? -1) }
    if let hint, let endpoint = self.cache.catalog.endpoint(of: hint.node, listener: context.client.listener) { response.add(endpoint) }
  }
}

extension ShareFetchRequest {
  func validate(hasAcknowledgements: Bool) throws(ApiError) {
    if self.isRenewAck, self.maxBytes != 0 || self.minBytes != 0 || self.maxRecords != 0 || self.maxWaitMs != 0 {
      throw ApiError(.invalidRequest, "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0.")
    }
    if self.shareSessionEpoch == 0, hasAcknowledgements {
      throw ApiError(.invalidRequest, "The request that opens a share session cannot acknowledge records.")
    }
    guard (0...1).contains(self.shareAcquireMode) else { throw ApiError(.invalidRequest, "Unknown acquire mode \(self.shareAcquireMode).") }
  }
}
