import ConfigCore
import Model

/// A broker says that it is there, with a new incarnation or with new facts about the present one. A new incarnation is fenced until it
/// has read its own registration (`BrokerHeartbeat`).
///
/// As long as the incarnation that is registered may be alive, no other is taken under its id. A broker that comes back leaves every ISR,
/// since it has to catch up; without proof that it has all it had it leaves the ELR too (KIP-966). That is the broker epoch it stopped with
/// in good order. For topics with `flush.policy=fsync` the one since which it synced whatever counted will do, too. But that says nothing
/// of a disk that was damaged, or is an old copy: such a replica leads only after its log was compared with others.
public struct RegisterBroker: ControllerRequest {
  public var clusterID: String
  public var nodeID: NodeID
  public var incarnationID: KafkaUUID
  public var endpoints: [Listener]
  public var features: [BrokerRegistration.FeatureRange]
  public var rack: String?
  public var logDirectories: [KafkaUUID]
  /// The epoch the broker had when it last shut down cleanly; `.unknown` if it did not. If it is the epoch of its last
  /// registration, then nothing it ever acknowledged can be missing from its logs (KIP-966).
  public var previousEpoch: BrokerEpoch
  /// The epoch of the registration since which nothing counted as written, by the broker's own default `flush.policy`, before it was
  /// synced; `.unknown` if there is none.
  public var syncedEpoch: BrokerEpoch
  /// The topics for which it counted unsynced records all the same, whatever their policy is by now.
  public var unsyncedTopics: Set<KafkaUUID> = []
  /// Empty if the broker keeps none, as Kafka and earlier releases do.
  public var directoryGenerations: [DirectoryGeneration] = []
  public var floatingAddress: FloatingAddress?

  public init(
    clusterID: String, nodeID: NodeID, incarnationID: KafkaUUID, endpoints: [Listener],
    features: [BrokerRegistration.FeatureRange] = SupportedFeatures.all,
    rack: String? = nil, logDirectories: [KafkaUUID], previousEpoch: BrokerEpoch, syncedEpoch: BrokerEpoch = .unknown
  ) {
    self.clusterID = clusterID
    self.nodeID = nodeID
    self.incarnationID = incarnationID
    self.endpoints = endpoints
    self.features = features
    self.rack = rack
    self.logDirectories = logDirectories
    self.previousEpoch = previousEpoch
    self.syncedEpoch = syncedEpoch
  }

  /// The broker's epoch, which it must name in everything it asks of the controller.
  public typealias Response = BrokerEpoch

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<BrokerEpoch> {
    try self.validate(on: state)
    let existing = state.image.broker(self.nodeID)
    let isSameIncarnation = existing?.incarnationID == self.incarnationID
    var registration = BrokerRegistration(
      nodeID: self.nodeID, incarnationID: self.incarnationID, epoch: BrokerEpoch(nextOffset.rawValue), endpoints: self.endpoints,
      features: self.features, rack: self.rack, logDirectories: self.logDirectories)
    if let existing, !self.directoryGenerations.isEmpty {
      registration.logDirectories = self.logDirectories.map { self.registeredID(of: $0, after: existing) }
      registration.directoryGenerations = existing.directoryGenerations
    }
    if let address = self.floatingAddress {
      // An heir keeps it while this broker loads its logs.
      let isKept: Bool = existing?.floating?.address == address && (isSameIncarnation || existing?.floating?.holder != self.nodeID)
      registration.floating = isKept ? existing?.floating : AddressPlacement(address, holder: self.nodeID, version: nextOffset.rawValue)
      if let old = state.orphanedAddresses[self.nodeID], old.address == address, state.image.broker(old.holder)?.isFenced == false {
        registration.floating = AddressPlacement(address, holder: old.holder, version: nextOffset.rawValue, phase: .releasing)
      }
    }
    if registration.isKafka { try state.image.checkKafkaMayRegister() }
    if let existing, isSameIncarnation {
      registration.epoch = existing.epoch
      registration.isFenced = existing.isFenced
      registration.isInControlledShutdown = existing.isInControlledShutdown
      return Decision([.registerBroker(registration)], existing.epoch)
    }
    // The registration comes last: a controller that finds only a part of this has the rest still to do. Its epoch is the offset of the
    // first record, which is greater than any before.
    let start: BrokerStart = BrokerStart(node: self.nodeID, incarnationID: self.incarnationID)
    let closing: [MetadataChange] = state.records(of: BucketHistory(starts: [start])) + [.registerBroker(registration)]
    guard let existing, !mutates(state.mutant, .registrationKeepsSync) else {
      return Decision(closing, registration.epoch, isDivisible: true)
    }
    let isClean = self.previousEpoch == existing.epoch
    let sets = state.index.leadersFirst([self.nodeID]) + (isClean ? [] : [state.index.eligible(self.nodeID)])
    let replaced: ReplacedDisks? = ReplacedDisks(of: existing, by: registration.logDirectories)
    let visited: [PartitionSet] = sets + (replaced == nil ? [] : [state.index.assigned(self.nodeID)])
    let sweep = PartitionSweep(visited, closing: closing) { [registration] partitions, state in
      let held: [TopicIDPartition] = replaced == nil ? partitions : partitions.filter { id in sets.contains { $0.contains(id) } }
      let records: [MetadataChange] = self.leave(held, of: existing, for: registration, isClean: isClean, on: state)
      return replaced?.assign(partitions, in: records, state.image) ?? records
    }
    return Decision(sweep, registration.epoch, on: state)
  }

  /// An old copy is registered as another directory. It then leads nothing until it has caught up, or the operator accepts it.
  private func registeredID(of directory: KafkaUUID, after existing: BrokerRegistration) -> KafkaUUID {
    let newID = DirectoryGeneration.idOfOldCopy(of: directory, incarnation: self.incarnationID)
    // A repeated request can be older than the generations that its broker has reported since.
    if existing.incarnationID == self.incarnationID { return existing.logDirectories.contains(newID) ? newID : directory }
    let isOldCopy = self.directoryGenerations.generation(of: directory) < existing.directoryGenerations.generation(of: directory)
    return isOldCopy ? newID : directory
  }

  private func validate(on state: ControllerMachine) throws(ApiError) {
    if self.clusterID != state.image.clusterID {
      throw ApiError(.inconsistentClusterId, "Expected cluster id \(state.image.clusterID), but the broker has \(self.clusterID).")
    }
    if let existing = state.image.broker(self.nodeID), existing.incarnationID != self.incarnationID,
      state.sessions.isLive(self.nodeID, existing.epoch) || (!existing.isFenced && state.sessions.isWaiting),
      !mutates(state.mutant, .duplicateBrokerIsTaken)
    {
      throw ApiError(.duplicateBrokerRegistration, "Broker \(self.nodeID) is registered by another process, which may be alive.")
    }
    if self.nodeID < NodeID(0) { throw ApiError(.invalidRegistration, "Broker id \(self.nodeID) must not be negative.") }
    if self.endpoints.isEmpty { throw ApiError(.invalidRegistration, "A broker needs at least one listener.") }
    if let ip = self.floatingAddress?.ip, let owner = state.image.brokers.first(where: { $0.floating?.address.ip == ip }),
      owner.nodeID != self.nodeID
    {
      throw ApiError(.invalidRegistration, "Floating address \(ip) belongs to broker \(owner.nodeID).")
    }
    try RackAdmission.check(self.rack, of: self.nodeID, on: state)
    if self.logDirectories.isEmpty { throw ApiError(.invalidRegistration, "A broker needs at least one log directory.") }
    for (index, directory) in self.logDirectories.enumerated() {
      if directory.isReservedDirectory { throw ApiError(.invalidRegistration, "Log directory id \(directory) is reserved.") }
      if self.logDirectories[..<index].contains(directory) {
        throw ApiError(.invalidRegistration, "Duplicate log directory id \(directory).")
      }
      if let owner = state.image.brokers.first(where: { $0.nodeID != self.nodeID && $0.logDirectories.contains(directory) }) {
        throw ApiError(.invalidRegistration, "Log directory \(directory) belongs to broker \(owner.nodeID).")
      }
    }
    for feature in state.image.features {
      guard let range = self.features.first(where: { $0.name == feature.name }), range.versions.contains(feature.level) else {
        throw ApiError(
          .unsupportedVersion, "The cluster runs with \(feature.name) at level \(feature.level), which this broker does not support.")
      }
    }
    // A feature that is off is at level 0. The level of kraft.version is not in the metadata.
    for range in self.features where range.name != KRaftVersion.feature && state.image.featureLevel(range.name) == nil {
      if !range.versions.contains(0) {
        throw ApiError(.unsupportedVersion, "This broker requires \(range.name), which is not enabled in the cluster.")
      }
    }
  }

  /// What becomes of the partitions of the previous incarnation.
  ///
  /// Where it is the only replica nobody else can have anything: it goes on leading, after an orderly stop in the same leader epoch, else
  /// in a new one, by which clients learn that records after the last sync may be gone. Without its log directory it leads nothing.
  private func leave(
    _ partitions: [TopicIDPartition], of existing: BrokerRegistration, for new: BrokerRegistration, isClean: Bool,
    on state: ControllerMachine
  ) -> [MetadataChange] {
    var records: [MetadataChange] = []
    var others: [TopicIDPartition] = []
    let hasDisks: Bool = ReplacedDisks(of: existing, by: new.logDirectories) == nil
    for id in partitions {
      guard let partition = state.image.partition(id) else { continue }
      let hasDirectory = hasDisks && partition.directory(of: self.nodeID).isAmong(new.logDirectories)
      if partition.assignedReplicas != [self.nodeID] || partition.leader != self.nodeID || !hasDirectory {
        others.append(id)
      } else if !isClean {
        var change = PartitionChange()
        change.leader = self.nodeID
        change.reason = .uncleanShutdown
        if partition.leaderRecoveryState == .recovering { change.electedLogStart = partition.electedLogStart }
        // Another broker, even an unregistered one, may have been a replica and have the records that this one has lost.
        let isWhole: Bool = self.syncedEpoch == existing.epoch && self.syncs(id.topicID, on: state)
        if !isWhole { change.leaderRecoveryState = .recovering }
        records.append(.partitionChange(id, change))
      }
    }
    var planner = PartitionPlanner(state)
    // Where nobody leads it has missed nothing, and no ELR would remember it.
    if isClean, !state.keepsEligible { others.removeAll { state.image.partition($0)?.hasLeader == false } }
    if isClean { return records + planner.remove(self.nodeID, from: others, .brokerRestarted) }
    // Kafka brokers cannot take part in a log comparison, and a Kafka controller would elect the replica without one.
    let isMixed: Bool = state.image.hasKafkaBrokers || state.sessions.hasKafkaVoters
    let isSynced = self.syncedEpoch == existing.epoch && state.keepsEligible && !isMixed
    var (whole, torn): ([TopicIDPartition], [TopicIDPartition]) = ([], [])
    for id in others {
      // One that waits for a comparison has not been in sync since it vouched last. It may have died before it could note its new epoch.
      let hasVouched = self.syncedEpoch != .unknown && state.image.partition(id)?.unconfirmedReplicas.contains(self.nodeID) == true
      if (isSynced || hasVouched) && self.syncs(id.topicID, on: state) { whole.append(id) } else { torn.append(id) }
    }
    return records + planner.remove([self.nodeID], from: whole, .uncleanShutdown, unconfirmed: self.nodeID)
      + planner.remove(self.nodeID, from: torn, .uncleanShutdown, isUnclean: true)
  }

  /// Whether the topic's records count only once they are synced, on a broker where that is the default.
  private func syncs(_ topic: KafkaUUID, on state: ControllerMachine) -> Bool {
    if self.unsyncedTopics.contains(topic), !mutates(state.mutant, .ignoresUnsyncedTopics) { return false }
    let image = state.image
    let resources = [image.topic(topic).map { .topic($0.name) }, ConfigResource.broker(self.nodeID), .defaultBroker].compactMap { $0 }
    let policy = resources.lazy.compactMap { image.configs(of: $0)[Keys.topic.flushPolicy.name] }.first
    return (policy ?? "fsync") == "fsync" || mutates(state.mutant, .unsyncedStaysEligible)
  }
}

/// A broker has caught up with the metadata and may lead and be shown to clients.
public struct UnfenceBroker: ControllerRequest {
  public var nodeID: NodeID
  public var epoch: BrokerEpoch
  public init(nodeID: NodeID, epoch: BrokerEpoch) { (self.nodeID, self.epoch) = (nodeID, epoch) }
  public typealias Response = Void

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    let registration = try checkedBroker(self.nodeID, self.epoch, in: state.image)
    if !registration.isFenced { return Decision([], ()) }
    return unfencing(registration, on: state)
  }
}

/// The registration of the broker that claims `epoch`, if that is its present one. As Kafka says it, the epoch of a broker that was
/// forgotten is stale too: it must register anew.
func checkedBroker(_ id: NodeID, _ epoch: BrokerEpoch, in image: MetadataImage) throws(ApiError) -> BrokerRegistration {
  guard let registration = image.broker(id) else {
    throw ApiError(.staleBrokerEpoch, "Broker \(id) is not registered.")
  }
  if registration.epoch != epoch {
    throw ApiError(.staleBrokerEpoch, "Broker \(id) has epoch \(registration.epoch), but the request has epoch \(epoch).")
  }
  return registration
}
