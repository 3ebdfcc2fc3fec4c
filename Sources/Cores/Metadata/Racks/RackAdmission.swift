import ConfigCore
import Model

/// Refuses a broker whose rack may be misspelled. One zone would count as two, and `min.insync.racks` would be met within it.
enum RackAdmission {
  static let key: String = Keys.cluster.racks.name

  static func names(_ text: String?) -> [String] { configList(text ?? "").filter { !$0.isEmpty } }

  static func check(_ rack: String?, of node: NodeID, on state: ControllerMachine) throws(ApiError) {
    let image: MetadataImage = state.image
    let (old, countsRacks): (String?, Bool) = (image.brokers.rack(of: node), image.featureLevel(RacksVersion.feature) != nil)
    if old == rack || mutates(state.mutant, .admitsAnyRack) { return }
    if let old, countsRacks, state.index.assignedCount(node) > 0 {
      throw ApiError(.policyViolation, "Broker \(node) has replicas in rack \(old).")
    }
    guard let rack else { return }
    let listed: [String] = Self.names(image.configs(of: .defaultBroker)[Self.key] ?? state.settings.staticConfig[Self.key])
    let others: [String] = image.brokers.filter { $0.nodeID != node }.compactMap { $0.rack }
    if listed.contains(rack) || listed.isEmpty && (!countsRacks || others.contains(rack)) { return }
    // The first brokers of a cluster each bring their rack.
    if listed.isEmpty, image.topicCount == 0, !others.contains(where: { $0.lowercased() == rack.lowercased() }) { return }
    throw ApiError(.policyViolation, "Broker \(node) is in the new rack \(rack), which \(Self.key) does not list.")
  }
}
