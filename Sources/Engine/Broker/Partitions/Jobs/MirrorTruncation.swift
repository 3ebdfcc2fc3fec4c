import ConfigCore
import Environment
import Mirroring
import Model
import Replication
import Storage

/// Carries out `apus mirror resync`. A leader cannot truncate, so an elected replica stays a follower of nobody until it has. The other
/// replicas then find that their logs diverge, as after an unclean election.
struct MirrorTruncation: Sendable {
  /// Stored in `Partition.State`, under the partition lock.
  struct State: Sendable {
    fileprivate var election: DeferredElection?
  }

  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  /// Nil unless the log has records that a resync removes.
  func offset(_ state: inout Partition.State) -> Offset? {
    state.settings.mirroring?.truncationOffsets[self.partition.key.partition].flatMap { $0 < state.log.logEndOffset ? $0 : nil }
  }

  /// Runs under the lock, for every registration. Returns whether it names this replica, which has to truncate before it leads.
  func defers(_ registration: inout PartitionRegistration, _ standings: () -> [BrokerStanding], _ state: inout Partition.State) -> Bool {
    guard let epoch = state.settings.mirroring?.truncationEpochs[self.partition.key.partition] else { return false }
    // A resync after the election reuses offsets.
    if epoch >= registration.uncleanLeaderEpoch { registration.electedLogStart = .zero }
    registration.uncleanLeaderEpoch = max(registration.uncleanLeaderEpoch, epoch)
    state.mirror.election = nil
    guard registration.leader == self.partition.node, self.offset(&state) != nil else { return false }
    // `PartitionTiering` cuts the remote log first.
    if state.log.isTiered { return false }
    state.mirror.election = DeferredElection(registration, standings())
    self.partition.environment.submit(to: .follower(worker: 0)) { self.truncate() }
    return true
  }

  func standingChanged(_ standing: BrokerStanding, _ state: inout Partition.State) {
    state.mirror.election = state.mirror.election?.updated(standing)
  }

  private func truncate() {
    var event: BrokerEvent?
    self.partition.withDetachedLog { state -> Offset? in
      state.mirror.election == nil || state.replica.ending != nil ? nil : self.offset(&state)
    } work: { offset, log throws(StorageError) in
      let now: Timestamp = self.partition.timestamp
      let mutant: MirrorMutant? = self.partition.environment.mutantName.flatMap { MirrorMutant(rawValue: $0) }
      if mutant.is(.truncatesCompactedCopy) { return try log.truncate(to: offset, now: now) }
      try log.giveUpRecords(from: offset, now: now)
    } finish: { _, failure, state, effects in
      guard state.replica.ending == nil, !state.replica.isClosing, let election = state.mirror.election else { return }
      if let failure {
        guard state.log.state == .online, !state.log.hasFailedSync else {
          effects.failure = failure
          return
        }
        let environment: any Environment = self.partition.environment
        _ = environment.schedule(after: .seconds(1)) { environment.submit(to: .follower(worker: 0)) { self.truncate() } }
        return
      }
      state.mirror.election = nil
      self.partition.handle(.truncated(endOffset: state.log.logEndOffset, lastEpoch: Partition.lastEpoch(state.log)), &state, &effects)
      event = self.partition.lead(election.registration, { election.standings }, &state, &effects)
    }
    if let event { self.partition.events.record(event) }
  }
}
