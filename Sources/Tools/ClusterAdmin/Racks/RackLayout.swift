import CommandSupport
import ConfigCore
import KafkaClient
import Metadata
import Model

/// The racks of a cluster's nodes, and what its topics ask of them.
package struct RackLayout {
  static let minimumKey: String = Keys.topic.minInSyncRacks.name
  static let leadersKey: String = Keys.topic.leaderRacks.name

  /// By node.
  private(set) var racks: [Int32: String]
  private let topicConfigs: [String: [String: String]]

  package init(_ brokers: [BrokerDescription] = [], controllers: [Int32: String] = [:], topicConfigs: [String: [String: String]] = [:]) {
    (self.racks, self.topicConfigs) = (controllers, topicConfigs)
    for broker in brokers { self.racks[broker.id] = broker.rack }
  }

  init(_ state: ClusterState) { self.init(state.cluster.brokers, controllers: state.controllerRacks, topicConfigs: state.topicConfigs) }

  /// Of the brokers alone.
  package init(_ admin: KafkaAdmin, topics: [String] = [], warn: (String) -> Void = { _ in }) async throws(KafkaError) {
    let brokers: [BrokerDescription] = try await admin.describeCluster(includingFenced: true).brokers
    var configs: [String: [String: String]] = [:]
    if brokers.contains(where: { $0.rack != nil }) {
      do throws(KafkaError) { configs = try await admin.topicConfigs(topics, names: [Self.leadersKey]) } catch {
        warn("Warning: \(Self.leadersKey) is not taken into account: \(error)")
      }
    }
    self.init(brokers, topicConfigs: configs)
  }

  var names: [String] { Set(self.racks.values).sorted() }

  package func nodes(in rack: String) -> [Int32] { self.racks.filter { $0.value == rack }.keys.sorted() }
  func span(_ nodes: [Int32]) -> Int { Set(nodes.compactMap { self.racks[$0] }).count }

  package func unknownRack(_ rack: String) -> String {
    "there is no rack '\(rack)'; "
      + (self.racks.isEmpty ? "no node sets broker.rack" : "the racks are: \(self.names.joined(separator: ", "))")
  }

  func minimum(of topic: String) -> Int { self.topicConfigs[topic]?[Self.minimumKey].flatMap { Int($0) } ?? 1 }
  func meetsMinimum(of topic: String, _ nodes: [Int32]) -> Bool {
    self.minimum(of: topic) == 1 || self.span(nodes) >= self.minimum(of: topic)
  }
  func preference(of topic: String) -> RackPreference? { RackPreference(self.topicConfigs[topic]?[Self.leadersKey], topic: topic) }

  /// The preferred leader comes first.
  package func leaderOrder(_ replicas: [Int32], topic: String, partition: Int32) -> [Int32] {
    guard let preference = self.preference(of: topic) else { return replicas }
    return preference.order(replicas.map { NodeID($0) }, of: PartitionID(partition)) { self.racks[$0.rawValue] }.map { $0.rawValue }
  }

  /// Nil unless moves leave partitions in fewer racks than the cluster could give them.
  package func spreadWarning(_ moves: ReassignmentMoves) -> String? {
    let rackCount: Int = self.names.count
    let narrow = moves.moves.filter { Set($0.to) != Set($0.from) && rackCount > 1 && self.span($0.to) < min($0.to.count, rackCount) }
    guard let first = narrow.first else { return nil }
    let racks: String = TerminalText.escaped(first.to.map { self.racks[$0] ?? "none" }.joined(separator: ", "))
    return "Warning: this cannot keep rack spread: \(RackLoss.partitions(narrow.count)) will be in fewer racks than possible, "
      + "such as \(first.id) (racks \(racks)). Start or add a broker in the missing rack first."
  }
}
