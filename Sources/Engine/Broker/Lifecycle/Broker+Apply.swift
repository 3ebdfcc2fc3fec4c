import Base
import Controller
import Environment
import LogCore
import Metadata
import Model
import Replication
import Storage
import Synchronization

// Follows the metadata: partitions come, change and go as the committed image says. One change at a time, on the lane of partitions
// (`MetadataSubscription`).
extension Broker {
  /// Blocks: never on the control thread or an event loop.
  public func apply(_ image: MetadataImage, _ delta: MetadataDelta) {
    let old = self.catalog.image
    self.changing.withLock { _ in self.change(to: image, delta) }
    for peers in [self.markerPeers, self.verificationPeers] { peers.follow(delta.changedBrokers, from: old, to: image) }
    self.handoverChanged()
    self.retryOfflinePartitions()
  }

  /// What did not change costs nothing, but for a change of a broker, which every partition is told of.
  ///
  /// Where only the ISR is another it can wait a moment: when a broker dies there may be thousands of those, and as many partitions whose
  /// new leaders clients look for.
  private func change(to image: MetadataImage, _ delta: MetadataDelta) {
    let catalog = self.catalog
    if !delta.changedBrokers.isEmpty { self.fetchers.update(image.brokers, listener: self.config.interBrokerListenerName) }
    if delta.changedConfigs.contains(where: { self.concernsThisBroker($0) }) {
      self.limitReplication(image)
      self.rewriter.configure(self.configLayers(image))
    }
    var changes: [KafkaUUID: [PartitionID]] = [:]
    var led: [KafkaUUID: [PartitionID]] = [:]
    for partition in delta.changedPartitions {
      if Self.isLed(partition, in: image, asIn: catalog.image) {
        led[partition.topicID, default: []].append(partition.partition)
      } else {
        changes[partition.topicID, default: []].append(partition.partition)
      }
    }
    let reconfigured = self.reconfiguredTopics(image, delta)
    lazy var defaults = self.topicDefaults(image)
    let touched = Set(changes.keys).union(delta.createdTopics).union(reconfigured)
    let topics = touched.compactMap { image.topic($0) }.ordered { $0.name < $1.name }
    var hosted: [HostedTopic<Env>] = []
    // What followers ask for because of this goes out together.
    self.fetchers.inOneTurn {
      // What goes makes room first: a new topic may have the name of an old one.
      for topic in delta.removedTopics { self.delete(topic, catalog) }
      for topic in topics {
        let existing = catalog.topic(.id(topic.id))
        let isReconfigured = existing == nil || reconfigured.contains(topic.id)
        let config = isReconfigured ? self.topicConfig(topic.name, image, defaults) : existing?.config ?? defaults
        if let topic = self.host(topic, image, config, existing, changes[topic.id] ?? []) { hosted.append(topic) }
      }
    }
    var lingering = catalog.lingering
    lingering.follow(
      delta.changedBrokers, from: catalog.image, to: image, now: self.environment.now(), linger: self.config.cluster.fencedBrokerLinger)
    self.publish(catalog.updated(image: image, removing: delta.removedTopics, adding: hosted, lingering: lingering))
    if !delta.createdTopics.isEmpty || !delta.removedTopics.isEmpty || topics.contains(where: { catalog.hasOtherPartitions(than: $0) })
      || delta.changedConfigs.contains(where: { $0.kind == .group })
    {
      self.groups.topicsChanged(image)
    }
    if !delta.removedTopics.isEmpty {
      for coordinator in self.groups.coordinators.all { coordinator.topicsDeleted(delta.removedTopics.map { $0.name }) }
    }
    self.followCoordinators(Set(topics.map { $0.name } + delta.removedTopics.map { $0.name }))
    self.doubts.settled(delta.changedBrokers)
    self.changeInSync(led, delta.changedBrokers, image)
  }

  /// Whether the partition is new to nobody, and led by the same broker in the same epoch.
  private static func isLed(_ id: TopicIDPartition, in image: MetadataImage, asIn old: MetadataImage) -> Bool {
    guard let before = old.partition(id), let after = image.partition(id) else { return false }
    return before.leaderEpoch == after.leaderEpoch && before.assignedReplicas == after.assignedReplicas
      && before.directories == after.directories
  }

  /// Tells partitions whose leaders stay of their ISR, and all of the brokers that changed.
  private func changeInSync(_ partitions: [KafkaUUID: [PartitionID]], _ brokers: UniqueList<NodeID>, _ image: MetadataImage) {
    if partitions.isEmpty && brokers.isEmpty { return }
    let catalog = self.catalog
    let topics = partitions.keys.compactMap { image.topic($0) }.ordered { $0.name < $1.name }
    self.fetchers.inOneTurn {
      // Not even looked for where nobody has to be told.
      if !brokers.isEmpty { self.tellStandings(of: brokers, image, catalog.hostedPartitions) }
      for topic in topics {
        // The objects that stand for them stay.
        if let existing = catalog.topic(.id(topic.id)) {
          _ = self.host(topic, image, existing.config, existing, partitions[topic.id] ?? [])
        }
      }
    }
    self.followCoordinators(Set(topics.map { $0.name }))
  }

  /// - Parameter topics: that changed, or are gone.
  private func followCoordinators(_ topics: Set<String>) {
    if topics.contains(Self.offsetsTopic) { self.followGroups() }
    if topics.contains(Self.transactionsTopic) { self.followTransactions() }
  }

  /// Topics whose configuration may be another now.
  private func reconfiguredTopics(_ image: MetadataImage, _ delta: MetadataDelta) -> Set<KafkaUUID> {
    var topics: Set<KafkaUUID> = []
    for resource in delta.changedConfigs {
      switch resource.kind {
      case .topic:
        if let id = image.topicID(resource.name) { topics.insert(id) }
      case .broker where self.concernsThisBroker(resource):
        // Any topic may inherit it.
        topics.formUnion(image.topicsByName.map { $0.id })
      case .broker, .brokerLogger, .clientMetrics, .group: break
      }
    }
    return topics
  }

  private func concernsThisBroker(_ resource: ConfigResource) -> Bool {
    resource.kind == .broker && (resource.name.isEmpty || Int32(resource.name) == self.config.nodeID.rawValue)
  }

  /// Carries out the changes of the topic's partitions. Returns the topic as it is now if another object has to stand for it.
  private func host(
    _ topic: TopicImage, _ image: MetadataImage, _ config: TopicConfig, _ existing: HostedTopic<Env>?, _ changed: [PartitionID]
  ) -> HostedTopic<Env>? {
    let isReconfigured = existing.map { $0.config != config } ?? true
    if let existing, isReconfigured { for partition in existing.hostedPartitions { partition.configure(self.settings(config)) } }
    var slots: [HostedTopic<Env>.Slot] = existing?.slots ?? []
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
    if existing != nil, isReconfigured { self.events.record(.topicConfigChanged(topic: topic.name)) }
    return isReconfigured || hasOtherSlots ? HostedTopic(name: topic.name, id: topic.id, slots: slots, config: config) : nil
  }

  /// Makes the partition what its image says. Returns what stands in its place from now on; nil: the same as before.
  private func change(
    _ name: TopicPartition, _ topicID: KafkaUUID, _ slot: HostedTopic<Env>.Slot?, to partition: PartitionImage, _ image: MetadataImage,
    _ config: TopicConfig
  ) -> HostedTopic<Env>.Slot? {
    let isHere = partition.isReplica(self.config.nodeID)
    switch slot {
    case .hosted(let hosted):
      if isHere {
        hosted.apply(partition) { self.standings(of: partition, image) }
        if partition.leader == self.config.nodeID {
          // A new leader takes them for silent until they fetch, and thousands may begin at once.
          for node in partition.assignedReplicas where self.followerSessions.hears(node) { hosted.silenceChanged(node, isSilent: false) }
        }
        self.tellDirectory(of: hosted, partition)
        return nil
      }
      // Reassigned to others, who have all of it: nobody needs what is here. The partition goes on, and so do its clients.
      self.delete(hosted, telling: .notLeaderOrFollower)
      return .elsewhere
    case .offline:
      if isHere { return nil }
      if self.reopening.withLock({ $0 != name }) { self.deleteUnopened(name, topicID, config) }
      return .elsewhere
    case .elsewhere, nil:
      if isHere { return self.create(name, topicID, partition, image, config) }
      return slot == nil ? .elsewhere : nil
    }
  }

  // MARK: - Brokers

  /// Where the brokers with a replica of the partition stand, for its leader.
  func standings(of partition: PartitionImage, _ image: MetadataImage) -> [BrokerStanding] {
    partition.assignedReplicas.compactMap { image.broker($0) }.map { BrokerStanding($0) }
  }

  func tellStandings(of brokers: some Sequence<NodeID>, _ image: MetadataImage, _ partitions: [Partition<Env>]) {
    for node in brokers where node != self.config.nodeID {
      // One that is not registered any more is as good as fenced.
      let standing = image.broker(node).map { BrokerStanding($0) } ?? BrokerStanding(node: node, brokerEpoch: .unknown, isFenced: true)
      for partition in partitions { partition.standingChanged(standing) }
    }
  }

  // MARK: - Partitions

  func create(
    _ partition: TopicPartition, _ topicID: KafkaUUID, _ image: PartitionImage, _ metadata: MetadataImage, _ config: TopicConfig
  ) -> HostedTopic<Env>.Slot {
    // An earlier topic's partition of this name is being opened, and goes when that has ended: this one is made with the next try.
    if self.reopening.withLock({ $0 == partition }) { return .offline(canPass: true) }
    return self.slot(of: partition) { () throws(StorageError) in try self.createLog(partition, topicID, image, metadata, config) }
  }

  /// The partition that `open` puts into service, or the place of one that is out of it.
  func slot(of partition: TopicPartition, _ open: () throws(StorageError) -> Partition<Env>) -> HostedTopic<Env>.Slot {
    do throws(StorageError) { return .hosted(try open()) } catch {
      self.events.record(.partitionOffline(partition, cause: error))
      return .offline(canPass: error.canPass)
    }
  }

  /// Makes a partition's log and begins to serve it. What an earlier topic of this name left is set aside.
  func createLog(
    _ partition: TopicPartition, _ topicID: KafkaUUID, _ image: PartitionImage, _ metadata: MetadataImage, _ config: TopicConfig
  ) throws(StorageError) -> Partition<Env> {
    let settings = self.settings(config)
    let assigned = image.directory(of: self.config.nodeID)
    if let loss = self.directories.loss(of: partition, assigned: assigned) { throw loss }
    let directory = self.directories.home(of: partition, assigned: assigned)
    if let cause = directory.health.failure {
      throw .offline(path: directory.store.directory(of: partition), reason: "its log directory failed: \(cause)")
    }
    try self.requireNoLogInFailedDirectory(partition, image, home: directory)
    try self.setTwinsAside(of: partition, topicID, in: directory, assigned: assigned)
    func create() throws(StorageError) -> PartitionLog<Env.Disk> {
      try PartitionLog.create(
        in: directory.store, topicPartition: partition, topicID: topicID, config: settings.log, now: self.environment.wallClock())
    }
    let log: PartitionLog<Env.Disk>
    do throws(StorageError) { log = try create() } catch {
      guard case .alreadyExists = error else { throw error }
      guard let objection = try Self.objection(to: partition, in: directory, of: topicID) else {
        // Its own: the replica was here before, and its log goes on.
        return try self.loadLog(partition, topicID, image, metadata, config)
      }
      do throws(DiskError) { try self.setAside(partition, in: directory, reason: objection) } catch { throw .disk(error) }
      log = try create()
    }
    self.events.record(.partitionCreated(partition, topicID: topicID))
    return self.serve(log, in: directory, topicID, image, metadata, settings, highWatermark: nil)
  }

  /// Puts a log into service as the image says.
  func serve(
    _ log: PartitionLog<Env.Disk>, in directory: ServedDirectory<Env>, _ topicID: KafkaUUID, _ image: PartitionImage,
    _ metadata: MetadataImage, _ settings: PartitionSettings, highWatermark: Offset?
  ) -> Partition<Env> {
    // Loaded here, on a lane, so that no produce or fetch has to. If it fails, the first request that needs it tries again and reports why.
    var log = log
    _ = try? log.producerTable()
    let partition = Partition(
      topicID: topicID, log: log, image: image, settings: settings, checkpointedHighWatermark: highWatermark,
      surroundings: self.surroundings(directory))
    partition.apply(image) { self.standings(of: image, metadata) }
    self.tellDirectory(of: partition, image)
    return partition
  }

  /// Sees to it that the controller knows where the partition lies.
  private func tellDirectory(of partition: Partition<Env>, _ image: PartitionImage) {
    let (known, own) = (image.directory(of: self.config.nodeID), partition.surroundings.directory.id)
    // Of a broker with one directory there is nothing to know.
    guard known != own, known != .zero || self.directories.forPartitions.count > 1 else { return }
    self.directoryAssignments.tell(partition.key, isIn: own)
  }

  private func surroundings(_ directory: ServedDirectory<Env>) -> PartitionSurroundings<Env> {
    PartitionSurroundings(
      node: self.config.nodeID, environment: self.environment, directory: directory, deadlines: self.deadlines, lease: self.lease,
      leaseWaits: self.leaseWaits, proposals: self.proposals, fetchers: self.fetchers, leaderThrottle: self.leaderThrottle,
      scrubber: self.scrubber, events: self.events)
  }

  private func delete(_ topic: TopicImage, _ catalog: Catalog<Env>) {
    guard let hosted = catalog.topic(.id(topic.id)) else { return }
    for (index, slot) in hosted.slots.enumerated() {
      let name = TopicPartition(topic.name, PartitionID(Int32(index)))
      self.fetchers.turnGoesOn()
      switch slot {
      case .elsewhere: continue
      case .hosted(let partition): self.delete(partition)
      // What is being opened is deleted by whoever opens it.
      case .offline: if self.reopening.withLock({ $0 != name }) { self.deleteUnopened(name, topic.id, hosted.config) }
      }
    }
  }

  func delete(_ partition: Partition<Env>, telling code: ErrorCode = .unknownTopicOrPartition) {
    self.delete(partition.topicPartition, partition.topicID) { () throws(StorageError) in
      try partition.delete(id: self.randomID(), telling: code)
    }
  }

  /// Deletes a partition whose log could not be opened, if what lies there is the topic's.
  func deleteUnopened(_ name: TopicPartition, _ topicID: KafkaUUID, _ config: TopicConfig) {
    let store = self.directories.home(of: name).store
    self.delete(name, topicID) { () throws(StorageError) in
      do throws(DiskError) {
        if try self.environment.disk.kind(of: store.directory(of: name)) == nil { return nil }
      } catch {
        throw .disk(error)
      }
      if let stored = try store.topicID(of: name), stored != topicID { return nil }
      let removal = store.removal(of: name, id: self.randomID(), delay: config.fileDeleteDelay)
      try removal.mark(writesCheckpoints: false)
      return removal
    }
  }

  private func delete(
    _ name: TopicPartition, _ topicID: KafkaUUID, _ mark: () throws(StorageError) -> DirectoryRemoval<Env.Disk>?
  ) {
    let home = self.directories.home(of: name)
    do throws(StorageError) {
      let removal = try mark()
      self.directories.forget(name)
      guard let removal else { return }
      home.noteRename()
      self.events.record(.partitionDeleted(name, topicID: topicID))
      self.remove(removal)
      // Leader changes queue behind a deletion, so it syncs nothing. The first of these writes covers all partitions deleted so far.
      self.background.soon {
        do throws(StorageError) { try home.store.writeCheckpoints() } catch {
          self.events.record(.backgroundWorkFailed(what: "removing the checkpoints of \(name)", cause: error))
        }
      }
    } catch {
      // A directory that belongs to no topic is set aside by the next start, or when one of this name is made. A replica that comes
      // back goes on with it where it is: anywhere else it would have to wait for the rename that has just failed.
      if home.health.hasFailed { self.directories.forget(name) }
      self.events.record(.backgroundWorkFailed(what: "deleting \(name)", cause: error))
    }
  }

  // MARK: - Configuration

  /// What topics without overrides get. Values set while running were checked by the controller, those of the start by `open`.
  func topicDefaults(_ image: MetadataImage) -> TopicConfig {
    (try? self.configLayers(image).topicDefaults(checksRelations: false)) ?? self.config.topicDefaults
  }

  func topicConfig(_ name: String, _ image: MetadataImage, _ defaults: TopicConfig) -> TopicConfig {
    let overrides = image.configs(of: .topic(name))
    if overrides.isEmpty { return defaults }
    var problems: [ConfigError] = []
    let config = TopicConfig(overrides: overrides, over: defaults, problems: &problems)
    for problem in problems { self.events.record(.topicConfigIgnored(topic: name, problem)) }
    return config
  }

  func settings(_ config: TopicConfig) -> PartitionSettings {
    let jitterMax = min(config.segmentJitter, config.segmentAge).wholeMilliseconds
    let jitter = jitterMax > 0 ? Int64(self.environment.entropy() % UInt64(jitterMax)) : 0
    return PartitionSettings(
      log: LogConfig(config, segmentJitter: .milliseconds(jitter), producerIDExpiration: self.config.producerIDExpiration),
      leader: self.leaderSettings(config), follower: self.followerSettings(config), flushInterval: config.flushInterval,
      throttledLeaders: config.throttledLeaders, throttledFollowers: config.throttledFollowers)
  }

  func randomID() -> KafkaUUID {
    var generator = SeededGenerator(seed: self.environment.entropy())
    return KafkaUUID.random(using: &generator)
  }
}
