import AccessControl
import Model

/// Levels of the feature `apus.security.version`. At level 1 the metadata log may hold ACLs, SCRAM credentials and client quotas.
///
/// Apus 0.1.0 stops at such a record, although it reports a `metadata.version` that has them. The controller therefore checks this feature
/// before it writes the first one, and raises the level in the same batch.
///
/// Level 2 allows delegation tokens. A node that supports only level 1 takes a token's record as proof that Kafka created the cluster.
public enum SecurityVersion {
  public static let feature: String = "apus.security.version"
  public static let users: Int16 = 1
  public static let delegationTokens: Int16 = 2
  public static let latest: Int16 = delegationTokens
  public static let supported: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: feature, versions: 0...latest)
}

extension ControllerMachine {
  /// Writes the changes as one batch, together with the records that they require.
  func securityDecision<Response>(_ changes: [SecurityChange], _ response: Response) throws(ApiError) -> Decision<Response> {
    var decision = Decision([], response)
    decision.records = try self.records(for: changes)
    return decision
  }

  private func records(for changes: [SecurityChange]) throws(ApiError) -> [MetadataChange] {
    if changes.isEmpty { return [] }
    if changes.count > BoundedRecords.countMax { throw BoundedRecords.tooMany }
    if self.image.isAdopted { return changes.map { .security($0) } }
    let upgrade = try self.upgrade(SecurityVersion.feature, to: SecurityVersion.users, for: "Users, ACLs and quotas")
    return upgrade + (self.decoys(for: changes) + changes).map { .security($0) }
  }

  /// The record that raises the feature to `level`, if one is needed. Throws while a node does not support that level.
  func upgrade(_ feature: String, to level: Int16, for subject: String) throws(ApiError) -> [MetadataChange] {
    if self.image.isAdopted || (self.image.featureLevel(feature) ?? 0) >= level { return [] }
    func isOld(_ features: [BrokerRegistration.FeatureRange]) -> Bool {
      !features.contains { $0.name == feature && $0.versions.contains(level) }
    }
    var old = self.image.brokers.filter { isOld($0.features) }.map { "broker \($0.nodeID)" }
    // A controller's registration cannot be removed, so one that left the quorum must not count.
    for controller in self.image.controllers where controller.nodeID != self.settings.nodeID && isOld(controller.features) {
      if self.voters?.contains(controller.nodeID) ?? true { old.append("controller \(controller.nodeID)") }
    }
    if old.isEmpty { return [.featureLevel(name: feature, level: level)] }
    throw ApiError(
      .unsupportedVersion,
      "\(subject) need \(feature) \(level) on every node. Upgrade or remove: \(old.joined(separator: ", ")).")
  }

  /// A mechanism's decoy is written with its first credential, and copies that credential's salt length and iteration count.
  func decoys(for changes: [SecurityChange]) -> [SecurityChange] {
    guard let key = self.settings.scramDecoyKey else { return [] }
    var decoys: [SecurityChange] = []
    for mechanism in ScramMechanism.allCases where self.image.scramCredentials[ScramCredentials.decoyName, mechanism] == nil {
      for case .scramCredential(_, mechanism, let first?) in changes {
        let decoy = ScramCredential(salt: first.salt, storedKey: key, serverKey: key, iterations: first.iterations)
        decoys.append(.scramCredential(user: ScramCredentials.decoyName, mechanism, decoy))
        break
      }
    }
    return decoys
  }
}
