import Base
import Environment
import Model
import NIOCore
import Raft
import Storage
import Synchronization

extension RaftDriver {
  /// Writes a snapshot of everything below `endOffset`, which must be committed and the end of a batch, and lets the log begin there.
  ///
  /// - Parameters:
  ///   - records: what rebuilds the state, in order. Called on a background lane.
  ///   - completion: nil once the snapshot is durable, or why there is none. The log stays as it is then.
  public func takeSnapshot(
    endOffset: Offset, records: @escaping @Sendable () -> [ByteBuffer], _ completion: @escaping @Sendable (MetadataLogError?) -> Void
  ) {
    self.work.add {
      let plan = self.state.withLock { state -> (id: LogEnd, voters: VoterSet, version: KRaftVersion)? in
        let index = LogIndex(endOffset.rawValue)
        guard !state.hasFailed, let term = state.machine.log.term(at: index - 1) else { return nil }
        let log = state.machine.log
        return (LogEnd(term: term, index: index), log.voterHistory.value(below: index), log.versionHistory.value(below: index))
      }
      guard let plan else {
        return completion(MetadataLogError("offset \(endOffset) is not in the log", code: .offsetOutOfRange))
      }
      self.environment.submit(to: .background) {
        do {
          let contents = try SnapshotEncoder.contents(plan.id, plan.voters, plan.version, records(), now: self.environment.wallClock())
          let info = try self.snapshots.write(contents, as: plan.id)
          try self.syncDirectory()
          self.performAfterTruncation { self.addSnapshot(info) }
          completion(nil)
        } catch {
          completion(error as? MetadataLogError ?? MetadataLogError("\(error)"))
        }
      }
    }
  }

  /// The directory is the log's, too. A sync that fails may have lost the name of a new segment, and the log's own would not be told.
  private func syncDirectory() throws(DiskError) {
    do throws(DiskError) { try self.snapshots.disk.syncDirectory(self.snapshots.directory) } catch {
      if !error.isTransient {
        // At once, so that no flush that is under way counts.
        self.state.withLock { $0.log.takeOffline("\(error)") }
        self.fail(MetadataLogError("\(error)"))
      }
      throw error
    }
  }

  /// Raft keeps the log from the snapshot before on, so that who is a little behind need not load one.
  private func addSnapshot(_ info: SnapshotInfo) {
    self.runStep(.snapshotTaken(info))
    let known = self.state.withLock { $0.machine.log.snapshots }
    if self.history == nil {
      self.runStep(.prefixExpendable(to: info.id))
    } else if let before = known.dropLast().last {
      self.runStep(.prefixExpendable(to: before.id))
    } else {
      self.environment.submit(to: .background) { self.trimHistory() }
    }
  }

  /// Removes the oldest of what Raft no longer needs, as far as the history's limits demand. On the background lane.
  func trimHistory() {
    guard let history = self.history else { return }
    do {
      let (base, start) = self.state.withLock { ($0.machine.log.base, $0.log.logStartOffset) }
      let now = self.environment.wallClock()
      var snapshots = try self.snapshots.list()
      var snapshotBytes = try snapshots.reduce(Int64(0)) { try $0 + self.snapshots.byteCount(of: $1) }
      var begin = start
      var target: LogEnd?
      for candidate in snapshots where candidate <= base && candidate.index.rawValue > start.rawValue {
        let bytes = snapshotBytes + self.state.withLock { $0.log.byteCount(from: begin) }
        let isTooLarge = history.bytes.map { bytes > $0 } ?? false
        let taken = try self.snapshots.timestamp(of: candidate)
        let isTooOld = if let age = history.age, let taken { now.rawValue - taken.rawValue > age.wholeMilliseconds } else { false }
        guard isTooLarge || isTooOld else { break }
        target = candidate
        begin = Offset(candidate.index.rawValue)
        while let first = snapshots.first, first < candidate {
          snapshotBytes -= try self.snapshots.byteCount(of: first)
          snapshots.removeFirst()
        }
      }
      if target != nil {
        let hasAdvanced = try self.state.withLock { state throws(StorageError) in
          if state.hasFailed || state.isClosed || state.isTruncating { return false }
          try state.log.advanceLogStart(to: begin)
          return true
        }
        if !hasAdvanced { return }
      }
      // Those that the leader's snapshot replaced lie before the log.
      if let target = target ?? snapshots.first(where: { $0.index.rawValue >= start.rawValue }) { self.removeExpendable(below: target) }
    } catch {
      let failure = error as? MetadataLogError ?? MetadataLogError("\(error)")
      self.work.add { self.listener.quorumEvent(.cleanUpFailed(failure)) }
    }
  }
}
