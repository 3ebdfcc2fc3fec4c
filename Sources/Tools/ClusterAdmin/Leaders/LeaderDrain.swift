import KafkaClient

/// How a broker is made the last choice of every partition that it holds.
package struct LeaderDrain {
  package private(set) var current: [TopicPartition: [Int32]] = [:]
  package private(set) var target: [TopicPartition: [Int32]] = [:]
  /// Partitions that it leads, and that others can lead.
  package private(set) var elections: [TopicPartition] = []
  /// Partitions that nobody else can lead now, with the reason.
  package private(set) var stuck: [(TopicPartition, String)] = []

  /// - Parameter moving: partitions that are being reassigned: what they are to have is what counts.
  package init(_ node: Int32, _ topics: [TopicDescription], moving: [TopicPartition: Reassignment] = [:], layout: RackLayout = .init()) {
    var led: [Int32: Int] = [:]
    for topic in topics { for partition in topic.partitions { if let leader = partition.leader { led[leader, default: 0] += 1 } } }
    for topic in topics {
      for partition in topic.partitions {
        let id = TopicPartition(topic: topic.name, partition: partition.partition)
        let replicas = moving[id]?.target ?? partition.replicas
        guard replicas.contains(node) else {
          if partition.leader == node { self.stuck.append((id, "this broker remains leader until the ongoing reassignment completes")) }
          continue
        }
        let others = replicas.filter { $0 != node }
        let isLed = partition.leader == node
        if others.isEmpty {
          if isLed { self.stuck.append((id, "it has no other replica")) }
          continue
        }
        // Whoever leads goes on; else those in sync that lead the least.
        let inSync = others.filter { partition.inSyncReplicas.contains($0) }
        if isLed, inSync.isEmpty {
          self.stuck.append((id, "no other replica is in sync"))
          continue
        }
        let next =
          isLed ? inSync.min { (led[$0] ?? 0, $0) < (led[$1] ?? 0, $1) } : partition.leader.flatMap { others.contains($0) ? $0 : nil }
        let first = next ?? others[0]
        let order = layout.leaderOrder([first] + others.filter { $0 != first } + [node], topic: topic.name, partition: id.partition)
        if order.first == node {
          if isLed { self.stuck.append((id, "leader.racks prefers this broker; use `apus cluster maintenance`")) }
          continue
        }
        if isLed {
          self.elections.append(id)
          led[first, default: 0] += 1
          led[node, default: 0] -= 1
        }
        self.current[id] = replicas
        self.target[id] =
          isLed || replicas.first == node
          ? [first] + others.filter { $0 != first } + [node] : others + [node]
      }
    }
  }
}
