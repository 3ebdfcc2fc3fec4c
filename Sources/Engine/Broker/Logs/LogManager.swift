import Base
import ConfigCore
import Controller
import Environment
import LogCore
import Metadata
import Model
import Replication
import Storage
import Synchronization

/// Owns a node's log directories and their upkeep: retention, checkpoints, free space, compaction, scrubbing and the clean close.
final class LogManager: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let quorum: RaftDriver
  let directories: ServedDirectories
  let background: BackgroundWork
  let rewriter: LogRewriter
  let scrubber: LogScrubber
  let remover: LogRemover
  let strays: StrayLogs
  let format: LogFormatSwitch
  let rosters: DirectoryRosters
  let unsyncedTopics: UnsyncedTopics
  private let postponedRetention: Mutex<Set<TopicIDPartition>> = Mutex([])

  init(node: NodeContext, cache: MetadataCache, quorum: RaftDriver, directories: ServedDirectories) {
    self.node = node
    self.cache = cache
    self.quorum = quorum
    let background = BackgroundWork(environment: node.environment)
    (self.directories, self.background) = (directories, background)
    self.rewriter = LogRewriter(environment: node.environment, settings: node.config.rewriting, background: background, events: node.events)
    self.scrubber = LogScrubber(
      environment: node.environment, config: node.config, background: background, rewriter: self.rewriter, events: node.events)
    self.remover = LogRemover(node: node, directories: directories, background: background)
    self.format = LogFormatSwitch(node: node, directories: directories)
    self.rosters = DirectoryRosters(node: node, directories: directories, quorum: quorum)
    self.unsyncedTopics = UnsyncedTopics(
      node: node, cache: cache, store: directories.metadata.store, quorum: quorum, background: background)
    self.strays = StrayLogs(node: node, directories: directories)
  }

  /// Starts compaction, scrubbing, retention and the check of free space.
  ///
  /// - Parameter onFull: receives the IDs of all directories below `disk.reserve.bytes`, whenever that set changes.
  func startCleanup(onFull: @escaping @Sendable ([KafkaUUID]) -> Void) {
    self.rewriter.start { [weak self] in self?.rewriteCandidates() ?? [] }
    self.scrubber.start({ [weak self] in self?.cache.catalog.hostedPartitions ?? [] }, image: { [weak self] in self?.cache.catalog.image })
    self.background.every(self.node.config.retentionCheckInterval) { self.applyRetention() }
    self.background.every(Self.diskSpaceInterval, on: .prompt) { self.checkDiskSpace(onFull) }
    self.background.every(Self.noticeInterval) {
      if self.directories.forPartitions.count(where: { $0.store.takeHasLogNotices() }) > 0 { self.reportNotices() }
    }
  }

  /// Starts the periodic checkpoints and the expiry of producer IDs.
  func startCheckpoints() {
    self.background.every(self.node.config.highWatermarkCheckpointInterval) {
      self.writeCheckpoints()
      self.quorum.checkpoint()
      self.unsyncedTopics.prune()
    }
    self.background.every(self.node.config.recoveryPointCheckpointInterval) { self.moveRecoveryPoints() }
    self.background.every(self.node.config.logStartOffsetCheckpointInterval) { self.writeCheckpoints() }
    self.background.every(self.node.config.producerIDExpirationCheckInterval) {
      let partitions: [Partition] = Array(self.cache.catalog.hostedPartitions)
      guard let now = partitions.first?.surroundings.lease.deletionTime(self.node.environment)?.earliest else { return }
      let expiration = self.node.dynamicConfig.settings.producerIDExpiration
      for partition in partitions {
        partition.withAttachedLog { state in
          state.log.config.producerIDExpiration = expiration
          _ = state.log.expireProducers(now: now)
        }
      }
    }
  }

  /// Applies the dynamic broker configuration.
  func configure(_ image: MetadataImage) {
    let layers = self.node.configLayers(image)
    self.rewriter.configure(layers)
    let cordoned = CordonedLogDirectories.paths(layers, among: self.node.config.logDirectories)
    for directory in self.directories.forPartitions { directory.isCordoned.store(cordoned.contains(directory.path), ordering: .relaxed) }
  }

  /// The partitions in which compaction or sealing can become due. They stay listed for the next call; the others return when they change.
  func rewriteCandidates() -> [Partition] {
    self.directories.takeChanged(for: .rewriting, in: self.cache).filter { partition in
      partition.withAttachedLog { state -> Bool in
        guard state.log.mayNeedRewrite else { return false }
        partition.noteChange(for: PeriodicJobs(only: .rewriting), &state)
        return true
      }
    }
  }

  /// - Parameter keys: nil for all partitions.
  private func applyRetention(to keys: Set<TopicIDPartition>? = nil) {
    var waiting: [TopicIDPartition] = []
    for partition in self.cache.catalog.hostedPartitions where keys?.contains(partition.key) ?? true {
      if self.node.isShuttingDown { return }
      let retention: LogRetention = LogRetention(partition)
      let lackedPermit: Bool = retention.awaitsPermit
      retention.run(self.remover)
      if lackedPermit || retention.awaitsPermit { waiting.append(partition.key) }
    }
    self.reportNotices()
    let isFirst: Bool = self.postponedRetention.withLock { postponed in
      defer { postponed.formUnion(waiting) }
      return postponed.isEmpty && !waiting.isEmpty
    }
    // The next regular check can be minutes away.
    guard isFirst else { return }
    self.background.after(.seconds(1)) { self.applyRetention(to: self.postponedRetention.withLock { exchange(&$0, with: []) }) }
  }

  private static var noticeInterval: Duration { .seconds(15) }

  /// Logs what was repaired while logs were read.
  private func reportNotices() {
    for partition in self.cache.catalog.hostedPartitions {
      for notice in partition.withAttachedLog({ $0.log.takeNotices() }) { self.node.events.record(.storageNotice(notice)) }
    }
  }

  func moveRecoveryPoints() {
    let partitions = self.directories.takeChanged(for: .recoveryPoint, in: self.cache)
    for directory in self.directories.forPartitions { SharedSyncs(partitions, in: directory).checkpoint { self.node.isShuttingDown } }
    if self.node.isShuttingDown { return }
    self.writeCheckpoints()
  }

  /// Writes the directory's checkpoint files: high watermarks, log starts, recovery points, as far as they changed.
  func writeCheckpoints() {
    for partition in self.directories.takeChanged(for: .highWatermark, in: self.cache) { PartitionFlusher(partition).noteHighWatermark() }
    for directory in self.directories.all where !directory.health.hasFailed {
      if let notice = directory.store.takeNotice() { self.node.events.record(.storageNotice(notice)) }
      do throws(StorageError) { try directory.store.writeCheckpoints() } catch {
        self.node.events.record(.checkpointFailed(logDirectory: directory.path, cause: error))
      }
    }
  }

  /// How often the room is looked at. The reserve takes what comes meanwhile.
  private static var diskSpaceInterval: Duration { .seconds(1) }

  private func checkDiskSpace(_ onFull: ([KafkaUUID]) -> Void) {
    let reserve = self.node.config.diskReserveBytes
    for directory in self.directories.all {
      let space: DiskSpace
      do throws(StorageError) { space = try directory.store.space() } catch { continue }
      directory.reserve.note(space)
      // A quarter more than the reserve ends it: at the edge replicas would come and go.
      let isShort = space.usableByteCount - (directory.reserve.isShort ? reserve / 4 : 0) < reserve
      guard directory.reserve.note(isShort: isShort) else { continue }
      self.node.events.record(
        .diskReserve(path: directory.path, isShort: isShort, usableByteCount: space.usableByteCount, reserve: reserve))
      onFull(self.directories.forPartitions.filter { $0.reserve.isShort }.map { $0.id })
      // What may go by its age or the log's size goes now, and not at the next of its turns.
      if isShort {
        self.background.soon { self.applyRetention() }
      } else {
        self.scrubber.thereIsRoom(in: directory)
        // Replicas that found none have stopped asking for a while.
        for partition in self.cache.catalog.hostedPartitions where partition.surroundings.directory === directory {
          partition.thereIsRoom()
        }
      }
    }
  }

  /// For the next registration, after a stop that nobody could prepare. `UnsyncedTopics` lists the exceptions, unless the
  /// node was started with `flush.policy=os`.
  func noteSynced(since epoch: BrokerEpoch) {
    guard self.node.config.topicDefaults.flushPolicy == .fsync else { return }
    for directory in self.directories.all { self.noteSynced(since: epoch, in: directory, waited: nil) }
  }

  /// Tried until it is done: without the note a crash, however much later, costs this broker its claim to lead.
  private func noteSynced(since epoch: BrokerEpoch, in directory: ServedDirectory, waited: Duration?) {
    if directory.health.hasFailed { return }
    do throws(StorageError) { try directory.store.noteSynced(since: epoch) } catch {
      if waited == nil { self.node.events.record(.checkpointFailed(logDirectory: directory.path, cause: error)) }
      let wait = waited.map { ExponentialBackoff.doubled($0, upTo: .seconds(5)) } ?? .milliseconds(20)
      self.background.after(wait) {
        if self.node.brokerEpoch == epoch { self.noteSynced(since: epoch, in: directory, waited: wait) }
      }
    }
  }

  // MARK: - Shutdown

  /// Starts no more background work.
  func stop() {
    self.rewriter.stop()
    self.scrubber.stop()
    self.background.stop()
  }

  /// Runs `body` after the background work and the flushes that are under way, so that they do not meet in one log.
  func whenIdle(_ body: @escaping @Sendable () -> Void) {
    self.node.environment.submit(to: .background) { self.afterFlushes(of: self.directories.all[...], body) }
  }

  private func afterFlushes(of directories: ArraySlice<ServedDirectory>, _ body: @escaping @Sendable () -> Void) {
    guard let next = directories.first else { return body() }
    self.node.environment.submit(to: .sync(logDirectory: next.index)) { self.afterFlushes(of: directories.dropFirst(), body) }
  }

  /// Returns whether the directories may be marked as closed cleanly. `isLoaded` is false if some logs were never opened.
  func closePartitions(isLoaded: Bool) -> Bool {
    let catalog = self.cache.catalog
    let partitions = catalog.hostedPartitions
    // What waits for the disk gets its acknowledgement; what waits for anything else is told to go on elsewhere.
    // A partition without unflushed records has nobody waiting, and is synced with all others when the directory is closed.
    for directory in self.directories.forPartitions { SharedSyncs(partitions, in: directory).flush() }
    // The mark says that no log needs a check, and would be taken at its word for those that were never opened.
    var isClean = self.node.environment.makes(.closesUnchecked) || !catalog.hasOfflinePartitions && isLoaded
    for partition in partitions {
      let highWatermark = partition.highWatermark
      do throws(StorageError) {
        try partition.close()
        partition.surroundings.directory.store.noteHighWatermark(highWatermark, of: partition.topicPartition)
      } catch {
        isClean = false
        self.node.events.record(.partitionOffline(partition.topicPartition, cause: error))
      }
      isClean = isClean && !partition.hasFailed
    }
    return isClean
  }

  func closeDirectories(isClean: Bool) {
    let closedCount: Int = self.directories.all.count { self.close($0.store, isClean: isClean) }
    guard closedCount == self.directories.all.count else { return }
    // Every record is synced. An earlier release would not keep the list up to date, so it must not find one.
    try? self.node.environment.disk.removeFile(self.directories.metadata.store.path + "/" + LogDirectoryFile.unsyncedTopics)
  }

  /// Returns whether it was closed cleanly.
  private func close(_ directory: LogDirectory, isClean: Bool) -> Bool {
    // Without the mark the next start checks what may be torn.
    guard isClean else {
      directory.closeUncleanly()
      return false
    }
    do throws(StorageError) { try directory.closeCleanly(brokerEpoch: self.node.brokerEpoch) } catch {
      self.node.events.record(.checkpointFailed(logDirectory: directory.path, cause: error))
      directory.unlock()
      return false
    }
    return true
  }
}
