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

/// The topics for which this broker may have counted records that it has not synced. Its next registration names them, so that after a
/// crash the controller goes by the flush policy that applied, and not by the one that applies by then.
///
/// A partition keeps syncing until its topic is in `apus-unsynced-topics`. A topic leaves that file once its partitions are synced again.
final class UnsyncedTopics: Sendable {
  /// Stored in `Partition.State`, under the partition lock.
  struct PartitionState: Sendable {
    /// Its topic has `flush.policy=os`, and is not in the file yet.
    fileprivate var isWaiting: Bool = false
    /// Records below this offset may have counted before they were synced.
    var countedEnd: Offset = .zero
  }

  private struct State: Sendable {
    /// Certain to be in the file. Nil stands for all topics.
    var stored: Set<KafkaUUID>?
    /// Asked for since `prune` last began.
    var wanted: Set<KafkaUUID> = []
    var isScheduled: Bool = false
  }

  /// With more topics than this, the file stands for all.
  private static let countMax: Int = 1_000
  private static let retryInterval: Duration = .seconds(1)

  /// What the last process left. Nil stands for all topics.
  let atStartup: [KafkaUUID]?
  private let node: NodeContext
  private let cache: MetadataCache
  private let store: LogDirectory
  private let background: BackgroundWork
  /// With a static default of `os`, the broker vouches for no topic, and needs no list.
  private let isInUse: Bool
  private let state: Mutex<State>
  private let writing: Mutex<Void> = Mutex(())
  /// The file is missing or unreadable, or stands for all topics.
  private let needsFirstWrite: Atomic<Bool>

  /// Blocks.
  init(node: NodeContext, cache: MetadataCache, store: LogDirectory, quorum: RaftDriver, background: BackgroundWork) {
    self.node = node
    self.cache = cache
    self.store = store
    self.background = background
    self.isInUse = node.config.topicDefaults.flushPolicy == .fsync
    let (topics, isStored): ([KafkaUUID]?, Bool) = Self.read(in: store, of: node, quorum: quorum)
    self.atStartup = topics
    self.needsFirstWrite = Atomic(topics == nil || !isStored)
    // A process that was killed may not have synced the file's name.
    self.state = Mutex(State(stored: [], wanted: Set(topics ?? [])))
    // A snapshot from the quorum may replace the records that this was taken from.
    if !isStored, topics != [] { _ = self.write { _ in topics.map(Set.init) } }
  }

  private static func read(in store: LogDirectory, of node: NodeContext, quorum: RaftDriver) -> (topics: [KafkaUUID]?, isStored: Bool) {
    do {
      let text: String? = try SmallFile.readText(store.path + "/" + LogDirectoryFile.unsyncedTopics, on: node.environment.disk)
      let lines: [Substring] = text?.split(whereSeparator: \.isNewline) ?? []
      let listed: [KafkaUUID] = lines.compactMap { KafkaUUID(String($0)) }
      guard listed.count == lines.count else { return (nil, true) }
      if text != nil, store.wasListingUnsynced { return (listed, true) }
      // An earlier release kept no list. If there is one, it is from before a downgrade.
      var history: FlushPolicyHistory = FlushPolicyHistory(of: node.config.nodeID)
      if !store.wasClosedCleanly { try StoredMetadata(quorum).read { history.note($0) } }
      return (history.unsyncedTopics.map { listed + $0.filter { !listed.contains($0) } }, false)
    } catch { return (nil, true) }
  }

  /// Makes a partition sync its records until the file has its topic. Runs under the partition lock.
  func restrict(_ settings: inout PartitionSettings, of topic: KafkaUUID, _ partition: inout PartitionState) {
    partition.isWaiting = settings.leader.flushPolicy.durability == .written && !self.want(topic)
    guard partition.isWaiting else { return }
    settings.leader.flushPolicy.durability = .flushed
    settings.follower.flushPolicy.durability = .flushed
    self.schedule(after: .zero)
  }

  /// Adds a topic before one of its partitions opens. Blocks. If it fails, `restrict` tries again.
  func add(_ topic: KafkaUUID) {
    if !self.want(topic) { _ = self.write { $0.stored?.union($0.wanted) } }
  }

  /// Replaces a file that is missing, or that would make every replica a suspect after a crash. Blocks: once the logs are loaded.
  func replaceIfNeeded() {
    if self.atStartup == nil || self.needsFirstWrite.load(ordering: .relaxed) { self.prune() }
  }

  /// Removes the topics whose partitions have synced all that they counted. Blocks: on the background lane, once the logs are loaded.
  func prune() {
    let (stored, wanted): (Set<KafkaUUID>?, Set<KafkaUUID>) = self.state.withLock { ($0.stored, exchange(&$0.wanted, with: [])) }
    let isInherited: Bool = self.needsFirstWrite.load(ordering: .relaxed)
    guard self.isInUse, stored != [] || !wanted.isEmpty || isInherited else { return }
    let catalog: Catalog = self.cache.catalog
    let candidates: [KafkaUUID] = stored.map { Array($0.union(wanted)).ordered() } ?? catalog.image.topicsByName.map(\.id)
    let needed: Set<KafkaUUID> = Set(candidates.filter { catalog.topic(.id($0)).map(Self.countsUnsynced) ?? false })
    let isCurrent: Bool = (needed.count > Self.countMax ? nil : needed) == stored && wanted.isSubset(of: stored ?? wanted) && !isInherited
    if !isCurrent, !self.write({ needed.union($0.wanted) }) { self.state.withLock { $0.wanted.formUnion(wanted) } }
    self.releaseWaiting(of: candidates.filter(wanted.contains))
  }

  private static func countsUnsynced(_ topic: HostedTopic) -> Bool {
    topic.config.flushPolicy != .fsync || topic.hasOffline
      || topic.hostedPartitions.contains { partition in
        partition.state.withLock { state in
          state.unsynced.isWaiting || state.settings.leader.flushPolicy.durability == .written
            || state.log.flushedOffset < min(state.unsynced.countedEnd, state.log.logEndOffset)
        }
      }
  }

  /// Returns whether the file has the topic.
  private func want(_ topic: KafkaUUID) -> Bool {
    guard self.isInUse else { return true }
    return self.state.withLock { state in
      state.wanted.insert(topic)
      return state.stored?.contains(topic) ?? true
    }
  }

  private func schedule(after delay: Duration) {
    if self.state.withLock({ exchange(&$0.isScheduled, with: true) }) { return }
    self.background.after(delay) {
      let wanted: Set<KafkaUUID> = self.state.withLock { state in
        state.isScheduled = false
        return state.wanted
      }
      guard self.write({ $0.stored?.union($0.wanted) }) else { return self.schedule(after: Self.retryInterval) }
      self.releaseWaiting(of: Array(wanted).ordered())
    }
  }

  private func releaseWaiting(of topics: [KafkaUUID]) {
    for partition in topics.flatMap({ self.cache.catalog.topic(.id($0))?.hostedPartitions ?? [] }) {
      guard partition.state.withLock({ $0.unsynced.isWaiting }) else { continue }
      partition.configure { state in
        guard state.unsynced.isWaiting else { return nil }
        var settings: PartitionSettings = state.settings
        settings.leader.flushPolicy.durability = .written
        settings.follower.flushPolicy.durability = .written
        return settings
      }
    }
  }

  /// Replaces the file's topics with those that `choose` returns. Blocks, and returns whether it succeeded.
  private func write(_ choose: (State) -> Set<KafkaUUID>?) -> Bool {
    self.writing.withLock { _ in
      let topics: Set<KafkaUUID>? = self.state.withLock { state in
        let topics: Set<KafkaUUID>? = choose(state).flatMap { $0.count > Self.countMax ? nil : $0 }
        // Until the write has ended, a crash can leave either file.
        if let topics { state.stored = state.stored?.intersection(topics) ?? topics }
        return topics
      }
      let text: String = topics.map { Array($0).ordered().map { "\($0)\n" }.joined() } ?? "*\n"
      do throws(DiskError) {
        try SmallFile.replace(self.store.path + "/" + LogDirectoryFile.unsyncedTopics, with: text, on: self.node.environment.disk)
        try self.store.syncNames()
      } catch {
        self.node.events.record(.checkpointFailed(logDirectory: self.store.path, cause: .disk(error)))
        return false
      }
      self.needsFirstWrite.store(false, ordering: .relaxed)
      self.state.withLock { $0.stored = topics }
      return true
    }
  }
}
