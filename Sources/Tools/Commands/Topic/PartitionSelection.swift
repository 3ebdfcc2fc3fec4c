import ArgumentParser
import CommandSupport
import KafkaClient

/// `orders` for all partitions of a topic, or `orders:0,2` for some, as in Kafka's scripts.
package struct PartitionSelection: ExpressibleByArgument, Hashable {
  package static var help: ArgumentHelp { ArgumentHelp("A topic, or some of its partitions, such as orders:0,2.", valueName: "topic") }

  package var topic: String
  /// Empty means all.
  package var partitions: [Int32] = []

  package init?(argument: String) {
    let parts = argument.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
    self.topic = String(parts[0])
    for field in parts.dropFirst().flatMap({ $0.split(separator: ",", omittingEmptySubsequences: false) }) {
      guard let number = Int32(field), number >= 0 else { return nil }
      self.partitions.append(number)
    }
  }

  /// The selected partitions in order; with `broker`, those with a replica there. Throws if one does not exist.
  static func resolve(_ selections: [PartitionSelection], on broker: Int32? = nil, _ admin: KafkaAdmin) async throws -> [TopicPartition] {
    var found: Set<TopicPartition> = []
    for (selection, result) in zip(selections, try await admin.describeTopics(selections.map { $0.topic })) {
      let all = try result.get().partitions
      for number in selection.partitions where !all.contains(where: { $0.partition == number }) {
        throw CommandFailure("topic \(selection.topic) has no partition \(number): it has \(all.count)")
      }
      for each in all where selection.partitions.isEmpty || selection.partitions.contains(each.partition) {
        if broker.map(each.replicas.contains) ?? true { found.insert(TopicPartition(topic: selection.topic, partition: each.partition)) }
      }
    }
    return found.sorted()
  }
}
