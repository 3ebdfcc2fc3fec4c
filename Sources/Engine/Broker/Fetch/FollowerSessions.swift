import Environment
import Model
import Replication
import Synchronization

/// The fetch sessions of followers, one for each of their connections.
final class FollowerSessions: Sendable {
  private let sessions: PerLoop<[UInt64: FollowerSession]>
  private let lastID: Mutex<Int32> = Mutex(0)
  private let watch = Mutex(FollowerWatch())

  init(loops: EventLoops) { self.sessions = PerLoop(loops) { [:] } }

  /// Whether the follower is heard, as far as that was looked at.
  func hears(_ node: NodeID) -> Bool { self.watch.withLock { $0.hears(node) } }

  /// Who fell silent, and who is heard again. To be asked at equal intervals.
  func look(exempting exempt: [NodeID]) -> (silent: [NodeID], speaking: [NodeID]) {
    let sessions = self.sessions.parts.flatMap { part in part.state.withLock { Array($0.values) } }
    return self.watch.withLock { $0.look(Set(sessions.compactMap { $0.takeSign() } + exempt)) }
  }

  var count: Int { self.sessions.parts.reduce(0) { sum, part in sum + part.state.withLock { $0.count } } }

  func session(connectionID: UInt64) -> FollowerSession? {
    self.sessions.part(of: connectionID).state.withLock { $0[connectionID] }
  }

  /// An id for a new session: another than any of late.
  func newID() -> Int32 {
    self.lastID.withLock { id in
      id = id == .max ? 1 : id + 1
      return id
    }
  }

  func disconnected(_ connectionID: UInt64) { self.replace(nil, connectionID: connectionID)?.end(answers: false) }

  /// Puts `session` in the place of the connection's; returns the one that was there.
  func replace(_ session: FollowerSession?, connectionID: UInt64) -> FollowerSession? {
    self.sessions.part(of: connectionID).state.withLock { sessions in
      defer { sessions[connectionID] = session }
      return sessions[connectionID]
    }
  }
}
