import Environment
import Model
import Replication
import Storage
import Synchronization

// Truncating or closing a log takes several syncs, and event loops must not wait that long for the partition lock. A lane therefore
// detaches the log: it changes a copy without the lock and then puts the copy in place. This happens only while the replica does not lead.
//
// Meanwhile `state.log` still has the old offsets, but its files must not be used and changes to it are lost. Event loops check
// `state.attachment` and reject or postpone their work. Lanes wait, in `withAttachedLog` or `stepWithAttachedLog`.
extension Partition {
  /// Runs `body` under the partition lock once the log is attached. Blocks.
  func withAttachedLog<Value: Sendable, Failure: Error>(_ body: (inout State) throws(Failure) -> Value) throws(Failure) -> Value {
    try self.detaching.withLock { _ throws(Failure) in
      try self.state.withLock { state throws(Failure) in try body(&state) }
    }
  }

  /// Like `step`, once the log is attached. Blocks.
  func stepWithAttachedLog<Value: Sendable>(_ body: (inout State, inout Effects) -> Value) -> Value {
    let (value, effects) = self.detaching.withLock { _ in self.decide(body) }
    self.carryOut(effects)
    return value
  }

  /// Changes the log without holding the partition lock. Blocks.
  ///
  /// - Parameters:
  ///   - plan: runs under the lock and decides what to do. If it returns nil, nothing else runs.
  ///   - work: runs without the lock.
  ///   - finish: runs under the lock, in the step that puts the log back. Receives the error that `work` threw.
  func withDetachedLog<Plan: Sendable>(
    plan: (inout State) -> Plan?, work: (Plan, inout PartitionLog) throws(StorageError) -> Void,
    finish: (Plan, StorageError?, inout State, inout Effects) -> Void
  ) {
    let outcome = self.detaching.withLock { _ -> (LogAttachment.Postponed, Effects)? in
      let begun = self.state.withLock { state -> (plan: Plan, log: PartitionLog)? in
        guard let planned = plan(&state) else { return nil }
        state.attachment.detach()
        return (planned, state.log)
      }
      // `begun` keeps removed segments open, so that their blocks are not freed under the lock.
      guard let begun else { return nil }
      defer { withExtendedLifetime(begun) {} }
      var log = begun.log
      var failure: StorageError?
      do throws(StorageError) { try work(begun.plan, &log) } catch { failure = error }
      return self.decide { state, effects -> LogAttachment.Postponed in
        log.config = state.log.config
        if case .offline(let reason) = state.log.state { log.takeOffline(reason) }
        state.log = log
        let postponed = state.attachment.attach()
        let lowest: Offset = state.log.takeLowestStart()
        if lowest < begun.log.logStartOffset { LogStartRecorder(self).noteLowered(to: lowest, &state, &effects) }
        finish(begun.plan, failure, &state, &effects)
        return postponed
      }
    }
    guard let (postponed, effects) = outcome else { return }
    self.carryOut(effects)
    if postponed.needsFlush { self.surroundings.directory.syncer.request(self) }
    if let offsets = postponed.leaderOffsets { self.leaderOffsetsLearned(offsets) }
  }
}
