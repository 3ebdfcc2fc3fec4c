import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Wire

/// Fetch as a follower (KIP-101, KIP-227, KIP-279, KIP-903): up to the log's end, and the leader counts what is asked for as held.
final class FollowerFetchApi: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let responder: FetchResponder
  private let followerSessions: FollowerSessions
  private let leaderThrottle: ReplicationThrottle

  init(
    node: NodeContext, cache: MetadataCache, responder: FetchResponder, followerSessions: FollowerSessions,
    leaderThrottle: ReplicationThrottle
  ) {
    self.node = node
    self.cache = cache
    self.responder = responder
    self.followerSessions = followerSessions
    self.leaderThrottle = leaderThrottle
  }

  func handleFollowerFetch(_ context: RequestContext, _ request: FetchRequest, from replica: FetchingReplica) {
    if context.access?.allowsCluster(.clusterAction) == false { return self.deny(context, request) }
    let usesTopicIDs = context.version >= 13
    let connectionID = context.client.connectionID
    var maxBytes = max(0, min(Int(request.maxBytes), self.node.config.fetchBytesMax))
    // A follower never waits for response memory. While there is none, it gets smaller responses.
    if context.recordMemoryAllowance == 0 { maxBytes = min(maxBytes, 1 << 20) }
    let limits = FetchLimits(
      minBytes: min(Int(request.minBytes), maxBytes), maxBytes: maxBytes,
      maxWait: self.node.isShuttingDown ? .zero : .milliseconds(Int64(request.maxWaitMs)))
    var interests = FetchApi.interests(of: request, usesTopicIDs: usesTopicIDs)
    var index = 0
    for topic in request.topics {
      for partition in topic.partitions {
        interests[index].isContinuation = partition.isContinuation
        interests[index].syncedOffset = Offset(partition.syncedOffset)
        index += 1
      }
    }
    let forgotten = FetchApi.forgotten(of: request, usesTopicIDs: usesTopicIDs)
    let isFull = request.sessionEpoch == 0
    if request.sessionEpoch > 0 {
      guard let session = self.followerSessions.session(connectionID: connectionID), session.id == request.sessionId, session.id != 0 else {
        return context.respond(FetchResponse(errorCode: .fetchSessionIdNotFound))
      }
      if let refusal = session.refusal(ofEpoch: request.sessionEpoch, from: replica) {
        return context.respond(FetchResponse(errorCode: refusal))
      }
      // The follower starts over with a full request, whose decoded size is limited.
      if session.partitionCount > self.node.config.decodedRequestBytesMax / WireReader.decodedElementByteCount {
        return context.respond(FetchResponse(errorCode: .fetchSessionIdNotFound))
      }
      return session.serve(context, interests, forgotten: forgotten, limits, isFull: false)
    }
    let session = FollowerSession(
      node: self.node, cache: self.cache, responder: self.responder, leaderThrottle: self.leaderThrottle,
      id: isFull ? self.followerSessions.newID() : 0, replica: replica, readAheadBytes: isFull ? Int(request.readAheadBytes) : 0)
    self.followerSessions.replace(session, connectionID: connectionID)?.end(answers: true)
    session.serve(context, interests, forgotten: [], limits, isFull: isFull)
  }

  private func deny(_ context: RequestContext, _ request: FetchRequest) {
    self.followerSessions.replace(nil, connectionID: context.client.connectionID)?.end(answers: true)
    // The follower starts over with a full request, which names every partition.
    if request.sessionEpoch > 0 { return context.respond(FetchResponse(errorCode: .fetchSessionIdNotFound)) }
    let topics = request.topics.map { topic in
      FetchResponse.FetchableTopicResponse(
        topic: topic.topic, topicId: topic.topicId,
        partitions: topic.partitions.map {
          .init(partitionIndex: $0.partition, errorCode: .topicAuthorizationFailed, highWatermark: -1, records: .bytes(ByteBuffer()))
        })
    }
    context.respond(FetchResponse(responses: topics))
  }
}
