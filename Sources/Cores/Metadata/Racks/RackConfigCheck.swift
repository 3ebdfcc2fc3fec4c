import ConfigCore
import Model

/// Refuses the rack configs of one request that the brokers and replicas cannot meet. Lowering a minimum is always allowed.
struct RackConfigCheck {
  private let state: ControllerMachine
  /// What earlier resources of the request have changed.
  private var accepted: [ConfigResource: ConfigValues] = [:]

  init(_ state: ControllerMachine) { self.state = state }

  /// How many partitions the check may have to read for the resource.
  static func size(of resource: ConfigResource, in image: MetadataImage) -> Int {
    resource == .defaultBroker ? image.partitionCount : resource.kind == .topic ? image.topic(resource.name)?.partitions.count ?? 0 : 0
  }

  /// Returns the records that must precede the configs.
  mutating func accept(_ proposed: ConfigValues, of resource: ConfigResource) throws(ApiError) -> [MetadataChange] {
    guard resource.kind == .topic || resource == .defaultBroker else { return [] }
    let (current, key): (ConfigValues, String) = (self.configs(of: resource), RackRules.minimumKey)
    try self.checkNames(proposed[RackRules.leadersKey], replacing: current[RackRules.leadersKey])
    if proposed[RackAdmission.key] != current[RackAdmission.key] { try self.checkList(RackAdmission.names(proposed[RackAdmission.key])) }
    if proposed[key] == current[key] { return [] }
    let inherited: String? = resource.kind == .topic ? self.configs(of: .defaultBroker)[key] : nil
    let rules: RackRules = RackRules(minimum: RackRules.minimum(proposed[key] ?? inherited), brokers: self.state.image.brokers)
    var records: [MetadataChange] = []
    if rules.minimum > RackRules.minimum(current[key] ?? inherited) {
      records = try self.state.upgrade(RacksVersion.feature, to: RacksVersion.latest, for: "Values of \(key) above 1")
      try self.checkReplicas(of: resource, rules)
    }
    self.accepted[resource] = proposed
    return records
  }

  private func configs(of resource: ConfigResource) -> ConfigValues { self.accepted[resource] ?? self.state.image.configs(of: resource) }

  private var racks: [String] { Set(self.state.image.brokers.compactMap { $0.rack }).sorted() }
  private var racksText: String {
    self.racks.isEmpty ? "No broker sets broker.rack." : "The racks are: \(self.racks.joined(separator: ", "))."
  }

  private func checkList(_ names: [String]) throws(ApiError) {
    guard !names.isEmpty, let missing = self.racks.first(where: { !names.contains($0) }) else { return }
    throw ApiError(.invalidConfig, "\(RackAdmission.key) must list '\(missing)', because a broker is in that rack. \(self.racksText)")
  }

  private func checkNames(_ text: String?, replacing old: String?) throws(ApiError) {
    guard let text, text != old else { return }
    let names: [String] = configList(text).filter { !$0.isEmpty }
    let known: Set<String> = Set(self.racks + configList(old ?? ""))
    if let unknown = names.first(where: { !known.contains($0) }) {
      throw ApiError(
        .invalidConfig, "\(RackRules.leadersKey) names '\(unknown.prefix(100))', but no broker is in that rack. \(self.racksText)")
    }
    if Set(names).count < names.count { throw ApiError(.invalidConfig, "\(RackRules.leadersKey) names a rack twice.") }
  }

  private func checkReplicas(of resource: ConfigResource, _ rules: RackRules) throws(ApiError) {
    if self.racks.count < rules.minimum {
      throw ApiError(.invalidConfig, "\(RackRules.minimumKey)=\(rules.minimum) needs brokers in \(rules.minimum) racks. \(self.racksText)")
    }
    let image: MetadataImage = self.state.image
    for topic in resource.kind == .topic ? image.topic(resource.name).map({ [$0] }) ?? [] : image.topicsByName {
      if resource.kind != .topic, self.configs(of: .topic(topic.name))[RackRules.minimumKey] != nil { continue }
      for (number, partition) in topic.partitions.enumerated() {
        // A reassignment may complete, or be cancelled.
        for absent in partition.isReassigning ? [partition.removingReplicas, partition.addingReplicas] : [[]] {
          try rules.require(partition.assignedReplicas.filter { !absent.contains($0) }, of: "\(topic.name)-\(number)", else: .invalidConfig)
        }
      }
    }
  }
}
