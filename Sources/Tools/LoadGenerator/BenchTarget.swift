import KafkaClient
import Model

/// The topic under load and where its partitions are led.
package struct BenchTarget: Sendable {
  package var topic: String
  /// Zero where the broker is too old to say.
  var topicID: KafkaUUID
  package var leaders: [Int32: Int32]
  var addresses: [Int32: BrokerAddress]
  /// Every connection drives all partitions of its broker, and one produce request may hold a batch for each.
  package var combinesPartitions = false

  /// Which partitions each connection drives. Every connection talks to one broker; partitions of a broker are dealt out to its
  /// connections in turn, and if there are fewer of them than connections, several connections drive the same partition.
  func lanes(connections: Int) -> [(address: BrokerAddress, partitions: [Int32])] {
    let brokers = Dictionary(grouping: self.leaders.keys, by: { self.leaders[$0]! }).sorted { $0.key < $1.key }
    var lanes: [(address: BrokerAddress, partitions: [Int32])] = []
    for (index, (broker, partitions)) in brokers.enumerated() {
      guard let address = self.addresses[broker] else { continue }
      let share = max(1, connections / brokers.count + (index < connections % brokers.count ? 1 : 0))
      let partitions = partitions.sorted()
      for lane in 0..<share {
        let mine = self.combinesPartitions ? partitions : partitions.enumerated().filter { $0.offset % share == lane }.map(\.element)
        lanes.append((address, mine.isEmpty ? [partitions[lane % partitions.count]] : mine))
      }
    }
    return lanes
  }

  /// Where each partition begins and ends now.
  package func ranges(_ admin: KafkaAdmin) async throws -> [Int32: Range<Int64>] {
    let partitions = self.leaders.keys.map { TopicPartition(topic: self.topic, partition: $0) }
    let starts = try await admin.listOffsets(Dictionary(uniqueKeysWithValues: partitions.map { ($0, OffsetSpec.earliest) }))
    let ends = try await admin.listOffsets(Dictionary(uniqueKeysWithValues: partitions.map { ($0, OffsetSpec.latest) }))
    var ranges: [Int32: Range<Int64>] = [:]
    for (partition, start) in starts {
      guard let end = ends[partition] else { continue }
      let first = try start.get().offset
      ranges[partition.partition] = first..<max(first, try end.get().offset)
    }
    return ranges
  }
}
