import Base
import Environment
import LogCore
import Model
import NIOCore
import Replication
import Storage
import Wire

/// Turns the partition reads of a consumer or a follower into a Fetch response.
final class FetchResponder: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let traffic: Traffic
  private let connectionWaits: ConnectionWaits
  private let fetchSessions: FetchSessions

  init(
    node: NodeContext, cache: MetadataCache, traffic: Traffic, connectionWaits: ConnectionWaits, fetchSessions: FetchSessions
  ) {
    self.node = node
    self.cache = cache
    self.traffic = traffic
    self.connectionWaits = connectionWaits
    self.fetchSessions = fetchSessions
  }

  /// Answers a fetch with what was read. Called once per fetch, from any thread.
  func answerFetch(
    _ context: RequestContext, plan: FetchPlan, targets: [FetchTarget], reads: inout FetchReads, limits: FetchLimits
  ) {
    let connectionID = context.client.connectionID
    // Over the quota, the response has only the records that need no disk read.
    if reads.hasCold, self.connectionWaits.coldFetches.acquire(partitionCount: targets.count, connectionID: connectionID) {
      return self.node.environment.warm([], near: connectionID) { [before = limits, first = reads] in
        // The fetches queued before this one may have used up the memory. Load no more than can be sent.
        var limits = before
        limits.memoryByteCountMax = min(before.memoryByteCountMax, context.recordMemoryAllowance)
        var planned = first
        if limits.memoryByteCountMax < before.memoryByteCountMax { planned.read(targets, limits: limits) }
        self.node.environment.loadForConsumer(planned.cold)
        var loaded = targets
        if limits.memoryByteCountMax < limits.maxBytes {
          // A partition that was left out for lack of memory is not loaded, and would be read from disk under its lock.
          for (index, read) in planned.reads.enumerated() where read.cold == nil && read.slice == nil {
            loaded[index].interest.maxByteCount = 0
          }
        }
        planned.read(loaded, limits: limits, isPatient: true)
        self.connectionWaits.coldFetches.release(partitionCount: targets.count, connectionID: connectionID)
        self.answerFetch(context, plan: plan, targets: targets, reads: &planned, limits: limits)
      }
    }
    self.copySmall(&reads.reads, targets, byteCountMax: limits.memoryByteCountMax)

    var response = FetchResponse()
    var isIncluded: [Bool]?
    var implicit: ImplicitSession?
    switch plan {
    case .refuse(let code): return context.respond(FetchResponse(errorCode: code))
    case .sessionless: break
    case .implicit(let session, _): implicit = session
    case .full:
      let answered = zip(targets, reads.reads).map { ($0.interest, $1.outcome) }
      response.sessionId = self.fetchSessions.create(answered, usesTopicIDs: context.version >= 13, now: self.node.environment.now())
    case .incremental(let sessionID, let epoch, _):
      let outcomes = zip(targets, reads.reads).map { (slot: $0.interest.slot, $1.outcome) }
      let news = self.fetchSessions.news(sessionID: sessionID, epoch: epoch, outcomes)
      guard let news else { return context.respond(FetchResponse(errorCode: .invalidFetchSessionEpoch, sessionId: sessionID)) }
      response.sessionId = sessionID
      isIncluded = news
    }

    self.respond(
      context, response, targets, reads.reads, isReadCommitted: limits.consumer.isReadCommitted, toReplica: false,
      crossesRacks: limits.consumer.isInOtherRack, implicit: implicit
    ) {
      isIncluded?[$0] ?? true
    }
  }

  /// Sends what was read.
  func respond(
    _ context: RequestContext, _ base: FetchResponse, _ targets: [FetchTarget], _ reads: [FetchRead],
    isReadCommitted: Bool, toReplica: Bool, crossesRacks: Bool, implicit: ImplicitSession? = nil, where isIncluded: (Int) -> Bool
  ) {
    var response = base
    var bufferByteCount = 0
    var slices: [RecordSlice] = []
    for index in reads.indices where isIncluded(index) {
      let target = targets[index]
      var data = self.partitionData(target, reads[index], context, &response)
      // Null is for those who did not ask.
      data.abortedTransactions =
        (reads[index].error == .none ? isReadCommitted : Self.precedesRead(reads[index].error))
        ? reads[index].abortedTransactions.map { .init(producerId: $0.producerID.rawValue, firstOffset: $0.firstOffset.rawValue) } : nil
      if let slice = reads[index].slice { slices.append(slice) }
      let byteCount: Int = reads[index].copy?.readableBytes ?? reads[index].byteCount
      if byteCount > 0 || reads[index].error != .none, case .success(let partition) = target.partition {
        self.traffic.noteFetched(
          bytes: byteCount, error: reads[index].error, topic: partition.key.topicID, toReplica: toReplica, crossesRacks: crossesRacks,
          by: context.client.connectionID)
      }
      bufferByteCount += Self.partitionHeaderByteCount + (reads[index].copy?.readableBytes ?? 0)
      let (name, id): (String, KafkaUUID) =
        switch target.interest.topic {
        case .name(let name): (name, .zero)
        case .id(let id): ("", id)
        }
      if let last = response.responses.indices.last, response.responses[last].topic == name, response.responses[last].topicId == id {
        response.responses[last].partitions.append(data)
      } else {
        response.responses.append(FetchResponse.FetchableTopicResponse(topic: name, topicId: id, partitions: [data]))
      }
    }
    if let implicit { bufferByteCount += Self.partitionHeaderByteCount * implicit.complete(&response, reads) }
    context.respond(response, slices: slices, recordByteCount: bufferByteCount)
  }

  /// The usual fields of one partition in a response.
  private static var partitionHeaderByteCount: Int { 42 }

  /// Kafka finds these errors before it reads a log. It sends them with an empty list of aborted transactions, and others with null.
  private static func precedesRead(_ error: ErrorCode) -> Bool {
    error == .unknownTopicOrPartition || error == .unknownTopicId || error == .topicAuthorizationFailed
  }

  /// Reads what is small into memory. That is done before anything else is decided, since it may fail.
  /// Beyond `byteCountMax` in all, records stay in their files.
  func copySmall(_ reads: inout [FetchRead], _ targets: [FetchTarget], byteCountMax: Int = .max) {
    var left = byteCountMax
    for index in reads.indices {
      guard case .file(let slice)? = reads[index].slice, slice.byteCount <= FetchReads.copiedByteCountMax else { continue }
      left -= slice.byteCount
      if left < 0 { break }
      do {
        reads[index].copy = try slice.bytes()
        reads[index].slice = nil
      } catch {
        reads[index] = FetchRead(.kafkaStorageError)
        // One sector that cannot be read is repaired. Or the log was cut since it was looked at.
        if case .success(let partition) = targets[index].partition {
          PartitionReader(partition).noteFailedRead(.disk(error), at: targets[index].interest.fetchOffset)
        }
      }
    }
  }

  private func partitionData(
    _ target: FetchTarget, _ read: FetchRead, _ context: RequestContext, _ response: inout FetchResponse
  ) -> FetchResponse.PartitionData {
    var data = FetchResponse.PartitionData()
    data.partitionIndex = target.interest.partition.rawValue
    // Clients of those versions do not know the storage error (KIP-112) and look for another leader instead, as they should.
    data.errorCode = read.error == .kafkaStorageError && context.version <= 5 ? .notLeaderOrFollower : read.error
    data.highWatermark = read.highWatermark.rawValue
    data.lastStableOffset = read.lastStableOffset.rawValue
    data.logStartOffset = read.logStartOffset.rawValue
    data.records = read.copy.map { .bytes($0) } ?? .external(byteCount: read.byteCount)
    if let divergence = read.divergence {
      data.divergingEpoch = .init(epoch: divergence.epoch.rawValue, endOffset: divergence.endOffset.rawValue)
    }
    if let range = read.readRange { (data.readOffset, data.readEndOffset) = (range.lowerBound.rawValue, range.upperBound.rawValue) }
    data.mustSync = read.mustSync
    if case .off? = read.compactionNotice { data.isUncompacted = true }
    if case .on(let delays)? = read.compactionNotice {
      (data.minCompactionLagMs, data.deleteRetentionMs) = (delays.minLag.wholeMilliseconds, delays.deleteRetention.wholeMilliseconds)
    }
    if let marks = read.compaction {
      data.compactions = [.init(removedTombstonesEnd: marks.removedTombstonesEnd.rawValue, removalCount: marks.removalCount)]
    }
    data.preferredReadReplica = read.preferredReadReplica?.rawValue ?? -1
    if context.version >= 16, !target.isPrompt, read.error == .notLeaderOrFollower || read.error == .fencedLeaderEpoch,
      let hint = self.cache.leaderHint(target.interest.topic, target.interest.partition)
    {
      // Tells the client whom to ask instead (KIP-951).
      data.currentLeader = .init(leaderId: hint.node.rawValue, leaderEpoch: hint.epoch.rawValue)
      if !response.nodeEndpoints.contains(where: { $0.nodeId == hint.node.rawValue }),
        let endpoint = self.cache.catalog.endpoint(of: hint.node, listener: context.client.listener)
      {
        response.nodeEndpoints.append(
          .init(nodeId: endpoint.nodeID.rawValue, host: endpoint.host, port: endpoint.port, rack: endpoint.rack))
      }
    }
    return data
  }
}

extension DiskFile {
  /// `byteCount` bytes from `position`; a file that ends before is an error, since the log says that it does not.
  func readWhole(at position: Int64, byteCount: Int) throws(DiskError) -> ByteBuffer {
    var buffer = ByteBufferAllocator().buffer(capacity: byteCount)
    var failure: DiskError?
    buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: byteCount) { bytes in
      do throws(DiskError) {
        let count = try self.read(into: UnsafeMutableRawBufferPointer(rebasing: bytes[..<byteCount]), at: position)
        if count == byteCount { return count }
        failure = DiskError(
          .io, operation: "read \(byteCount) bytes at \(position) (the file has \(count) of them) of", path: "a segment")
      } catch {
        failure = error
      }
      return 0
    }
    if let failure { throw failure }
    return buffer
  }
}
