import Controller
import Environment
import Model
import NIOCore
import Storage
import Synchronization
import Wire

// The metadata log as clients see it: any node answers from its own replica, up to what is committed, and takes nothing. Of Apus, in
// Kafka's own requests: whoever wants to know what happened to a cluster reads it where it is written.

/// A consumer's fetch of partition 0 of the metadata log and nothing else. It is in no fetch session: one that asks for a session is told
/// that there is none.
struct MetadataFetch: Sendable {
  var offset: Offset
  var epoch: LeaderEpoch
  var minBytes: Int
  var maxBytes: Int
  var maxWait: Duration

  /// Nil where the request is something else. The request is not a replica's.
  init?(_ request: FetchRequest, bytesMax: Int) {
    guard request.topics.count == 1, request.concernsMetadataLog, request.sessionEpoch <= 0, request.topics[0].partitions.count == 1
    else { return nil }
    let partition = request.topics[0].partitions[0]
    guard partition.partition == 0 else { return nil }
    (self.offset, self.epoch) = (Offset(partition.fetchOffset), LeaderEpoch(partition.currentLeaderEpoch))
    // The records are redacted in memory.
    self.maxBytes = max(0, min(Int(request.maxBytes), Int(partition.partitionMaxBytes), bytesMax, 1 << 20))
    self.minBytes = min(Int(request.minBytes), self.maxBytes)
    self.maxWait = .milliseconds(Int64(max(0, request.maxWaitMs)))
  }
}

/// Fetch, FetchSnapshot and ListOffsets for clients that read the metadata log.
final class MetadataLogApis: Sendable {
  private let node: NodeContext
  private let quorum: RaftDriver
  private let connectionWaits: ConnectionWaits

  init(node: NodeContext, quorum: RaftDriver, connectionWaits: ConnectionWaits) {
    self.node = node
    self.quorum = quorum
    self.connectionWaits = connectionWaits
  }

  func handleMetadataFetch(_ context: RequestContext, _ request: FetchRequest, _ fetch: MetadataFetch) {
    if context.access?.allowsMetadataView == false { return context.reject(request, ApiError(.clusterAuthorizationFailed)) }
    let read = self.read(fetch)
    guard !self.node.isShuttingDown, fetch.maxWait > .zero, let known = Self.awaited(read, fetch) else {
      return self.answer(context, fetch, read, isLast: fetch.maxWait <= .zero)
    }
    PendingMetadataFetch(apis: self, context: context, fetch: fetch).start(after: known)
  }

  private typealias MetadataRead = Result<CommittedRead, MetadataLogError>

  private func read(_ fetch: MetadataFetch) -> MetadataRead {
    do throws(MetadataLogError) {
      return .success(try self.quorum.readCommitted(from: fetch.offset, epoch: fetch.epoch, maxBytes: fetch.maxBytes))
    } catch { return .failure(error) }
  }

  /// What has to be passed before there can be more; nil if the answer is to go out now.
  private static func awaited(_ read: MetadataRead, _ fetch: MetadataFetch) -> Offset? {
    guard case .success(let read) = read, read.snapshot == nil, (read.slice?.byteCount ?? 0) < max(1, fetch.minBytes) else { return nil }
    return max(read.highWatermark, fetch.offset)
  }

  /// - Parameter isLast: the time is over. A reader that is ahead of this node may be right until then.
  private func answer(_ context: RequestContext, _ fetch: MetadataFetch, _ read: MetadataRead, isLast: Bool) {
    var data = FetchResponse.PartitionData(partitionIndex: 0, highWatermark: -1)
    data.records = .bytes(ByteBuffer())
    var slice: RecordSlice?
    switch read {
    case .failure(let error):
      data.errorCode = error.code
    case .success(let read):
      data.highWatermark = read.highWatermark.rawValue
      data.lastStableOffset = read.highWatermark.rawValue
      data.logStartOffset = read.logStartOffset.rawValue
      if let snapshot = read.snapshot {
        // The code for those who know nothing of snapshots: they go on at the log's start.
        data.errorCode = .offsetOutOfRange
        data.snapshotId = .init(endOffset: snapshot.endOffset.rawValue, epoch: snapshot.epoch.rawValue)
      } else if read.isBeyond, isLast {
        data.errorCode = .offsetOutOfRange
      }
      slice = read.slice.flatMap { RecordSlice($0) }
    }
    guard let slice else { return Self.respond(context, data) }
    self.node.environment.warm([], near: context.client.connectionID) { [data] in
      var data = data
      do throws(MetadataLogError) {
        if context.recordMemoryAllowance > 0 { data.records = .bytes(try MetadataLogView.records(in: slice)) }
      } catch {
        data.errorCode = error.code
      }
      Self.respond(context, data)
    }
  }

  private static func respond(_ context: RequestContext, _ data: FetchResponse.PartitionData) {
    let topic = FetchResponse.FetchableTopicResponse(topic: TopicName.clusterMetadata, topicId: .metadataTopic, partitions: [data])
    context.respond(FetchResponse(responses: [topic]))
  }

  private static var snapshotBytesMax: Int { 1 << 20 }

  /// FetchSnapshot (KIP-630) of a client. Replicas ask on the controller's listener.
  func handleSnapshotFetch(_ context: RequestContext, _ request: FetchSnapshotRequest) {
    if context.access?.allowsMetadataView == false { return context.reject(request, ApiError(.clusterAuthorizationFailed)) }
    guard request.replicaId < 0, request.topics.count == 1, request.topics[0].name == TopicName.clusterMetadata,
      request.topics[0].partitions.count == 1, request.topics[0].partitions[0].partition == 0
    else {
      return context.respond(FetchSnapshotResponse(errorCode: .invalidRequest))
    }
    if let cluster = request.clusterId, cluster != self.node.clusterID {
      return context.respond(FetchSnapshotResponse(errorCode: .inconsistentClusterId))
    }
    let asked = request.topics[0].partitions[0]
    let bytesMax = max(1, min(Int(request.maxBytes), Self.snapshotBytesMax))
    self.node.environment.submit(to: .background) {
      var answer = FetchSnapshotResponse.PartitionSnapshot(index: 0)
      answer.snapshotId = .init(endOffset: asked.snapshotId.endOffset, epoch: asked.snapshotId.epoch)
      answer.position = asked.position
      do throws(MetadataLogError) {
        let part = try MetadataLogView.snapshot(
          of: self.quorum, endOffset: Offset(asked.snapshotId.endOffset), epoch: LeaderEpoch(asked.snapshotId.epoch), from: asked.position,
          byteCountMax: bytesMax)
        answer.size = part.byteCount
        answer.unalignedRecords = .bytes(part.bytes)
      } catch {
        answer.errorCode = error.code
        answer.unalignedRecords = .bytes(ByteBuffer())
      }
      context.respond(FetchSnapshotResponse(topics: [.init(name: TopicName.clusterMetadata, partitions: [answer])]))
    }
  }

  /// ListOffsets of the metadata log. Everybody sees what is committed, a debugging tool no more than others.
  func committedOffset(of query: OffsetQuery, _ epoch: LeaderEpoch) -> Result<ListedOffset, ErrorCode.Refusal> {
    let quorum = self.quorum
    do throws(MetadataLogError) {
      switch query {
      case .latestTiered, .earliestPendingUpload: return .success(ListedOffset())
      case .latest:
        let bounds = try quorum.committedBounds(epoch: epoch)
        return .success(ListedOffset(offset: bounds.end, leaderEpoch: bounds.endEpoch))
      case .earliest, .earliestLocal:
        let bounds = try quorum.committedBounds(epoch: epoch)
        return .success(ListedOffset(offset: bounds.start, leaderEpoch: bounds.startEpoch))
      case .time, .maxTimestamp:
        let time: Timestamp? = if case .time(let timestamp) = query { timestamp } else { nil }
        let found = try quorum.committedOffset(notOlderThan: time, epoch: epoch)
        guard let found else { return .success(ListedOffset()) }
        return .success(ListedOffset(timestamp: found.timestamp, offset: found.offset, leaderEpoch: found.leaderEpoch))
      }
    } catch { return .failure(.init(code: error.code)) }
  }

  /// A fetch of the metadata log that waits for something to be committed.
  private final class PendingMetadataFetch: WaitingFetch {
    private enum Outcome: Sendable {
      case read(MetadataRead)
      case timedOut, disconnected
    }

    private let apis: MetadataLogApis
    private let context: RequestContext
    private let fetch: MetadataFetch
    private let operation = DelayedOperation<Outcome>(timeoutResult: .timedOut)
    private let wait = Mutex<UInt64?>(nil)

    init(apis: MetadataLogApis, context: RequestContext, fetch: MetadataFetch) {
      (self.apis, self.context, self.fetch) = (apis, context, fetch)
    }

    var partitionCount: Int { 1 }

    /// - Parameter known: it waits for what lies there or behind.
    func start(after known: Offset) {
      self.operation.onCompletion { self.end($0) }
      guard self.apis.connectionWaits.add(self, connectionID: self.context.client.connectionID) else { return self.operation.expire() }
      self.operation.expire(after: self.fetch.maxWait, on: self.apis.node)
      self.wait(beyond: known)
    }

    func abandon() { self.operation.complete(.disconnected) }

    private func wait(beyond known: Offset) {
      let wait = self.apis.quorum.awaitCommitted(beyond: known) { [weak self] in self?.wake() }
      self.wait.withLock { $0 = wait }
      // It may have ended while it was still being registered.
      if self.operation.isCompleted { self.cancel() }
    }

    private func wake() {
      let read = self.apis.read(self.fetch)
      if let known = MetadataLogApis.awaited(read, self.fetch) { return self.wait(beyond: known) }
      self.operation.complete(.read(read))
    }

    private func end(_ outcome: Outcome) {
      self.cancel()
      switch outcome {
      case .read(let read): self.apis.answer(self.context, self.fetch, read, isLast: false)
      case .timedOut: self.apis.answer(self.context, self.fetch, self.apis.read(self.fetch), isLast: true)
      case .disconnected: self.context.skip()
      }
    }

    private func cancel() {
      if let wait = self.wait.withLock({ $0 }) { self.apis.quorum.cancelCommittedWait(wait) }
      self.apis.connectionWaits.remove(self, connectionID: self.context.client.connectionID)
    }
  }
}
