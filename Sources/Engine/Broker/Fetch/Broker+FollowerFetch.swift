import Base
import Environment
import Metadata
import Model
import Replication
import Synchronization
import Wire

/// The fetch sessions of followers, one for each of their connections.
final class FollowerSessions<Env: Environment>: Sendable {
  private struct State {
    var sessions: [UInt64: FollowerSession<Env>] = [:]
    var lastID: Int32 = 0
  }
  private let state = Mutex(State())
  private let watch = Mutex(FollowerWatch())

  /// Whether the follower is heard, as far as that was looked at.
  func hears(_ node: NodeID) -> Bool { self.watch.withLock { $0.hears(node) } }

  /// Who fell silent, and who is heard again. To be asked at equal intervals.
  func look() -> (silent: [NodeID], speaking: [NodeID]) {
    let sessions = self.state.withLock { Array($0.sessions.values) }
    return self.watch.withLock { $0.look(Set(sessions.compactMap { $0.takeSign() })) }
  }

  var count: Int { self.state.withLock { $0.sessions.count } }

  func session(connectionID: UInt64) -> FollowerSession<Env>? { self.state.withLock { $0.sessions[connectionID] } }

  /// An id for a new session: another than any of late.
  func newID() -> Int32 {
    self.state.withLock { state in
      state.lastID = state.lastID == .max ? 1 : state.lastID + 1
      return state.lastID
    }
  }

  /// Puts `session` in the place of the connection's; returns the one that was there.
  func replace(_ session: FollowerSession<Env>?, connectionID: UInt64) -> FollowerSession<Env>? {
    self.state.withLock { state in
      defer { state.sessions[connectionID] = session }
      return state.sessions[connectionID]
    }
  }
}

// Fetch as a follower (KIP-101, KIP-227, KIP-279, KIP-903): up to the log's end, and the leader counts what is asked for as held.
extension Broker {
  func handleFollowerFetch(_ exchange: Exchange<Env.Disk.File>, _ request: FetchRequest, from replica: FetchingReplica) {
    let usesTopicIDs = exchange.version >= 13
    let connectionID = exchange.client.connectionID
    var maxBytes = max(0, min(Int(request.maxBytes), self.config.fetchBytesMax))
    // A follower never waits for response memory. While there is none, it gets smaller responses.
    if exchange.recordMemoryAllowance == 0 { maxBytes = min(maxBytes, 1 << 20) }
    let limits = FetchLimits(
      minBytes: min(Int(request.minBytes), maxBytes), maxBytes: maxBytes,
      maxWait: self.isShuttingDown ? .zero : .milliseconds(Int64(request.maxWaitMs)))
    let interests = Self.interests(of: request, usesTopicIDs: usesTopicIDs)
    let forgotten = Self.forgotten(of: request, usesTopicIDs: usesTopicIDs)
    let isFull = request.sessionEpoch == 0
    if request.sessionEpoch > 0 {
      guard let session = self.followerSessions.session(connectionID: connectionID), session.id == request.sessionId, session.id != 0 else {
        return exchange.respond(FetchResponse(errorCode: .fetchSessionIdNotFound))
      }
      if let refusal = session.refusal(ofEpoch: request.sessionEpoch, from: replica) {
        return exchange.respond(FetchResponse(errorCode: refusal))
      }
      // The follower starts over with a full request, whose decoded size is limited.
      if session.partitionCount > self.config.decodedRequestBytesMax / WireReader.decodedElementByteCount {
        return exchange.respond(FetchResponse(errorCode: .fetchSessionIdNotFound))
      }
      return session.serve(exchange, interests, forgotten: forgotten, limits, isFull: false)
    }
    let session = FollowerSession(broker: self, id: isFull ? self.followerSessions.newID() : 0, replica: replica)
    self.followerSessions.replace(session, connectionID: connectionID)?.end(answers: true)
    session.serve(exchange, interests, forgotten: [], limits, isFull: isFull)
  }

  /// Tells the leaders here, from now on, of followers that are not heard any more, or are again.
  func watchFollowers() {
    _ = self.environment.schedule(after: self.config.replicaSilenceTimeMax / FollowerWatch.looksMax) { [weak self] in
      guard let self, !self.isShuttingDown else { return }
      let (silent, speaking) = self.followerSessions.look()
      if !silent.isEmpty || !speaking.isEmpty {
        for partition in self.catalog.hostedPartitions {
          for node in silent { partition.silenceChanged(node, isSilent: true) }
          for node in speaking { partition.silenceChanged(node, isSilent: false) }
        }
      }
      self.watchFollowers()
    }
  }

  func endFollowerSession(connectionID: UInt64) {
    self.followerSessions.replace(nil, connectionID: connectionID)?.end(answers: false)
  }
}
