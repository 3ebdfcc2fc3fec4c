import Environment
import Model
import Replication
import Synchronization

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
  func look(exempting exempt: [NodeID]) -> (silent: [NodeID], speaking: [NodeID]) {
    let sessions = self.state.withLock { Array($0.sessions.values) }
    return self.watch.withLock { $0.look(Set(sessions.compactMap { $0.takeSign() } + exempt)) }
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
