import Base
import Model
import Synchronization
import Wire

/// Which refusals have been told already: who is refused goes on asking, and may do so under ever new names.
final class ControlRefusals: Sendable {
  private struct Answer: Hashable {
    var node: Int32
    var api: Int16
    var error: ErrorCode
  }
  private struct Ending: Hashable {
    var host: String
    /// Nil: not even that could be read.
    var api: Int16?
  }
  private let answers = Mutex(ToldOnce<Answer>())
  /// Apart from the others, which they must not crowd out.
  private let ordinary = Mutex(ToldOnce<Answer>())
  private let endings = Mutex(ToldOnce<Ending>())

  /// Whether the answer `error` to a request of another node is worth telling. A success forgets what the node was refused before.
  func isNews(_ error: ErrorCode, node: Int32, key: Int16, now: Instant) -> Bool {
    let answer = Answer(node: node, api: key, error: error)
    if Self.isOrdinary(error, key: key) { return self.ordinary.withLock { $0.isNews(answer, now: now) } }
    return self.answers.withLock { answers in
      if error != .none { return answers.isNews(answer, now: now) }
      answers.forget { $0.node == node && $0.api == key }
      return false
    }
  }

  /// What happens in good order, while leaders and incarnations change.
  static func isOrdinary(_ error: ErrorCode, key: Int16) -> Bool {
    switch error {
    case .notController, .notLeaderOrFollower, .fencedLeaderEpoch, .unknownLeaderEpoch, .duplicateBrokerRegistration, .requestTimedOut:
      return true
    // A leader cannot know what the controller has decided meanwhile, nor whose disk is full.
    case .invalidUpdateVersion, .ineligibleReplica, .newLeaderElected, .unknownTopicId: return key == ApiKey.alterPartition.rawValue
    // A voter with an empty disk has yet to fetch from this leader.
    case .brokerNotAvailable: return key == ApiKey.beginQuorumEpoch.rawValue
    default: return false
    }
  }

  /// Whether it is worth telling that a connection from `host` ends because of a request.
  func isNews(endFor host: String, key: Int16?, now: Instant) -> Bool {
    self.endings.withLock { $0.isNews(Ending(host: host, api: key), now: now) }
  }
}

/// Decides what is told of many things of a kind: each once in a while, and of all together no more than a number, for what
/// tells them apart comes from the network.
struct ToldOnce<Key: Hashable & Sendable>: Sendable {
  static var window: Duration { .seconds(600) }
  static var countMax: Int { 100 }
  private var told: Set<Key> = []
  private var since = Instant.origin

  mutating func isNews(_ key: Key, now: Instant) -> Bool {
    if now - self.since >= Self.window {
      self.told.removeAll()
      self.since = now
    }
    return self.told.count < Self.countMax && self.told.insert(key).inserted
  }

  mutating func forget(_ isMeant: (Key) -> Bool) {
    if !self.told.isEmpty { self.told = self.told.filter { !isMeant($0) } }
  }
}
