import Base
import ConfigCore
import Environment
import LogCore
import Model
import NIOCore
import Peers
import Raft
import Records
import Storage
import Synchronization

extension RaftDriver {
  /// Opens the metadata log with its snapshots and hard state, or creates it, as a replica that `start` sets to work. Blocks.
  ///
  /// - Parameters:
  ///   - voters: of the configuration, or of the node's formatting; what the log and its snapshots say goes before.
  ///   - version: the same for `kraft.version`.
  ///   - seed: of the machine's random choices.
  public static func open(
    _ config: RaftConfig, voters: VoterSet, version: KRaftVersion, environment: any Environment, store: LogDirectory,
    broker: BrokerConfig, history: MetadataHistory? = nil, seed: UInt64, listener: any QuorumListener
  ) throws(MetadataLogError) -> (driver: RaftDriver, report: RecoveryReport?) {
    let logConfig = LogConfig(
      segmentBytes: broker.metadataSegmentBytes, segmentAge: broker.metadataSegmentAge, retentionBytes: nil, retentionAge: nil)
    let now = environment.wallClock()
    let directory = store.directory(of: Self.topicPartition)
    let snapshots = SnapshotFiles(disk: environment.disk, directory: directory)
    do {
      var log: PartitionLog
      var report: RecoveryReport?
      if try environment.disk.kind(of: directory) != nil {
        (log, report) = try PartitionLog.open(in: store, topicPartition: Self.topicPartition, config: logConfig, now: now)
      } else {
        log = try PartitionLog.create(
          in: store, topicPartition: Self.topicPartition, topicID: .metadataTopic, config: logConfig, now: now)
        try log.beginFlush()?.run()
      }
      let configured: [Address] = voters.voters.compactMap { $0.key.node == config.local.node ? nil : $0.address(at: config.listener) }
      var (config, voters, version) = (config, voters, version)
      var isFounder: Bool = version >= .dynamicVoters
      if let initial = try snapshots.initialQuorum(), let formatted = initial.voters {
        (voters, version, isFounder) = (formatted, initial.version, false)
      }
      var summary = LogSummary(voters: voters, version: version)
      try snapshots.removeDownloads()
      let found = try snapshots.list()
      if let latest = found.last {
        let snapshot = try snapshots.summary(of: latest)
        // A crash came between the leader's snapshot and what it replaces: a log that ends before it, or that the leader's had parted from.
        // Logs that have one entry of a term at one place are the same up to there, and only up to there is the snapshot made from.
        let end = Offset(latest.index.rawValue)
        let isOther = try log.logStartOffset < end && Self.epoch(at: end + -1, in: &log)?.rawValue != latest.term.rawValue
        if log.logEndOffset < end || isOther { try log.truncateFully(to: end, now: now) }
        if let longer = Self.summary(&log, upTo: snapshot, of: found, snapshots, voters, version) {
          summary = longer
        } else {
          summary.reset(to: snapshot)
          try Self.scan(&log, from: end, into: &summary)
        }
      } else {
        try Self.scan(&log, from: .zero, into: &summary)
      }
      if summary.version >= .dynamicVoters {
        // The log's voters replace `controller.quorum.voters`, but after a move only the configuration says where the leader is.
        let known: [Address] = config.bootstrapServers + summary.voters.voters.compactMap { $0.address(at: config.listener) }
        config.bootstrapServers += configured.filter { !known.contains($0) }
      }
      // Its directory ID is the same, so a dynamic quorum too takes it for the voter that had those records.
      let committed: CommittedOffsetFile = CommittedOffsetFile(disk: environment.disk, logDirectory: store.path)
      // Even a new directory is asked for its vote by a static voter, which may have missed the upgrade to a dynamic quorum.
      let mayBeKnown: Bool = config.isController || !config.mayBootstrap || committed.hasDynamicPeers
      let mayHaveVoted: Bool = summary.endIndex == .zero && !summary.voters.contains(config.local) && mayBeKnown
      // A former voter that starts as a broker is still counted.
      let hasLostRecords: Bool = mayHaveVoted || summary.endIndex < committed.read()?.index ?? .zero
      // An earlier release did not note its peers.
      let mayHavePeers: Bool =
        (summary.version >= .dynamicVoters || summary.voters.isEmpty)
        && config.bootstrapServers.contains { $0 != config.voter.address(at: config.listener) }
      if hasLostRecords, mayHavePeers || committed.hasDynamicPeers {
        config.hasOutdatedVoters = true
        config.bootstrapServers += configured.filter { !config.bootstrapServers.contains($0) }
        // The quorum that it began has gone on.
        if summary.endIndex == .zero { summary = LogSummary(voters: .empty, version: .staticVoters) }
      }
      // An empty log may also be that of a voter which has lost all that it knew.
      let isNewcomer: Bool =
        hasLostRecords
        || summary.endIndex == .zero && summary.version < .dynamicVoters && voters.voters.count > 1 && voters.contains(config.local)
      var file: QuorumStateFile = QuorumStateFile(disk: store.disk, directory: directory)
      let staticVoters: [NodeID]? = summary.staticVoters(below: committed.read()?.index ?? .zero)
      file.staticVoters = staticVoters
      var isNewVoter: Bool = false
      if summary.endIndex > .zero {
        // Unless the log has made the quorum dynamic, a founder takes over a static one.
        let configured: [NodeID]? = isFounder && summary.versionHistory.latestIndex < .zero ? [config.local.node] : file.staticVoters
        if let configured {
          isNewVoter = try file.changeStaticVoters(to: configured, config, logDirectory: store.path, hasLostRecords: hasLostRecords)
        }
        // Without the file, it has forgotten its vote.
        if summary.voters.voters.count > 1, summary.voters.contains(config.local), try file.read() == nil { isNewVoter = true }
      }
      let state: HardState = try Self.hardState(in: file, of: store, summary.version, isNewcomer: isNewcomer || isNewVoter)
      var mutants: RaftMutant = []
      #if APUS_MUTANTS
        mutants = environment.mutant.flatMap { RaftMutant.named[$0] } ?? []
      #endif
      let machine = RaftMachine(
        config: config, hardState: state, log: summary, seed: seed, now: environment.now(), mutants: mutants)
      let driver = RaftDriver(
        machine: machine, log: log, snapshots: snapshots, environment: environment, history: history, listener: listener,
        stateFile: file, staticVoters: staticVoters)
      return (driver, report)
    } catch {
      throw error as? MetadataLogError ?? MetadataLogError("\(error)")
    }
  }

  /// Kafka removes the epochs below a snapshot from its checkpoint file while their segment remains. The batch still has its epoch.
  private static func epoch(at offset: Offset, in log: inout PartitionLog) throws -> LeaderEpoch? {
    if let epoch = log.leaderEpochs.epoch(at: offset) { return epoch }
    guard offset < log.logEndOffset else { return nil }
    let slice = try log.read(from: offset, maxBytes: 1, upTo: log.logEndOffset, minOneBatch: true)
    return try RecordBatchView(frontOf: ByteBuffer(bytes: try slice.bytes())).header.partitionLeaderEpoch
  }

  /// What this replica has promised. It is made to stand by that even if the process before it could not sync what it wrote: a vote that
  /// was read from the page cache only would be gone with the power, and could be given twice.
  private static func hardState(
    in file: QuorumStateFile, of store: LogDirectory, _ version: KRaftVersion, isNewcomer: Bool
  ) throws(MetadataLogError) -> HardState {
    guard var state = try file.read() else { return HardState(isNewcomer: isNewcomer) }
    let hasOtherVoters: Bool = try file.readStaticVoters() != file.staticVoters.map { file.votersBeforeJoining ?? $0 }
    if !store.wasClosedCleanly || isNewcomer && !state.isNewcomer || hasOtherVoters {
      state.isNewcomer = state.isNewcomer || isNewcomer
      do throws(DiskError) { try file.write(state, version: version) } catch { throw MetadataLogError("\(error)") }
    }
    return state
  }

  /// The log from the snapshot before the latest on, or from its beginning: replicas that are a little behind a snapshot need not load it.
  /// Nil if it is not there, not readable, or not what the latest snapshot was made from: a crash came before a snapshot took its place.
  private static func summary(
    _ log: inout PartitionLog, upTo latest: SnapshotSummary, of found: [LogEnd], _ snapshots: SnapshotFiles,
    _ voters: VoterSet, _ version: KRaftVersion
  ) -> LogSummary? {
    var summary = LogSummary(voters: voters, version: version)
    if let before = found.dropLast().last, before.index.rawValue >= log.logStartOffset.rawValue {
      guard let snapshot = try? snapshots.summary(of: before) else { return nil }
      summary.reset(to: snapshot)
    } else if log.logStartOffset > .zero {
      return nil
    }
    guard (try? Self.scan(&log, from: Offset(summary.startIndex.rawValue), into: &summary)) != nil else { return nil }
    guard summary.endIndex >= latest.info.id.index, summary.term(at: latest.info.id.index - 1) == latest.info.id.term else { return nil }
    summary.add(latest.info)
    return summary
  }

  /// Reads the log for what Raft needs to know of it. All of it is on disk: opening saw to that.
  private static func scan(_ log: inout PartitionLog, from start: Offset, into summary: inout LogSummary) throws {
    var next = start
    while next < log.logEndOffset {
      let slice = try log.read(from: next, maxBytes: 1 << 20, upTo: log.logEndOffset, minOneBatch: true)
      if slice.isEmpty { throw MetadataLogError("no records at offset \(next), below the log end offset \(log.logEndOffset)") }
      let run = try EntryScan.run(in: ByteBuffer(bytes: try slice.bytes())) { _ in PayloadID(rawValue: 0) }
      guard run.start.rawValue == next.rawValue else {
        throw MetadataLogError("the batch that holds offset \(next) begins at \(run.start)")
      }
      summary.append(run)
      next = slice.nextOffset
    }
    summary.persist(upTo: summary.endIndex)
  }

  // MARK: - Reading

  /// Hands the values of the records from `offset` up to `end` to `body`, in order, with their offsets. Control records are left out.
  public func read<E: Error>(
    from offset: Offset, upTo end: Offset, batchEnded: () -> Void = {}, _ body: (Offset, ByteBuffer) throws(E) -> Void
  ) throws(MetadataLogReadError<E>) {
    let workspace = RecordWorkspace()
    var next = offset
    while next < end {
      let bytes: ByteBuffer
      let following: Offset
      do {
        let slice = try self.state.withLock { state throws(StorageError) in
          try state.log.read(from: next, maxBytes: 1 << 20, upTo: end, minOneBatch: true)
        }
        if slice.isEmpty { throw MetadataLogError("no records at offset \(next), below the high watermark \(end)") }
        (bytes, following) = (ByteBuffer(bytes: try slice.bytes()), slice.nextOffset)
      } catch { throw .log(error as? MetadataLogError ?? MetadataLogError("\(error)")) }
      try MetadataRecordReader.read(bytes, from: offset, workspace, batchEnded: batchEnded, body)
      next = following
    }
  }

  /// The values of a snapshot's records, in order. Blocks.
  public func snapshotRecords(endOffset: Offset, epoch: LeaderEpoch) throws(MetadataLogError) -> [ByteBuffer] {
    let contents: ByteBuffer
    do throws(DiskError) {
      contents = try self.snapshots.contents(of: LogEnd(term: Term(epoch.rawValue), index: LogIndex(endOffset.rawValue)))
    } catch { throw MetadataLogError("\(error)") }
    return try MetadataRecordReader.values(in: contents)
  }

  // MARK: - The end

  /// Closes the log; the replica takes part no more. Blocks: on the metadata lane. Nil if all is on disk.
  public func close(_ completion: @escaping @Sendable (MetadataLogError?) -> Void) {
    // After any checkpoint or write of the hard state that is in progress.
    self.state.withLock { $0.isClosing = true }
    self.environment.submit(to: .background) { self.environment.submit(to: .quorumState) { self.closeLog(completion) } }
  }

  private func closeLog(_ completion: @escaping @Sendable (MetadataLogError?) -> Void) {
    self.environment.submit(to: .metadata) {
      let (result, peers, readers) = self.state.withLock { state -> (MetadataLogError?, [Peer], Aftermath) in
        state.isClosed = true
        state.timer?.cancel()
        var readers: Aftermath = []
        self.wakeReaders(&state, &readers)
        defer { state.peers = [:] }
        // In an order that is the same in every process.
        func rank(_ key: PeerKey) -> (String, UInt16, Int) { (key.address.host, key.address.port, key.isForFetches ? 1 : 0) }
        let peers = state.peers.ordered { rank($0.key) < rank($1.key) }.map { $0.value }
        do throws(StorageError) {
          if !state.hasFailed {
            let ticket = try state.log.beginFlush()
            do throws(DiskError) { try ticket?.run() } catch { throw .disk(error) }
            if let ticket { state.log.completeFlush(ticket) }
            try state.log.closeCleanly()
          }
          return (nil, peers, readers)
        } catch { return (MetadataLogError("\(error)"), peers, readers) }
      }
      for peer in peers { peer.close() }
      for reader in readers { reader() }
      completion(result)
    }
  }
}
