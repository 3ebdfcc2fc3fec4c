import Environment
import LogCore
import Metadata
import Model
import Storage
import Synchronization

/// One of the broker's log directories (`log.dirs`) at work: what the partitions in it share.
final class ServedDirectory: Sendable {
  /// Among the broker's.
  let index: Int
  /// Not so: it is a `metadata.log.dir` apart from `log.dirs`, with nothing but the metadata log.
  let holdsPartitions: Bool
  let store: LogDirectory
  /// At startup, `apus-directories` was missing or damaged.
  let lackedRoster: Bool
  let syncer: LogDirectorySyncer
  let health = LogDirectoryHealth()
  let reserve = DiskReserve()
  let changed: ChangedPartitions = ChangedPartitions()
  let commitLatencies: CommitLatencies
  let leftovers: LeftoverLogs
  /// It is in `cordoned.log.dirs`, and gets no new replicas.
  let isCordoned: Atomic<Bool> = Atomic(false)
  let logStarts: LogStartRecorder.Queue = LogStartRecorder.Queue()
  /// Held while the names are synced, so that nobody goes on before they are.
  private let hasUnsyncedRename = Mutex(false)
  private let registered: Mutex<DirectoryGeneration>

  init(_ store: LogDirectory, index: Int, holdsPartitions: Bool, roster: DirectoryRoster?, environment: any Environment) {
    self.registered = Mutex(DirectoryGeneration(roster?.registeredID ?? store.metaProperties.directoryID, roster?.generation ?? 0))
    self.lackedRoster = roster?.isDamaged ?? true
    (self.store, self.index, self.holdsPartitions) = (store, index, holdsPartitions)
    self.commitLatencies = CommitLatencies(loops: environment.loops)
    self.leftovers = LeftoverLogs(disk: environment.disk)
    self.syncer = LogDirectorySyncer(environment: environment, store, directory: index, health: self.health)
  }

  var path: String { self.store.path }
  /// The ID that replicas are assigned to. It is that of `meta.properties`, unless the directory was once an old copy.
  var id: KafkaUUID { self.generation.directory }
  var generation: DirectoryGeneration {
    get { self.registered.withLock { $0 } }
    set { self.registered.withLock { $0 = newValue } }
  }

  /// A partition's directory has lost its name, which a loss of power may yet undo.
  func noteRename() { self.hasUnsyncedRename.withLock { $0 = true } }

  /// Makes those durable, if there are any. Blocks.
  func syncRenames() throws(DiskError) {
    try self.hasUnsyncedRename.withLock { isUnsynced throws(DiskError) in
      if isUnsynced { try self.store.syncNames() }
      isUnsynced = false
    }
  }
}

/// The broker's log directories, and which partition lies in which of them.
final class ServedDirectories: Sendable {
  /// The index of each partition's directory, and how many partitions each directory has.
  private struct Homes: Sendable {
    private var places: [TopicPartition: Int] = [:]
    private(set) var counts: [Int]

    init(directoryCount: Int) { self.counts = [Int](repeating: 0, count: directoryCount) }

    subscript(partition: TopicPartition) -> Int? {
      get { self.places[partition] }
      set {
        if let old = self.places[partition] { self.counts[old] -= 1 }
        if let newValue { self.counts[newValue] += 1 }
        self.places[partition] = newValue
      }
    }
  }

  /// Those that could be opened. The first has the metadata log.
  let all: [ServedDirectory]
  /// Those of `log.dirs`; never empty.
  let forPartitions: [ServedDirectory]
  /// The paths of the others. What lies in them is out of service.
  let missing: [String]
  private let homes: Mutex<Homes>
  private let formerDirectories: Mutex<[DirectoryRoster.Entry]>

  init(_ all: [ServedDirectory], missing: [String], former: [DirectoryRoster.Entry]) {
    self.formerDirectories = Mutex(former)
    self.homes = Mutex(Homes(directoryCount: all.count))
    (self.all, self.forPartitions, self.missing) = (all, all.filter { $0.holdsPartitions }, missing)
  }

  var metadata: ServedDirectory { self.all[0] }
  var ids: [KafkaUUID] { self.forPartitions.map { $0.id } }
  var generations: [DirectoryGeneration] { self.forPartitions.map { $0.generation } }

  /// Directories that the node had before, and that are not among `all`.
  var former: [DirectoryRoster.Entry] { self.formerDirectories.withLock { $0 } }
  /// Those of `former` that did not merely fail to open.
  var replaced: [DirectoryRoster.Entry] { self.former.filter { !self.missing.contains($0.path) } }

  func noteOldCopy(_ directory: ServedDirectory, newID: KafkaUUID) {
    var entry = DirectoryRoster.Entry(id: directory.id, path: directory.path)
    entry.lackedRoster = directory.lackedRoster
    self.formerDirectories.withLock { $0.append(entry) }
    directory.generation.directory = newID
  }

  /// No replica waits for a replaced directory any more.
  func forgetReplaced() { self.formerDirectories.withLock { $0.removeAll { !self.missing.contains($0.path) } } }

  /// The broker epoch with which all of them were closed in good order; `unknown` if they were not (KIP-966).
  var previousEpoch: BrokerEpoch {
    self.common(\.cleanShutdownBrokerEpoch, of: self.metadata.store.format.cleanShutdownCoversMetadataLog ? self.all : self.forPartitions)
  }
  /// The broker epoch since which all of them have whatever counted, however the broker stopped; `unknown` if that is not sure.
  var syncedEpoch: BrokerEpoch { self.common(\.syncedBrokerEpoch, of: self.all) }

  private func common(_ epoch: KeyPath<LogDirectory, BrokerEpoch?>, of directories: [ServedDirectory]) -> BrokerEpoch {
    let epochs = Set(directories.map { $0.store[keyPath: epoch] })
    return self.missing.isEmpty && epochs.count == 1 ? epochs.first.flatMap { $0 } ?? .unknown : .unknown
  }

  subscript(id: KafkaUUID) -> ServedDirectory? { self.forPartitions.first { $0.id == id } }

  /// Where the partition lies. One that lies nowhere yet gets its place: that which the controller has noted for it, or the directory with
  /// the fewest partitions of those that work.
  ///
  /// An only copy avoids the path of a directory that replicas still wait for: mounting that volume would hide it.
  func home(of partition: TopicPartition, assigned: KafkaUUID = .zero, isOnlyCopy: Bool = false) -> ServedDirectory {
    if self.forPartitions.count == 1 { return self.forPartitions[0] }
    return self.homes.withLock { homes in
      if let place = homes[partition] { return self.all[place] }
      let place = self[assigned]?.index ?? self.emptiest(homes.counts, avoiding: isOnlyCopy ? self.former.map { $0.path } : [])
      homes[partition] = place
      return self.all[place]
    }
  }

  private func emptiest(_ counts: [Int], avoiding paths: [String]) -> Int {
    let healthy = self.forPartitions.filter { !$0.health.hasFailed }
    let allowed = healthy.filter { !paths.contains($0.path) }
    // The controller may have assigned the replica just before the last directory was cordoned.
    let uncordoned = allowed.filter { !$0.isCordoned.load(ordering: .relaxed) }
    let candidates = [uncordoned, allowed, healthy].first { !$0.isEmpty } ?? self.forPartitions
    return candidates.map { $0.index }.min { counts[$0] < counts[$1] } ?? candidates[0].index
  }

  func settle(_ partition: TopicPartition, in directory: ServedDirectory) {
    self.homes.withLock { $0[partition] = directory.index }
  }

  /// A start has come upon the partition. Of several places that which the controller has noted counts, else one that could be read.
  func found(_ partition: TopicPartition, in directory: ServedDirectory, isReadable: Bool, assigned: KafkaUUID) {
    self.homes.withLock { homes in
      if let place = homes[partition], self.all[place].id == assigned || !isReadable && directory.id != assigned { return }
      homes[partition] = directory.index
    }
  }

  /// The partition is gone.
  func forget(_ partition: TopicPartition) { self.homes.withLock { $0[partition] = nil } }

  /// A log directory that is offline, if the replica can be elected without catching up.
  ///
  /// - Parameter isAtStart: an earlier process may have had the replica, also in the first leader epoch.
  func offlinePath(thatMayHold image: PartitionImage, of node: NodeID, isAtStart: Bool) -> String? {
    let electable: [NodeID] =
      image.inSyncReplicas + image.eligibleLeaderReplicas + image.lastKnownEligibleLeaderReplicas + image.suspectReplicas
    guard isAtStart || image.leaderEpoch.rawValue > 0, electable.contains(node) else { return nil }
    return self.missing.first ?? self.forPartitions.first { $0.health.hasFailed }?.path
  }

  /// What the partition's records were lost with, as it seems: the controller has noted a directory for it that is not there, and one of
  /// `log.dirs` could not be opened. To begin anew elsewhere would hide that.
  func loss(of partition: TopicPartition, assigned: KafkaUUID) -> StorageError? {
    guard let first = self.missing.first, !assigned.isReservedDirectory, self[assigned] == nil else { return nil }
    let path = self.former.first { $0.id == assigned }?.path ?? first
    guard self.missing.contains(path) else { return nil }
    return .offline(path: "\(path)/\(partition)", reason: "its log directory could not be opened when the broker started")
  }
}
