import AccessControl
import ConfigCore
import Model

extension ControllerMachine {
  /// The first batch of a newly active controller; usually empty.
  public func activationRecords(hasOpenTransaction: Bool) -> [MetadataChange] {
    var records: [MetadataChange] = hasOpenTransaction ? [.kafka(.abortTransaction)] : []
    // An export adds this feature and the origin only to snapshots. A new node and `apus migrate status` may read the log alone.
    if self.image.isAdopted, let level = self.image.featureLevel(GroupFeatures.consumer.name) {
      records.append(.featureLevel(name: GroupFeatures.consumer.name, level: level))
    }
    if self.image.metadataVersion > 0 { return records + (self.image.isAdopted ? [.kafkaOrigin] : []) }
    let (formatted, minimum) = (self.settings.formattedRecords, self.settings.minInSyncReplicas)
    if formatted.isEmpty {
      records += Self.bootstrapRecords(minInSyncReplicas: minimum)
      let racks: Int = RackRules.minimum(self.settings.staticConfig[RackRules.minimumKey])
      if racks > 1 {
        records.append(.featureLevel(name: RacksVersion.feature, level: RacksVersion.latest))
        records.append(.config(.defaultBroker, name: RackRules.minimumKey, value: "\(racks)"))
      }
      return records
    }
    records += formatted
    if formatted.contains(.featureLevel(name: EligibleLeaderReplicasVersion.feature, level: 1)) {
      records.append(.config(.defaultBroker, name: ControllerConfig.minInSyncReplicas, value: minimum))
    }
    return records + [.kafkaOrigin]
  }

  /// Rejects configs that Kafka would not accept in the place of this controller, while the cluster is adopted. The broker that
  /// received the request has checked broker configs against the files of the brokers.
  func checkKafkaAccepts(_ proposed: ConfigValues, of resource: ConfigResource) throws(ApiError) {
    guard self.image.isAdopted, !mutates(self.mutant, .skipsKafkaValidation) else { return }
    try self.image.checkKafkaReads(proposed, of: resource)
    guard resource.kind == .broker || resource.kind == .group else { return }
    let rules = KafkaNodeRules(nodeID: self.settings.nodeID, staticConfig: self.settings.staticConfig)
    if resource.kind == .group {
      let known = rules.rejections(ofGroup: resource, self.image.configs(of: resource))
      if let added = rules.rejections(ofGroup: resource, proposed).first(where: { !known.contains($0) }) { throw added.error }
      return
    }
    // No broker can read the file of a dedicated controller, which is assumed to be like this one's.
    // One that is no voter blocks no cluster default, but it may return and find its own configs.
    let dedicated = self.image.controllers.map { $0.nodeID }.filter { id in
      id != rules.nodeID && self.image.broker(id) == nil && (self.voters?.contains(id) != false || resource == .broker(id))
    }
    for node in [rules] + dedicated.map({ rules.assumed(forController: $0) })
    where resource == .defaultBroker || resource == .broker(node.nodeID) {
      _ = try node.applying(proposed, to: resource, in: KafkaNodeRules.Stored(self.image, node: node.nodeID))
    }
  }

  /// Ends the adopted state, and adds what the controller held back during it. Empty if the cluster is not adopted.
  func finalizeRecords() throws(ApiError) -> [MetadataChange] {
    guard self.image.isAdopted else { return [] }
    let voters = self.voters ?? self.image.controllers.map { $0.nodeID }
    let blockers = self.image.finalizeBlockers(voters: voters == [self.settings.nodeID] ? [] : voters)
    guard blockers.isEmpty else {
      throw ApiError(
        .invalidUpdateVersion,
        "Cannot finalize the migration: \(blockers.joined(separator: ", ")). Start these nodes with Apus, or remove them from the cluster.")
    }
    let users: [SecurityChange] = self.image.scramCredentials.all.map { .scramCredential(user: $0.name, $0.mechanism, $0.credential) }
    let features: [MetadataChange] = [
      .featureLevel(name: MigrationVersion.feature, level: MigrationVersion.finalized),
      .featureLevel(name: SecurityVersion.feature, level: SecurityVersion.users),
      // Apus serves KIP-848 groups from now on. Kafka needs the feature for them after an export.
      .featureLevel(name: GroupFeatures.consumer.name, level: 1),
    ]
    return features + self.decoys(for: users).map { .security($0) }
  }
}
