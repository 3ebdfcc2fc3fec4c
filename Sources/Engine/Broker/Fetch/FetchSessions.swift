import Base
import Environment
import Model
import Synchronization

/// The fetch sessions of all clients, in a few caches of their own locks, so that loops rarely meet.
///
/// Each session has a `FetchWatch`. Its changes move into the session whenever a request asks which partitions to read.
final class FetchSessions: Sendable {
  private static var shardCount: Int32 { 8 }

  private struct Watched: Sendable {
    let watch: FetchWatch = FetchWatch(isSession: true)
    /// Of the latest request. If either changes, the idle partitions are read again.
    var consumer: FetchingConsumer?
    var access: RequestAccess?
  }

  private struct State: Sendable {
    var cache: FetchSessionCache
    var watched: [Int32: Watched] = [:]

    /// Ends the watches of sessions that the cache has dropped. Returns their waiting fetches, to be finished after unlocking.
    mutating func endWatches() -> [PendingFetch] {
      self.cache.takeEnded().compactMap { self.watched.removeValue(forKey: $0)?.watch.end() }
    }
  }

  private final class Shard: Sendable {
    let state: Mutex<State>
    init(_ cache: FetchSessionCache) { self.state = Mutex(State(cache: cache)) }
  }
  private let shards: [Shard]
  private let nextShard = Atomic<UInt32>(0)

  init(sessionsMax: Int, seed: UInt64) {
    let count = Self.shardCount
    self.shards = (0..<count).map { shard in
      // Slots that do not divide evenly go to the first shards, so that no configured slot is lost.
      let slots = sessionsMax / Int(count) + (Int(shard) < sessionsMax % Int(count) ? 1 : 0)
      return Shard(FetchSessionCache(sessionsMax: slots, shard: shard, shardCount: count, seed: seed &+ UInt64(shard)))
    }
  }

  var count: Int { self.shards.reduce(0) { sum, shard in sum + shard.state.withLock { $0.cache.count } } }

  /// Returns the session's watch with an incremental plan.
  func plan(
    sessionID: Int32, epoch: Int32, interests: [FetchInterest], forgotten: [FetchPartitionKey], usesTopicIDs: Bool,
    consumer: FetchingConsumer, access: RequestAccess?, now: Instant
  ) -> (FetchPlan, FetchWatch?) {
    let (plan, watch, ended) = self.shard(of: sessionID).state.withLock { state -> (FetchPlan, FetchWatch?, [PendingFetch]) in
      let watched: Watched? = state.watched[sessionID]
      let isSame: Bool = watched?.consumer == consumer && RequestAccess.decideAlike(watched?.access, access)
      let plan: FetchPlan = state.cache.plan(
        sessionID: sessionID, epoch: epoch, interests: interests, forgotten: forgotten, usesTopicIDs: usesTopicIDs, now: now
      ) { session in
        watched?.watch.takeChanges { session.activate($0) }
        if !isSame { session.activateAll() }
      }
      guard case .incremental = plan else { return (plan, nil, state.endWatches()) }
      if !isSame {
        state.watched[sessionID]?.consumer = consumer
        state.watched[sessionID]?.access = access
      }
      return (plan, watched?.watch, [])
    }
    for fetch in ended { fetch.finishEarly() }
    return (plan, watch)
  }

  /// What the request that moved the session to `epoch` has to read now; nil if another has moved it on.
  ///
  /// - Parameter includesIdle: all partitions of the session.
  func interests(sessionID: Int32, epoch: Int32, includesIdle: Bool = false) -> [FetchInterest]? {
    self.shard(of: sessionID).state.withLock { state in
      let watch: FetchWatch? = state.watched[sessionID]?.watch
      return state.cache.withSession(sessionID, epoch: epoch) { session in
        watch?.takeChanges { session.activate($0) }
        if includesIdle { session.activateAll() }
        return session.interests()
      }
    }
  }

  /// Nil if the session has moved on. `.some(nil)` if it has no partition in this slot.
  func interest(sessionID: Int32, epoch: Int32, slot: Int) -> FetchInterest?? {
    self.shard(of: sessionID).state.withLock { state in state.cache.withSession(sessionID, epoch: epoch) { $0.interest(in: slot) } }
  }

  func create(_ answered: [(FetchInterest, FetchOutcome)], usesTopicIDs: Bool, now: Instant) -> Int32 {
    let turn = self.nextShard.wrappingAdd(1, ordering: .relaxed).oldValue
    let (id, evicted) = self.shards[Int(turn % UInt32(self.shards.count))].state.withLock { state -> (Int32, [PendingFetch]) in
      let id: Int32 = state.cache.create(answered, usesTopicIDs: usesTopicIDs, now: now)
      let evicted: [PendingFetch] = state.endWatches()
      if id != 0 { state.watched[id] = Watched() }
      return (id, evicted)
    }
    for fetch in evicted { fetch.finishEarly() }
    return id
  }

  func news(sessionID: Int32, epoch: Int32, _ outcomes: [(slot: Int, FetchOutcome)]) -> [Bool]? {
    self.shard(of: sessionID).state.withLock { $0.cache.news(sessionID: sessionID, epoch: epoch, outcomes) }
  }

  private func shard(of sessionID: Int32) -> Shard { self.shards[Int(sessionID.magnitude % UInt32(self.shards.count))] }
}
