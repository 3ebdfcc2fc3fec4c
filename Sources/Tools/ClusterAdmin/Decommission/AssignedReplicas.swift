import CommandSupport
import JSON
import KafkaClient

/// The replicas that are assigned to a broker which is unregistered, or is about to be.
package struct AssignedReplicas: Equatable {
  let node: Int32
  /// Those that the client may describe.
  let partitions: [TopicPartition]
  /// Of `partitions`, those that have no replica on another broker.
  let onlyCopies: [TopicPartition]
  /// Those without a leader for which this broker is the last in the ISR and ELR.
  let lastComplete: [TopicPartition]
  package let count: Int

  /// - Parameter count: the controller's count, if it has one.
  init(on node: Int32, in topics: [TopicDescription], count: Int? = nil) {
    var (partitions, onlyCopies) = ([TopicPartition](), [TopicPartition]())
    var lastComplete: [TopicPartition] = []
    for topic in topics {
      for partition in topic.partitions where partition.replicas.contains(node) {
        let id = TopicPartition(topic: topic.name, partition: partition.partition)
        partitions.append(id)
        if partition.replicas.count == 1 { onlyCopies.append(id) }
        let complete: [Int32] = partition.inSyncReplicas + (partition.eligibleLeaderReplicas ?? [])
        if partition.leader == nil, partition.replicas.count > 1, complete == [node] { lastComplete.append(id) }
      }
    }
    self.lastComplete = lastComplete.sorted()
    (self.node, self.partitions, self.onlyCopies, self.count) = (node, partitions.sorted(), onlyCopies.sorted(), count ?? partitions.count)
  }

  /// - Parameter listsPartitions: false if `admin` is connected to controllers, which do not describe topics.
  package init(on node: Int32, _ admin: KafkaAdmin, listsPartitions: Bool) async throws(KafkaError) {
    let count = try await BrokerPlacement.byBroker(admin)[node]?.replicaCount
    let topics = listsPartitions && count != 0 ? try await admin.describePartitions().compactMap { try? $0.get() } : []
    self.init(on: node, in: topics, count: count)
  }

  /// One entry for each broker that has replicas and is not among `registered`.
  static func onMissingBrokers(in topics: [TopicDescription], registered: Set<Int32>) -> [AssignedReplicas] {
    var (assigned, serving) = (Set<Int32>(), Set<Int32>())
    for partition in topics.lazy.flatMap({ $0.partitions }) {
      assigned.formUnion(partition.replicas)
      // A broker that lacks the client's listener is not listed, although it is registered.
      if partition.leader != nil { serving.formUnion(partition.inSyncReplicas) }
    }
    return assigned.subtracting(registered).subtracting(serving).sorted().map { AssignedReplicas(on: $0, in: topics) }
  }

  /// For example "3 replicas (a-0, a-1, b-0), including the only copy of b-0".
  package var text: String {
    let names = self.partitions.isEmpty ? "" : " (\(Self.names(self.partitions)))"
    let only = self.onlyCopies.isEmpty ? "" : ", including the only copy of \(Self.names(self.onlyCopies))"
    return Self.replicas(self.count) + names + only
  }

  /// Nil if unregistering the broker leaves no partition without a complete replica.
  package var electionWarning: String? {
    if self.lastComplete.isEmpty { return nil }
    return "broker \(self.node) is the last one with all committed records of \(Self.names(self.lastComplete)). Start it if you can: once "
      + "it is unregistered, only an unclean election brings them online"
  }

  package var repair: String { "apus cluster decommission \(self.node)" }

  package var json: JSONValue { .array(self.partitions.map { .object(Self.members($0)) }) }

  static func members(_ id: TopicPartition) -> [(String, JSONValue)] {
    [("topic", .string(id.topic)), ("partition", .integer(Int64(id.partition)))]
  }

  static func replicas(_ count: Int) -> String { count == 1 ? "1 replica" : "\(Readable.count(count)) replicas" }

  static func names(_ partitions: [TopicPartition]) -> String {
    let shown = partitions.prefix(8)
    return shown.map { "\($0)" }.joined(separator: ", ") + (partitions.count > 8 ? " and \(partitions.count - 8) more" : "")
  }
}

extension ClusterState {
  /// The replicas on unregistered brokers, and the decommissioned brokers that have stopped and are still registered.
  var decommissionRepairs: [ClusterRepair] {
    // An old Kafka does not list fenced brokers, so they look unregistered.
    guard self.cluster.brokers.contains(where: { $0.isFenced != nil }) else { return [] }
    let registered = Set(self.cluster.brokers.map(\.id)).union(self.loads.keys)
    let target = ClusterText.bootstrapOption(self.source)
    var repairs = AssignedReplicas.onMissingBrokers(in: self.topics, registered: registered).map {
      ClusterRepair(problem: "broker \($0.node) is not registered, but is still assigned \($0.text)", command: $0.repair + target)
    }
    for broker in self.cluster.brokers where broker.isFenced == true {
      guard let placement = self.loads[broker.id]?.placement, placement.isDecommissioning, placement.replicaCount == 0 else { continue }
      repairs.append(
        ClusterRepair(
          problem: "broker \(broker.id) is decommissioned and has stopped, but is still registered",
          command: "apus cluster unregister \(broker.id)\(target)"))
    }
    return repairs
  }
}
