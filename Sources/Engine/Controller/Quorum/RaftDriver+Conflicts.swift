import Environment
import Model
import Raft
import Synchronization

// Keeps the committed log from a quorum that has lost it.
extension RaftDriver {
  /// Restores the committed offset of the previous process, and stores it from now on. Call it before `start`. Blocks.
  ///
  /// Without it, a restarted replica protects only its latest snapshot from truncation.
  public func protectCommittedLog(logDirectory: String) {
    let file = CommittedOffsetFile(disk: self.environment.disk, logDirectory: logDirectory)
    let (stored, hasPeers): (LogEnd?, Bool) = (file.read(), file.hasDynamicPeers)
    self.state.withLock { state in
      if let stored { state.machine.restoreCommit(stored) }
      (state.commitFile, state.savedCommit, state.savedHasDynamicPeers) = (file, stored, hasPeers)
    }
  }

  func saveCommitSoon(_ state: inout State, _ aftermath: inout Aftermath) {
    // The next start has to know what is still missing.
    if state.machine.config.hasOutdatedVoters { return }
    guard state.commitFile != nil, !state.isCommitSaveQueued, state.machine.durableCommit != state.savedCommit else { return }
    state.isCommitSaveQueued = true
    aftermath.append { self.environment.submit(to: .quorumState) { self.saveCommit() } }
  }

  private func saveCommit() {
    let (file, end) = self.state.withLock { state -> (CommittedOffsetFile?, LogEnd?) in
      (state.isCommitSaveQueued, state.savedCommit) = (false, state.machine.durableCommit)
      return (state.isClosed ? nil : state.commitFile, state.savedCommit)
    }
    // The next commit tries again. A failed disk shows in the log's own writes.
    guard let file, let end else { return }
    try? file.write(end)
    let (hasPeers, saved): (Bool, Bool) = self.state.withLock { ($0.machine.hasDynamicPeers, $0.savedHasDynamicPeers) }
    guard hasPeers != saved, (try? file.write(hasDynamicPeers: hasPeers)) != nil else { return }
    self.state.withLock { $0.savedHasDynamicPeers = hasPeers }
  }

  /// Stops the replica at once, and reports the failure when the hard state no longer names the wrong leader.
  func stop(for conflict: QuorumConflict, _ state: inout State, _ aftermath: inout Aftermath) {
    (state.hasFailed, state.unsavedState, state.held) = (true, nil, [])
    self.wakeReaders(&state, &aftermath)
    let (hardState, version) = (state.machine.hardStateAfterConflict, state.machine.log.version)
    let error = MetadataLogError(conflict.explanation)
    aftermath.append {
      self.environment.submit(to: .quorumState) {
        try? self.stateFile.write(hardState, version: version)
        self.work.add { self.listener.quorumEvent(.failed(error)) }
      }
    }
  }

  /// Explains a missing leader if the voters in the log are not where the configuration has them.
  public var movedVotersExplanation: String? {
    let machine: RaftMachine = self.machine
    guard machine.log.version >= .dynamicVoters, machine.knownLeader == nil else { return nil }
    let (config, voters) = (machine.config, machine.log.voters)
    let stored: [Address] = voters.voters.compactMap { $0.address(at: config.listener) }
    let own: Address? = voters[config.local.node]?.address(at: config.listener)
    let hasMoved: Bool = config.isController && own != nil && own != config.voter.address(at: config.listener)
    let areOthersElsewhere: Bool =
      own == nil && !config.bootstrapServers.isEmpty && !config.bootstrapServers.contains { stored.contains($0) }
    guard hasMoved || areOthersElsewhere else { return nil }
    let addresses: String = stored.map { "\($0)" }.joined(separator: ", ")
    return "no quorum yet: the voters are contacted at the addresses stored in the metadata log (\(addresses)), which differ from the "
      + "configuration. If a majority has moved, stop all nodes and run `apus quorum recover` on a controller"
  }
}

extension QuorumConflict {
  /// The cause and the way out, for the operator.
  public var explanation: String {
    let lostLog: String =
      "The controllers started with an empty disk or an old copy. No data was changed. Mount their volumes and restart them, or "
      + "rebuild the quorum from the newest copy with `apus quorum recover`"
    return switch self {
    case .leaderLacksEntries(let leader):
      "controller \(leader) leads the quorum without metadata that this node has. \(lostLog). If instead this node's copy is from an "
        + "abandoned quorum, move its __cluster_metadata-0 away"
    case .replicaHasOtherEntries(let node):
      "node \(node) has metadata that this controller lacks, and cannot join. If the controllers started with an empty disk or an "
        + "old copy, stop them and mount their volumes, or run `apus quorum recover`"
    case .outdatedLeader(let leader, let epoch): "controller \(leader) leads epoch \(epoch), which this node knows to be over. \(lostLog)"
    case .supersededLeader(let leader):
      "ignoring controller \(leader): it leads a quorum from before `apus quorum recover`. Restart it with the recovered controller "
        + "in its configuration"
    case .superseded:
      "the quorum was recovered without this voter: it becomes an observer. `apus cluster voters add` makes it a voter again"
    case .recoveredWhileRunning: "`apus quorum recover` rebuilt the quorum while this node was running. Start this node again"
    case .duplicateNodeID: "another running controller has this node's node.id, and is the voter. Give this node its own node.id"
    }
  }
}
