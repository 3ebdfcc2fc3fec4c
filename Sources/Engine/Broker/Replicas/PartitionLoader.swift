import ConfigCore
import Environment
import LogCore
import Metadata
import Model
import Storage
import Synchronization

/// How far a broker has come with its partitions.
enum LoadingState: Sendable {
  case notBegun
  /// `whenDone`: what waits for its end.
  case underWay(whenDone: [@Sendable () -> Void])
  case done
}

/// Loads the hosted partitions once, at startup, and tracks how far that has come.
final class PartitionLoader: Sendable {
  private let node: NodeContext
  private let directories: ServedDirectories
  private let strays: StrayLogs
  private let remover: LogRemover
  private let topicSettings: TopicSettings
  private let factory: PartitionFactory
  private let missing: MissingReplicas
  private let loading = Mutex(LoadingState.notBegun)
  private let progress = LoadingProgress()

  init(
    node: NodeContext, directories: ServedDirectories, strays: StrayLogs, remover: LogRemover,
    topicSettings: TopicSettings, factory: PartitionFactory, missing: MissingReplicas
  ) {
    self.node = node
    self.directories = directories
    self.strays = strays
    self.remover = remover
    self.topicSettings = topicSettings
    self.factory = factory
    self.missing = missing
  }

  /// Nil once the partitions are loaded.
  var condition: BrokerCondition? {
    switch self.loading.withLock({ $0 }) {
    case .notBegun: .registering
    case .underWay: self.progress.condition
    case .done: nil
    }
  }

  /// Runs `body` at once, or when the loading that is under way ends.
  func whenIdle(_ body: @escaping @Sendable () -> Void) {
    let isUnderWay = self.loading.withLock { loading in
      guard case .underWay(let waiting) = loading else { return false }
      loading = .underWay(whenDone: waiting + [body])
      return true
    }
    if !isUnderWay { body() }
  }

  /// Loads the partitions that the metadata, as far as it is known now, has here.
  /// `prepare` runs before the first log is opened, and `attach` before a shutdown can close one. After a shutdown nothing runs.
  func load(
    _ image: MetadataImage, prepare: () -> Void, attach: @escaping @Sendable ([HostedTopic]) -> Void,
    done: @escaping @Sendable (BrokerStartError?) -> Void
  ) {
    let mayBegin = self.loading.withLock { loading in
      guard case .notBegun = loading, !self.node.isShuttingDown else { return false }
      loading = .underWay(whenDone: [])
      return true
    }
    guard mayBegin else { return }
    var (present, unreadable): (Set<TopicPartition>, [TopicPartition: StorageError]) = ([], [:])
    var deleted: [String] = []
    var listings: [(LogDirectory.Listing, ServedDirectory)] = []
    for directory in self.directories.forPartitions {
      let found: LogDirectory.Listing
      do throws(StorageError) { found = try directory.store.list() } catch {
        self.finishLoading(.notBegun)
        return done(.storage(error))
      }
      for notice in found.notices { self.node.events.record(.storageNotice(notice)) }
      deleted += found.deleted
      // After a clean shutdown, the checkpoints list no deleted log.
      for path in found.strays + (directory.store.wasClosedCleanly ? [] : found.deleted) { directory.leftovers.add(path) }
      listings.append((found, directory))
      let (own, others) = self.strays.setStraysAside(found.partitions, in: directory, present, image)
      present.formUnion(own)
      // Only what is wrong in a partition's home keeps it out of service.
      for partition in own.union(others.keys) where self.directories.home(of: partition) === directory {
        unreadable[partition] = others[partition]
      }
      self.node.events.record(
        .logDirectoryOpened(path: directory.path, partitionCount: own.count, wasClosedCleanly: directory.store.wasClosedCleanly))
    }
    let held = self.missing.survey(image, found: present.union(unreadable.keys))
    let lost: [TopicPartition] = held.keys.filter { !present.contains($0) }
    for (listing, directory) in listings {
      // A log that was moved from here still needs its checkpoints.
      let moved: [TopicPartition] = listing.deleted.compactMap { LogFileName.partition(ofDeletedDirectory: $0) }.filter { name in
        guard present.contains(name), let id = image.topic(name.topic)?.id else { return false }
        if directory.store.wasClosedCleanly { return true }
        return !directory.leftovers.mayExplainCheckpoints(of: name, id, in: directory.store)
          && !self.directories.home(of: name).store.hasCheckpoints(of: name)
      }
      self.remover.forgetDeleted(listing, in: directory, except: lost + moved)
      // If that fails, the next clean stop drops them.
      try? directory.store.forgetRecords { present.contains($0) || held[$0] != nil || listing.partitions.contains($0) }
    }
    if held.isEmpty { self.directories.forgetReplaced() }
    self.remover.removeLeftovers(deleted)
    prepare()
    PartitionLoading(
      node: self.node, topicSettings: self.topicSettings, progress: self.progress, image: image,
      load: { [present, unreadable] in self.load($0, $1, $2, image, present: present, unreadable: unreadable, held: held) }
    ).start { topics in
      attach(topics)
      self.finishLoading(.done)
      done(nil)
    }
  }

  private func finishLoading(_ state: LoadingState) {
    let waiting = self.loading.withLock { loading -> [@Sendable () -> Void] in
      defer { loading = state }
      if case .underWay(let waiting) = loading { return waiting }
      return []
    }
    for action in waiting { action() }
  }

  private func load(
    _ topic: TopicImage, _ index: Int, _ config: TopicConfig, _ image: MetadataImage, present: Set<TopicPartition>,
    unreadable: [TopicPartition: StorageError], held: [TopicPartition: HeldReplica]
  ) -> HostedTopic.Slot {
    let partition = topic.partitions[index]
    guard partition.isReplica(self.node.config.nodeID) else { return .elsewhere }
    let name = TopicPartition(topic.name, PartitionID(Int32(index)))
    let assigned = partition.directory(of: self.node.config.nodeID)
    let key: TopicIDPartition = TopicIDPartition(topic.id, name.partition)
    if let replica = held[name] {
      do throws(StorageError) {
        if replica.log == .found { try self.strays.settleMove(of: name, topic.id, assigned: assigned, isHeld: true) }
        return .held(replica)
      } catch {
        self.node.events.record(.partitionOffline(name, cause: error))
        return .offline(canPass: false)
      }
    }
    if let error = unreadable[name] {
      self.missing.reportUnusable(key, partition, error, in: image)
      return .offline(canPass: error.canPass)
    }
    let needs: LogNeeds = self.missing.needsAtStart(partition, in: image)
    let hold = { (error: StorageError) -> HeldReplica? in
      if let replica = self.missing.hold(name, topic.id, ifIncomplete: error, isElectable: needs.mustBeComplete) { return replica }
      self.missing.reportUnusable(key, partition, error, isNew: !present.contains(name), in: image)
      return nil
    }
    let slot = self.factory.slot(of: name, hold: hold) { () throws(StorageError) in
      guard present.contains(name) else {
        return try self.factory.createLog(name, topic.id, partition, config, LogNeeds(isAbsentAtStart: true))
      }
      // One that could not be read or renamed is still there.
      try self.strays.setTwinsAside(of: name, topic.id, in: self.directories.home(of: name), assigned: assigned)
      return try self.factory.loadLog(name, topic.id, partition, config, needs)
    }
    if case .hosted(let hosted) = slot { self.factory.assignRole(hosted, partition, image) }
    return slot
  }
}
