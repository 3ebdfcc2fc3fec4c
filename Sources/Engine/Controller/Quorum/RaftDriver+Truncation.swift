import Election
import Environment
import Model
import Raft
import Storage
import Synchronization

// Truncation syncs several files. It works on a copy of the log without the lock, so that votes and heartbeats continue.
extension RaftDriver {
  /// Runs on the metadata lane. The state machine appends nothing until it gets the token back.
  func truncate(to end: Offset, _ token: PersistToken) {
    self.truncateLog { log throws(StorageError) in
      try log.truncate(to: end, now: self.environment.wallClock())
    } completion: { state, aftermath in
      guard state.log.logEndOffset == end else {
        let reason: String = "the log ends at \(state.log.logEndOffset) after truncation to \(end): the leader's offset is inside a batch"
        return self.fail(MetadataLogError(reason), &state, &aftermath)
      }
      state.unsynced.append(Unsynced(token: token, end: end))
      self.flushSoon(&state, &aftermath)
    }
  }

  /// Empties the log that a downloaded snapshot replaces. Runs on the metadata lane.
  func replaceLog(with snapshot: SnapshotSummary, _ token: PersistToken) {
    self.truncateLog { log throws(StorageError) in
      try log.truncateFully(to: Offset(snapshot.info.id.index.rawValue), now: self.environment.wallClock())
    } completion: { state, aftermath in
      state.unsynced = []
      self.take(.snapshotInstalled(token, snapshot), &state, &aftermath)
    }
  }

  /// Runs `body` on the control line, at a moment when the log can be read.
  func performAfterTruncation(_ body: @escaping @Sendable () -> Void) {
    self.work.add {
      let mustWait: Bool = self.state.withLock { state in
        if state.isTruncating { state.afterTruncation.append(body) }
        return state.isTruncating
      }
      if !mustWait { body() }
    }
  }

  private func truncateLog(
    _ truncate: (inout PartitionLog) throws(StorageError) -> Void,
    completion: @escaping @Sendable (inout State, inout Aftermath) -> Void
  ) {
    guard var log = self.state.withLock({ $0.hasFailed || $0.isClosed ? nil : $0.log }) else { return }
    do throws(StorageError) { try truncate(&log) } catch {
      self.state.withLock { $0.log.takeOffline("\(error)") }
      return self.fail(MetadataLogError("\(error)"))
    }
    self.state.withLock { state in
      if case .offline(let reason) = state.log.state { log.takeOffline(reason) }
      swap(&state.log, &log)
    }
    self.work.add {
      let aftermath: Aftermath = self.state.withLock { state in
        var aftermath: Aftermath = []
        state.isTruncating = false
        completion(&state, &aftermath)
        defer { state.afterTruncation = [] }
        return aftermath + state.afterTruncation
      }
      for action in aftermath { action() }
    }
  }
}
