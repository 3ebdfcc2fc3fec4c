import Base
import ConfigCore
import Environment
import Metadata
import Model
import Replication
import Storage
import Synchronization

/// Decides which partitions this broker hosts. It is the only writer of a broker's `MetadataCache`, one change at a time.
///
/// Leader changes need the change lock, so no disk is used under it.
///
/// `partitionReplaced` receives the topic of a partition that was created, reopened or moved, under the change lock.
final class ReplicaManager: Sendable {
  let logWork: LogWorkQueue = LogWorkQueue()
  private let node: NodeContext
  private let cache: MetadataCache
  private let directories: ServedDirectories
  private let background: BackgroundWork
  private let fetchers: ReplicaFetchers
  private let strays: StrayLogs
  private let remover: LogRemover
  private let topicSettings: TopicSettings
  private let factory: PartitionFactory
  private let missing: MissingReplicas
  private let followerSessions: FollowerSessions
  private let doubts: LeaderDoubts
  private let partitionReplaced: @Sendable (String) -> Void
  /// Held while the catalog is made anew: partitions come and go one change at a time.
  private let changing = Mutex<Void>(())
  private let offlineRetries = OfflineRetries()
  /// The offline partition that the background lane reopens or moves, without `changing`. Nobody else touches files of this name, and
  /// `logWork` has no job for it. Set with `changing`.
  private let reopening = Mutex<TopicPartition?>(nil)

  init(
    node: NodeContext, cache: MetadataCache, directories: ServedDirectories, background: BackgroundWork,
    fetchers: ReplicaFetchers, strays: StrayLogs, remover: LogRemover, topicSettings: TopicSettings,
    factory: PartitionFactory, missing: MissingReplicas, followerSessions: FollowerSessions, doubts: LeaderDoubts,
    partitionReplaced: @escaping @Sendable (String) -> Void
  ) {
    self.node = node
    self.cache = cache
    self.directories = directories
    self.background = background
    self.fetchers = fetchers
    self.strays = strays
    self.remover = remover
    self.topicSettings = topicSettings
    self.factory = factory
    self.missing = missing
    self.followerSessions = followerSessions
    self.doubts = doubts
    self.partitionReplaced = partitionReplaced
  }

  // MARK: - Metadata changes

  /// Runs `body` while no partition can be reopened or moved. `applyLeaderChanges` and `applyIsrChanges` require it.
  func withChangeLock(_ body: () -> Void) { self.changing.withLock { _ in body() } }

  /// Publishes the partitions that were loaded at startup.
  func attach(_ topics: [HostedTopic], _ image: MetadataImage) {
    self.publish(self.cache.catalog.updated(image: image, removing: [], adding: topics), opened: topics.flatMap { $0.hostedPartitions })
    // They follow as soon as they are loaded, and what was said of their logs by now was said of partitions that nobody knew.
    for partition in self.cache.catalog.hostedPartitions where partition.hasFailed { self.withdraw(partition.key, canPass: true) }
  }

  /// Makes partitions leaders or followers, and then publishes the new image to requests. Logs are created and deleted afterwards.
  func applyLeaderChanges(_ update: MetadataUpdate) {
    let (catalog, image, delta) = (self.cache.catalog, update.image, update.delta)
    let (topics, changes, reconfigured) = (update.changedTopics, update.leaderChanges, update.reconfigured)
    lazy var defaults = self.topicSettings.topicDefaults(image)
    var hosted: [HostedTopic] = []
    // What followers ask for because of this goes out together.
    self.fetchers.inOneTurn {
      // What goes makes room first: a new topic may have the name of an old one.
      for topic in delta.removedTopics { self.delete(topic, catalog) }
      for topic in topics {
        let existing = catalog.topic(.id(topic.id))
        let isReconfigured = existing == nil || reconfigured.contains(topic.id)
        let config = isReconfigured ? self.topicSettings.topicConfig(topic.name, image, defaults) : existing?.config ?? defaults
        if let topic = self.host(topic, image, config, existing, changes[topic.id] ?? []) { hosted.append(topic) }
      }
    }
    var lingering = catalog.lingering
    lingering.follow(
      delta, from: catalog.image, to: image, now: self.node.environment.now(),
      linger: self.node.config.cluster.fencedBrokerLinger)
    self.publish(catalog.updated(image: image, removing: delta.removedTopics, adding: hosted, lingering: lingering))
    if self.logWork.commit() { self.scheduleLogWork() }
  }

  /// Tells partitions whose leaders stay of their ISR, and all of the brokers that changed.
  func applyIsrChanges(_ update: MetadataUpdate) {
    let (partitions, brokers, image) = (update.isrChanges, update.delta.changedBrokers, update.image)
    if partitions.isEmpty && brokers.isEmpty { return }
    let catalog = self.cache.catalog
    let topics = partitions.keys.compactMap { image.topic($0) }.ordered { $0.name < $1.name }
    // Not in a turn of the fetchers: these changes start no fetch, and those of other partitions would wait.
    if !brokers.isEmpty { self.tellStandings(of: brokers, image, catalog.hostedPartitions) }
    for topic in topics {
      // The objects that stand for them stay.
      if let existing = catalog.topic(.id(topic.id)) { _ = self.host(topic, image, existing.config, existing, partitions[topic.id] ?? []) }
    }
  }

  /// Carries out the changes of the topic's partitions. Returns the topic as it is now if another object has to stand for it.
  private func host(
    _ topic: TopicImage, _ image: MetadataImage, _ config: TopicConfig, _ existing: HostedTopic?, _ changed: [PartitionID]
  ) -> HostedTopic? {
    let isReconfigured = existing.map { $0.config != config } ?? true
    if let existing, isReconfigured {
      for partition in existing.hostedPartitions {
        partition.configure(self.topicSettings.settings(config), in: topic[partition.key.partition]?.partitionEpoch)
      }
    }
    var slots: [HostedTopic.Slot] = existing?.slots ?? []
    var hasOtherSlots = existing == nil
    for id in changed.ordered() {
      guard let partition = topic[id] else { continue }
      self.fetchers.turnGoesOn()
      let index = Int(id.rawValue)
      let old = index < slots.count ? slots[index] : nil
      guard let slot = self.change(TopicPartition(topic.name, id), topic.id, old, to: partition, image, config) else { continue }
      if index < slots.count { slots[index] = slot } else { slots.append(slot) }
      hasOtherSlots = true
    }
    if existing != nil, isReconfigured { self.node.events.record(.topicConfigChanged(topic: topic.name)) }
    guard isReconfigured || hasOtherSlots else { return nil }
    return HostedTopic(
      name: topic.name, id: topic.id, slots: slots, config: config, schemas: self.node.schemas.rules(for: topic.name, config))
  }

  /// Makes the partition what its image says. Returns what stands in its place from now on; nil: the same as before.
  private func change(
    _ name: TopicPartition, _ topicID: KafkaUUID, _ slot: HostedTopic.Slot?, to partition: PartitionImage, _ image: MetadataImage,
    _ config: TopicConfig
  ) -> HostedTopic.Slot? {
    let isHere = partition.isReplica(self.node.config.nodeID)
    switch slot {
    case .hosted(let hosted):
      if isHere {
        self.factory.assignRole(hosted, partition, image)
        if partition.leader == self.node.config.nodeID {
          // A new leader takes them for silent until they fetch, and thousands may begin at once.
          for node in partition.assignedReplicas where self.followerSessions.hears(node) { hosted.silenceChanged(node, isSilent: false) }
        }
        return nil
      }
      // Reassigned to others, who have all of it: nobody needs what is here. The partition goes on, and so do its clients.
      self.remove(.hosted(hosted), name, topicID, config, telling: .notLeaderOrFollower)
      return .elsewhere
    case .offline(canPass: false, past: .served) where isHere:
      // Another replica may hold the records by now, and can take over.
      self.missing.reportUnusable(TopicIDPartition(topicID, name.partition), partition, nil, hasServed: true, in: image)
      return nil
    case .pending, .offline, .held:
      // It gets its role when its log is open.
      if isHere { return nil }
      if let slot { self.remove(slot, name, topicID, config, telling: .notLeaderOrFollower) }
      return .elsewhere
    case .elsewhere, nil:
      if isHere { return self.create(name, topicID, partition, config) }
      return slot == nil ? .elsewhere : nil
    }
  }

  private func tellStandings(of brokers: some Sequence<NodeID>, _ image: MetadataImage, _ partitions: [Partition]) {
    for node in brokers where node != self.node.config.nodeID {
      // One that is not registered any more is as good as fenced.
      let standing =
        image.broker(node).map { BrokerStanding($0, in: image) } ?? BrokerStanding(node: node, brokerEpoch: .unknown, isFenced: true)
      for partition in partitions { partition.standingChanged(standing) }
    }
  }

  private func create(
    _ partition: TopicPartition, _ topicID: KafkaUUID, _ image: PartitionImage, _ config: TopicConfig
  ) -> HostedTopic.Slot {
    // An earlier topic's partition of this name is being opened, and goes when that has ended: this one is made with the next try.
    if self.reopening.withLock({ $0 == partition }) { return .offline(canPass: true) }
    let replica = PendingReplica(name: partition, topicID: topicID, assignment: image, config: config)
    self.logWork.add(.create(replica))
    return .pending(replica)
  }

  private func delete(_ topic: TopicImage, _ catalog: Catalog) {
    guard let hosted = catalog.topic(.id(topic.id)) else { return }
    for (index, slot) in hosted.slots.enumerated() {
      let name = TopicPartition(topic.name, PartitionID(Int32(index)))
      self.fetchers.turnGoesOn()
      self.remove(slot, name, topic.id, hosted.config, telling: .unknownTopicOrPartition)
    }
  }

  /// Takes a replica out of service at once, and queues the deletion of its log.
  private func remove(
    _ slot: HostedTopic.Slot, _ name: TopicPartition, _ topicID: KafkaUUID, _ config: TopicConfig, telling code: ErrorCode
  ) {
    switch slot {
    case .elsewhere: break
    case .pending(let replica): if !self.node.environment.makes(.createsCancelledReplicas) { self.logWork.cancel(replica) }
    case .hosted(let partition):
      partition.resign(code)
      partition.surroundings.directory.changed.remove(partition.key)
      self.logWork.add(.delete(partition, code))
    // What is being opened is deleted by whoever opens it.
    case .offline, .held: if self.reopening.withLock({ $0 != name }) { self.logWork.add(.deleteUnopened(name, topicID: topicID, config)) }
    }
  }

  /// - Parameter opened: the partitions that are new in `catalog`.
  private func publish(_ catalog: Catalog, opened: [Partition] = []) {
    self.cache.publish(catalog)
    for partition in opened {
      let directory = partition.surroundings.directory
      directory.changed.add(partition.key, for: .all)
      // If the directory failed while the log was being opened, `directoryFailed` did not find the partition.
      if let cause = directory.health.failure, !partition.hasFailed { partition.fail(cause, isToldOfAll: true) }
    }
  }

  // MARK: - Creating and deleting logs

  private func scheduleLogWork() {
    if !self.node.isShuttingDown, let pause = self.doubts.backgroundPause {
      _ = self.node.environment.schedule(after: pause) { self.scheduleLogWork() }
      return
    }
    self.node.environment.submit(to: .logWork) { if self.runLogWork() { self.scheduleLogWork() } }
  }

  /// Runs one batch of `logWork`, and returns whether there is more. Blocks.
  func runLogWork() -> Bool {
    var created: [(replica: PendingReplica, slot: HostedTopic.Slot)] = []
    for job in self.logWork.beginBatch() {
      switch job {
      case .create(let replica):
        if replica.isCancelled { continue }
        let slot = self.factory.slot(of: replica.name) { () throws(StorageError) in
          try self.factory.createLog(replica.name, replica.topicID, replica.assignment, replica.config)
        }
        created.append((replica, slot))
      case .delete(let partition, let code): self.remover.delete(partition, telling: code)
      case .deleteUnopened(let name, let topicID, let config): self.remover.deleteUnopened(name, topicID, config)
      }
    }
    if !created.isEmpty {
      // Before the next batch, which may need their names.
      for (replica, slot) in self.changing.withLock({ _ in self.publishCreated(created) }) {
        if case .hosted(let partition) = slot {
          self.remover.delete(partition)
        } else {
          self.remover.deleteUnopened(replica.name, replica.topicID, replica.config)
        }
      }
      self.retryOfflinePartitions()
    }
    if !self.logWork.isDeletionNext { self.remover.completeDeletions() }
    return self.logWork.endBatch()
  }

  /// Gives new partitions the role and the configuration that they have by now. Returns those that were cancelled meanwhile.
  private func publishCreated(
    _ created: [(replica: PendingReplica, slot: HostedTopic.Slot)]
  ) -> [(replica: PendingReplica, slot: HostedTopic.Slot)] {
    let catalog = self.cache.catalog
    var changed: [(topic: HostedTopic, slots: [HostedTopic.Slot])] = []
    var opened: [Partition] = []
    self.fetchers.inOneTurn {
      for (replica, slot) in created where !replica.isCancelled {
        let id = replica.name.partition
        guard let topic = catalog.topic(.id(replica.topicID)), let image = catalog.image.topic(topic.id)?[id] else { continue }
        if case .hosted(let partition) = slot {
          if topic.config != replica.config { partition.configure(self.topicSettings.settings(topic.config)) }
          self.factory.assignRole(partition, image, catalog.image)
          opened.append(partition)
        }
        let place = changed.firstIndex { $0.topic === topic } ?? changed.count
        if place == changed.count { changed.append((topic, topic.slots)) }
        changed[place].slots[Int(id.rawValue)] = slot
      }
      let topics = changed.map { $0.topic.with($0.slots) }
      self.publish(catalog.updated(image: catalog.image, removing: [], adding: topics), opened: opened)
    }
    for (topic, _) in changed { self.partitionReplaced(topic.name) }
    return created.filter { $0.replica.isCancelled }
  }

  // MARK: - Offline partitions

  // Partitions that could not be opened because the disk refused: no descriptor was left, there was no room or no permission. They are
  // tried again, less and less often, as their records are there and their clients wait.

  /// Sees to it that partitions that are offline for a reason that can pass are tried again.
  func retryOfflinePartitions() {
    if self.cache.catalog.retriablePartitions.isEmpty { return }
    guard let delay = self.offlineRetries.schedule() else { return }
    self.background.after(delay) {
      for (topicID, partition) in self.cache.catalog.retriablePartitions where !self.node.isShuttingDown { self.reopen(topicID, partition) }
      self.offlineRetries.ended(isDone: self.cache.catalog.retriablePartitions.isEmpty)
      if !self.node.isShuttingDown { self.retryOfflinePartitions() }
    }
  }

  /// A log went out of service. If that can pass, its files are between two states: opened anew, it reads how far it goes.
  func withdraw(_ key: TopicIDPartition, canPass: Bool) {
    self.background.soon {
      self.changing.withLock { _ in
        let catalog = self.cache.catalog
        guard let hosted = catalog.topic(.id(key.topicID)), case .success(let partition) = hosted.partition(key.partition),
          partition.hasFailed, !partition.surroundings.directory.health.hasFailed
        else { return }
        PartitionFlusher(partition).noteHighWatermark()
        self.offlineRetries.ended(key, partition.ending)
        if !canPass, let image = catalog.image.partition(key) {
          self.missing.reportUnusable(key, image, nil, hasServed: true, in: catalog.image)
        }
        let away = hosted.replacing(key.partition, with: .offline(canPass: canPass, past: .served))
        self.publish(catalog.updated(image: catalog.image, removing: [], adding: [away]))
      }
      if !self.node.isShuttingDown { self.retryOfflinePartitions() }
    }
  }

  /// Tries once. What fails as before is not said again. A recovery may take long, so that changes of the metadata go on meanwhile.
  private func reopen(_ topicID: KafkaUUID, _ id: PartitionID) {
    let begun = self.changing.withLock { _ -> (hosted: HostedTopic, image: PartitionImage, metadata: MetadataImage)? in
      let catalog = self.cache.catalog
      guard let hosted = catalog.topic(.id(topicID)), let image = catalog.image.topic(topicID)?[id],
        hosted.retriablePartitions.contains(id), self.isOver(TopicIDPartition(topicID, id), image)
      else { return nil }
      self.reopening.withLock { $0 = TopicPartition(hosted.name, id) }
      return (hosted, image, catalog.image)
    }
    guard let begun else { return }
    let name = TopicPartition(begun.hosted.name, id)
    let needs: LogNeeds = self.missing.needs(of: name, topicID, begun.image, after: begun.hosted.past(of: id), in: begun.metadata)
    let result = Result { () throws(StorageError) in
      try self.factory.createLog(name, topicID, begun.image, begun.hosted.config, needs)
    }
    self.endReopening(name, topicID, begun.hosted.config, opened: try? result.get()) { hosted, image in
      self.publishReopened(name, in: hosted, image, result, begun.hosted.config)
    }
  }

  /// Clears `reopening`. If the replica still belongs here, `publish` runs under the change lock. Otherwise its log is deleted. Blocks.
  private func endReopening(
    _ name: TopicPartition, _ topicID: KafkaUUID, _ config: TopicConfig, opened: Partition? = nil,
    publish: (HostedTopic, PartitionImage) -> Void = { _, _ in }
  ) {
    let isWanted = self.changing.withLock { _ in
      let catalog = self.cache.catalog
      guard let hosted = catalog.topic(.id(topicID)), let image = catalog.image.topic(topicID)?[name.partition],
        hosted.retriablePartitions.contains(name.partition)
      else { return false }
      self.reopening.withLock { $0 = nil }
      publish(hosted, image)
      return true
    }
    if isWanted { return }
    if let opened { self.remover.delete(opened) } else { self.remover.deleteUnopened(name, topicID, config) }
    self.remover.completeDeletions()
    self.changing.withLock { _ in self.reopening.withLock { $0 = nil } }
  }

  /// Whether another partition may take the place of one that was closed. If not yet, it is opened as soon as that is so.
  private func isOver(_ key: TopicIDPartition, _ image: PartitionImage) -> Bool {
    guard let wait = self.offlineRetries.wait(for: key, partitionEpoch: image.partitionEpoch, now: self.node.environment.now()) else {
      return true
    }
    if wait > .zero {
      self.background.after(wait) {
        self.offlineRetries.askedAgain(key)
        if !self.node.isShuttingDown { self.reopen(key.topicID, key.partition) }
      }
    }
    return false
  }

  /// Puts a partition that was opened in its place.
  private func publishReopened(
    _ name: TopicPartition, in hosted: HostedTopic, _ image: PartitionImage, _ result: Result<Partition, StorageError>,
    _ config: TopicConfig
  ) {
    let (catalog, id) = (self.cache.catalog, name.partition)
    let slot: HostedTopic.Slot
    var opened: [Partition] = []
    switch result {
    case .success(let partition):
      // As the metadata is now.
      if hosted.config != config { partition.configure(self.topicSettings.settings(hosted.config)) }
      if let ending = self.offlineRetries.take(partition.key) { partition.state.withLock { $0.replica.succeed(ending) } }
      self.factory.assignRole(partition, image, catalog.image)
      self.tellStandings(of: image.assignedReplicas, catalog.image, [partition])
      slot = .hosted(partition)
      opened = [partition]
    case .failure(let error):
      let hasServed: Bool = hosted.past(of: id) == .served && !error.canPass
      self.missing.reportUnusable(TopicIDPartition(hosted.id, id), image, error, hasServed: hasServed, in: catalog.image)
      if error.canPass { return }
      self.node.events.record(.partitionOffline(name, cause: error))
      slot = .offline(canPass: false, past: hosted.past(of: id))
    }
    self.publish(catalog.updated(image: catalog.image, removing: [], adding: [hosted.replacing(id, with: slot)]), opened: opened)
    self.partitionReplaced(hosted.name)
    if case .hosted = slot { self.node.events.record(.partitionBackOnline(name)) }
  }

  /// Opens the held replicas that another replica can refill now.
  func refillHeldReplicas() {
    guard self.cache.catalog.hasOfflinePartitions else { return }
    // No later than the image that names the sources, so that a source's restart cannot go unnoticed.
    let asked: MetadataImage = self.cache.catalog.image
    _ = self.release(as: .released) { _, replica, key, image in self.missing.release(replica, key, in: image) }
    self.missing.permits.ask(in: asked) { self.refillHeldReplicas() }
  }

  /// Opens these held replicas with the log that was found, or an empty one. `done` receives those that were held.
  func giveUp(_ partitions: Set<TopicPartition>, done: @escaping @Sendable ([TopicPartition]) -> Void) {
    self.node.environment.submit(to: .partitions) {
      done(self.release(as: .givenUp) { name, _, _, _ in partitions.contains(name) && self.missing.giveUpStart(of: name) })
    }
  }

  private func release(
    as past: ReplicaPast, where isChosen: (TopicPartition, HeldReplica, TopicIDPartition, MetadataImage) -> Bool
  ) -> [TopicPartition] {
    let released = self.changing.withLock { _ -> [(topicID: KafkaUUID, name: TopicPartition)] in
      let catalog = self.cache.catalog
      var (released, topics, isAnyLeft): ([(topicID: KafkaUUID, name: TopicPartition)], [HostedTopic], Bool) = ([], [], false)
      for topic in catalog.topicsWithOfflinePartitions {
        var slots = topic.slots
        let countBefore = released.count
        for (id, replica) in topic.heldReplicas {
          let name = TopicPartition(topic.name, id)
          guard isChosen(name, replica, TopicIDPartition(topic.id, id), catalog.image) else {
            isAnyLeft = true
            continue
          }
          slots[Int(id.rawValue)] = .offline(canPass: true, past: past)
          released.append((topic.id, name))
        }
        if released.count > countBefore { topics.append(topic.with(slots)) }
      }
      if !isAnyLeft { self.directories.forgetReplaced() }
      if !topics.isEmpty { self.publish(catalog.updated(image: catalog.image, removing: [], adding: topics)) }
      return released
    }
    if released.isEmpty { return [] }
    self.background.soon {
      for (topicID, name) in released where !self.node.isShuttingDown { self.reopen(topicID, name.partition) }
      if !self.node.isShuttingDown { self.retryOfflinePartitions() }
    }
    return released.map { $0.name }
  }

  // MARK: - Log directories

  /// What lies in the directory is lost to this broker, and the controller lets others lead it. Without the metadata log, or any directory
  /// at all, the broker is of no use: as Kafka's, the process ends, once the controller knows.
  ///
  /// - Returns: whether the broker must stop.
  func directoryFailed(_ directory: ServedDirectory, _ cause: StorageError) -> Bool {
    self.node.events.record(.logDirectoryFailed(path: directory.path, cause: cause))
    let isTheEnd = directory === self.directories.metadata || self.directories.forPartitions.allSatisfy { $0.health.hasFailed }
    // Nothing is acknowledged on top of what may be lost, in any log of it.
    for partition in self.cache.catalog.hostedPartitions where isTheEnd || partition.surroundings.directory === directory {
      partition.fail(cause, isToldOfAll: true)
    }
    return isTheEnd
  }

  /// The metadata says so before the log is deleted.
  func isUnassigned(_ partition: Partition) -> Bool {
    self.cache.catalog.image.topic(partition.topicID)?[partition.key.partition]?.isReplica(self.node.config.nodeID) != true
  }

  func isDirectoryUnreported(_ partition: Partition) -> Bool { self.factory.directoryAssignments.isPending(partition.key) }

  /// Closes a partition, completes its copy, and opens it there; where it was, if that fails. Blocks: on the background lane.
  func relocate(
    _ partition: Partition, to target: ServedDirectory, _ copy: PartitionCopy, wasCut: () -> Bool
  ) -> Result<Void, StorageError> {
    let name = partition.topicPartition
    let config = self.changing.withLock { _ -> TopicConfig? in
      let catalog = self.cache.catalog
      guard !self.node.isShuttingDown, let hosted = catalog.topic(.id(partition.topicID)),
        case .success(let current) = hosted.partition(name.partition), current === partition
      else { return nil }
      self.reopening.withLock { $0 = name }
      let away = hosted.replacing(name.partition, with: .offline(canPass: true, past: .served))
      self.publish(catalog.updated(image: catalog.image, removing: [], adding: [away]))
      // It misses the leader changes from here on.
      partition.resign(.notLeaderOrFollower)
      self.partitionReplaced(name.topic)
      return hosted.config
    }
    guard let config else { return .failure(.notFound(path: partition.surroundings.directory.store.directory(of: name))) }
    let old = partition.surroundings.directory.store
    var (result, diskFailure): (Result<Void, StorageError>, StorageError?) = (.success(()), nil)
    do throws(StorageError) {
      let highWatermark = partition.highWatermark
      defer { self.offlineRetries.ended(partition.key, partition.ending) }
      try partition.close(isToMove: true)
      old.noteHighWatermark(highWatermark, of: name)
      if wasCut() { throw .offline(path: name.description, reason: "it was truncated during the move") }
      // Whosever it is: in the target it would be given this log's checkpoints.
      try self.strays.setTwinsAside(of: name, in: partition.surroundings.directory) { _ in false }
      try copy.finish()
      // Of two logs a start takes the one that the controller knows of. That is the old one until it is told, so that has to be gone for
      // good before anything is written to the new one.
      let removal = old.removal(of: name, id: self.node.randomID(), delay: config.fileDeleteDelay)
      do throws(StorageError) {
        if let error = try removal.mark() {
          self.node.events.record(.backgroundWorkFailed(what: "removing the checkpoints of \(name)", cause: error))
        }
      } catch {
        try copy.withdraw()
        throw error
      }
      do throws(StorageError) { try removal.sync() } catch {
        // The next start may find either log. They stay equal, because the replica is offline with its old directory until then.
        partition.surroundings.directory.health.fail(error)
        throw error
      }
      self.directories.settle(name, in: target)
      self.factory.directoryAssignments.noteMove(of: partition.key, from: partition.surroundings.directory.id, to: target.id)
      self.remover.remove(removal)
    } catch {
      result = .failure(error)
      // What was appended last may be in memory only, and the log is opened again as one that was closed in good order.
      do throws(StorageError) {
        try old.syncEverything()
        // Its log start offset then counts as stored.
        if !partition.surroundings.directory.health.hasFailed { try old.writeCheckpoints() }
      } catch { diskFailure = error }
    }
    self.endReopening(name, partition.topicID, config)
    // Without the lock: the controller, which is told, may be in this process and have news for this very broker.
    if let diskFailure { partition.surroundings.directory.health.report(diskFailure, of: partition.key) }
    if self.node.isShuttingDown { return result }
    self.reopen(after: partition)
    self.retryOfflinePartitions()
    if case .success = result { self.node.events.record(.replicaMoved(name, logDirectory: target.path)) }
    return result
  }

  /// Where another thread is still carrying out what the closed partition asked for, it would have that fetched in the new one's place.
  private func reopen(after partition: Partition) {
    if self.node.isShuttingDown { return }
    if partition.isDelivering {
      return self.background.after(.milliseconds(10)) { self.reopen(after: partition) }
    }
    self.reopen(partition.topicID, partition.topicPartition.partition)
  }
}
