import ConfigCore
import Model

/// Sets feature levels, all or none (KIP-584). Every registered broker and controller must support what is set.
public struct UpdateFeatures: RetriableRequest {
  /// The numbers are Kafka's.
  public enum UpgradeType: Int8, Sendable, Hashable { case upgrade = 1, safeDowngrade = 2, unsafeDowngrade = 3 }
  public struct Update: Sendable, Hashable {
    public var name: String
    public var level: Int16
    /// As the client wrote it.
    public var upgradeType: Int8
    public init(_ name: String, _ level: Int16, _ upgradeType: Int8 = UpgradeType.upgrade.rawValue) {
      (self.name, self.level, self.upgradeType) = (name, level, upgradeType)
    }
  }

  public var updates: [Update]
  public var validateOnly: Bool
  /// The level of `kraft.version`, which the quorum keeps, not the metadata, and those that the quorum can be raised to.
  public var kraftVersion: Int16
  public var kraftVersions: ClosedRange<Int16>
  public init(
    _ updates: [Update], validateOnly: Bool = false, kraftVersion: Int16 = 0,
    kraftVersions: ClosedRange<Int16> = KRaftVersion.supported.versions
  ) {
    (self.updates, self.validateOnly, self.kraftVersion, self.kraftVersions) = (updates, validateOnly, kraftVersion, kraftVersions)
  }

  /// The level that the quorum must now be raised to; nil: it stays as it is.
  public typealias Response = Int16?

  public func appliedItems(in response: Int16?) -> [RequestReceipt.Item] {
    self.updates.map { .init(name: $0.name) }
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<Int16?> {
    if !applied.isEmpty { return Decision([], nil) }
    if self.updates == [Update(MigrationVersion.feature, MigrationVersion.finalized)] {
      let records = try state.finalizeRecords()
      return Decision(self.validateOnly ? [] : records, nil)
    }
    var records = BoundedRecords()
    var kraftVersion: Int16?
    var eligible: [PartitionSet] = []
    var names: Set<String> = []
    let levels = state.image.effectiveFeatures
    for update in self.updates {
      if !names.insert(update.name).inserted { throw Self.refusal(update, "The feature appears twice in the request.") }
      let current = update.name == KRaftVersion.feature ? self.kraftVersion : levels.first { $0.name == update.name }?.level ?? 0
      try self.validate(update, current, state)
      if update.level == current { continue }
      if let reason = self.obstacle(to: update, current, state.image) { throw Self.refusal(update, reason) }
      switch update.name {
      case KRaftVersion.feature: kraftVersion = update.level
      case EligibleLeaderReplicasVersion.feature where update.level > 0:
        for record in try self.safetyRecords(for: update, state) { try records.append(record) }
        try records.append(.featureLevel(name: update.name, level: update.level))
      case EligibleLeaderReplicasVersion.feature:
        if !state.index.awaitingComparison.isEmpty {
          throw Self.refusal(update, "Leaderless partitions are waiting for a replica log comparison. Elect their leaders first.")
        }
        if update.upgradeType != UpgradeType.unsafeDowngrade.rawValue, let name = Self.ledPartitionWithEligible(state) {
          let advice: String = "Wait until its ISR meets the minimum, or request an unsafe downgrade."
          throw Self.refusal(update, "Replicas outside the ISR of \(name) would no longer protect its committed records. \(advice)")
        }
        eligible = [state.index.partitionsWithEligible, state.index.partitionsWithLastKnown]
        try records.append(.featureLevel(name: update.name, level: update.level))
      default: try records.append(.featureLevel(name: update.name, level: update.level))
      }
    }
    if self.validateOnly { return Decision([], nil) }
    let sweep = PartitionSweep(eligible, closing: records.records) { Self.withoutEligible($0, $1) }
    return Decision(preparedBy: sweep, kraftVersion, on: state)
  }

  private func validate(_ update: Update, _ current: Int16, _ state: ControllerMachine) throws(ApiError) {
    guard let type = UpgradeType(rawValue: update.upgradeType) else { throw Self.refusal(update, "Unknown upgrade type.") }
    if update.level < 0 { throw Self.refusal(update, "A level cannot be negative.") }
    let range = update.name == KRaftVersion.feature ? self.kraftVersions : SupportedFeatures.range(update.name)
    guard let supported = range else {
      throw Self.refusal(update, "This controller does not support the feature.")
    }
    // The controller may run with any level it knows; a level of 0 turns a feature off, which metadata.version cannot be.
    if !supported.contains(update.level) {
      throw Self.refusal(update, "This controller supports \(supported.lowerBound) to \(supported.upperBound).")
    }
    for broker in state.image.brokers {
      let range = broker.features.first { $0.name == update.name }?.versions ?? 0...0
      if !range.contains(update.level) {
        throw Self.refusal(update, "Broker \(broker.nodeID) supports \(range.lowerBound) to \(range.upperBound).")
      }
    }
    // Each of them may lead the quorum one day.
    for controller in state.image.controllers where controller.nodeID != state.settings.nodeID {
      // A controller that was replaced keeps its registration, which only the newest metadata.version can remove.
      if state.voters?.contains(controller.nodeID) == false { continue }
      let range = controller.features.first { $0.name == update.name }?.versions ?? 0...0
      if !range.contains(update.level) {
        throw Self.refusal(update, "Controller \(controller.nodeID) supports \(range.lowerBound) to \(range.upperBound).")
      }
    }
    if update.level < current {
      let lasting = [KRaftVersion.feature, MirrorVersion.feature, RacksVersion.feature, SecurityVersion.feature, TieringVersion.feature]
      if lasting.contains(update.name) || update.name == SchemasVersion.feature {
        throw Self.refusal(update, "This feature cannot be downgraded.")
      }
      if type == .upgrade {
        throw Self.refusal(update, "The current level is \(current); request a safe or unsafe downgrade to lower it.")
      }
    } else if update.level > current && type != .upgrade {
      throw Self.refusal(update, "The current level is \(current), so this is not a downgrade.")
    }
  }

  /// Why this cluster cannot change to a level that all its nodes support.
  private func obstacle(to update: Update, _ current: Int16, _ image: MetadataImage) -> String? {
    let isUpgrade = update.level > current
    let elrLevel = MetadataVersion.eligibleLeaderReplicas
    switch update.name {
    case MigrationVersion.feature: return "Use `apus migrate \(isUpgrade ? "finalize" : "export")`."
    case _ where isUpgrade && image.isAdopted: return "This cluster keeps Kafka's feature levels until `apus migrate finalize`."
    case GroupFeatures.share.name where !isUpgrade && image.featureLevel(update.name) == nil: return "Share groups cannot be turned off."
    case GroupFeatures.consumer.name where !isUpgrade && !image.isAdopted: return "This feature cannot be downgraded."
    case MetadataVersion.feature where !isUpgrade:
      let lowest = MetadataVersion.lowestDowngrade(from: current)
      return update.level < lowest ? "It cannot be downgraded below \(lowest)." : nil
    case EligibleLeaderReplicasVersion.feature where isUpgrade:
      let level = self.updates.first { $0.name == MetadataVersion.feature }?.level ?? image.metadataVersion
      return level < elrLevel ? "It requires metadata.version \(elrLevel)." : nil
    default: return nil
    }
  }

  /// With an ELR all nodes must mean the same by `min.insync.replicas`: one value for the cluster and none for single brokers.
  private func safetyRecords(for update: Update, _ state: ControllerMachine) throws(ApiError) -> [MetadataChange] {
    let name = ControllerConfig.minInSyncReplicas
    var records: [MetadataChange] = []
    let stored: String? = state.image.configs(of: .defaultBroker)[name]
    let value: String = stored ?? state.settings.staticConfig[name] ?? ConfigRegistry.brokerConfig(name)?.defaultValue ?? "1"
    if let (node, minimum) = state.sessions.minimums.first(above: Int(trimmed(value)) ?? 1, in: state.image) {
      let advice: String = "Set the cluster default that you want first, and remove higher values of single brokers."
      throw Self.refusal(update, "That would lower \(name) of broker \(node) from \(minimum) to \(value). \(advice)")
    }
    if let node = state.sessions.minimums.firstUnknown(in: state.image) {
      throw Self.refusal(update, "Broker \(node) has not reported its \(name). Start it, or set the cluster default first.")
    }
    if stored == nil { records.append(.config(.defaultBroker, name: name, value: value)) }
    for resource in state.image.configuredResources where resource.kind == .broker && resource != .defaultBroker {
      if state.image.configs(of: resource)[name] != nil { records.append(.config(resource, name: name, value: nil)) }
    }
    return records
  }

  /// Without the ELR, no election waits for the replicas that have left this partition's ISR.
  private static func ledPartitionWithEligible(_ state: ControllerMachine) -> TopicPartition? {
    guard !mutates(state.mutant, .downgradeForgetsHolders),
      let id = state.index.partitionsWithEligible.first(where: { !state.index.leaderless.contains($0) })
    else { return nil }
    return state.image.topic(id.topicID).map { TopicPartition($0.name, id.partition) }
  }

  /// Nobody is forgotten who may lead: where the ISR is empty those of the ELR are in it, or the last known leader.
  private static func withoutEligible(_ partitions: [TopicIDPartition], _ state: ControllerMachine) -> [MetadataChange] {
    partitions.compactMap { id in
      guard let partition = state.image.partition(id) else { return nil }
      var change = PartitionChange()
      change.reason = .eligibleLeaderReplicasDisabled
      let eligible = partition.eligibleLeaderReplicas, lastKnown = partition.lastKnownEligibleLeaderReplicas
      if !eligible.isEmpty { change.eligibleLeaderReplicas = [] }
      if !lastKnown.isEmpty { change.lastKnownEligibleLeaderReplicas = [] }
      if !partition.unconfirmedReplicas.isEmpty { change.unconfirmedReplicas = [] }
      if partition.inSyncReplicas.isEmpty { change.inSyncReplicas = eligible.isEmpty ? lastKnown : eligible }
      // The last known leader left the ELR because it may have lost records. An unconfirmed log still has to be compared.
      let doubted: [NodeID] = eligible.isEmpty ? lastKnown : partition.unconfirmedReplicas
      let suspects: [NodeID] = partition.suspectReplicas + doubted.filter { !partition.suspectReplicas.contains($0) }
      if partition.inSyncReplicas.isEmpty, partition.assignedReplicas.count > 1 || eligible.isEmpty, suspects != partition.suspectReplicas {
        change.suspectReplicas = suspects
      }
      // Its leader may get a lower minimum from now on, and commit without the controller's knowledge.
      if partition.hasLeader, !partition.suspectReplicas.isEmpty { change.suspectReplicas = [] }
      return .partitionChange(id, change)
    }
  }

  private static func refusal(_ update: Update, _ reason: String) -> ApiError {
    ApiError(.invalidUpdateVersion, "\(update.name) cannot be set to level \(update.level). \(reason)")
  }
}
