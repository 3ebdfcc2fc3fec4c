import Base
import ConfigCore
import Controller
import Environment
import LogCore
import Metadata
import MetadataRecords
import Model
import NIOCore
import Records
import Storage
import VirtualWorld
import Wire

/// The `adopted` condition: the nodes start on directories that Kafka 4.2 has formatted.
struct AdoptionPlan: Sendable {
  /// When the operator finalizes the migration, from the start of the workload. Nil: never.
  let finalizesAfter: Duration?

  /// Replaces the configs that only Apus accepts. Kafka allows small segments under an internal name.
  static func topicConfigs(_ configs: [CreateTopicsRequest.CreatableTopicConfig]) -> [CreateTopicsRequest.CreatableTopicConfig] {
    configs.filter { $0.name != Keys.topic.flushPolicy.name }.map {
      $0.name == Keys.topic.segmentBytes.name ? .init(name: Keys.topic.internalSegmentBytes.name, value: $0.value) : $0
    }
  }

  /// Stands in for `kafka-storage.sh format` and for the adoption at the first `apus start`.
  func format(_ nodes: [SimNode]) {
    for node in nodes {
      let paths = node.settings.plan.directories.paths
      let markers = MigrationMarkers(metadataLogDirectory: paths[0], on: node.disk)
      do {
        for path in paths {
          try node.disk.createDirectory(path)
          try SmallFile.replace(path + "/" + MigrationFile.bootstrap, with: try Self.bootstrapCheckpoint(), on: node.disk)
          try markers.markAdopted(path, newToken: KafkaUUID(high: 1, low: 1))
        }
        try node.disk.syncDirectory(".")
      } catch {
        node.board.violate(.process, "cannot format node \(node.id): \(error)")
      }
    }
  }

  private static func bootstrapCheckpoint() throws -> [UInt8] {
    let features: [MetadataChange] = [
      .featureLevel(name: MetadataVersion.feature, level: MetadataVersion.initial),
      .featureLevel(name: EligibleLeaderReplicasVersion.feature, level: EligibleLeaderReplicasVersion.latest),
      .featureLevel(name: TransactionVersion.feature, level: TransactionVersion.latest),
      .featureLevel(name: GroupFeatures.consumer.name, level: 1),
    ]
    var builder = RecordBatchBuilder()
    for feature in features { try builder.append(timestamp: Timestamp(0), key: nil, value: feature.encoded) }
    return Array(buffer: try builder.finish(using: RecordWorkspace().compressor))
  }
}

extension SimulationPlan {
  /// Draws from a generator of its own, so that the other conditions keep their parameters. Even seeds finalize.
  mutating func adopt(seed: UInt64) {
    var generator = SeededGenerator(seed: seed ^ 0xAD_0B7ED)
    let delay = Duration.milliseconds(Int64.random(in: 0...self.trouble.wholeMilliseconds, using: &generator))
    self.adoption = AdoptionPlan(finalizesAfter: seed % 2 == 0 ? delay : nil)
    for index in self.topics.indices { (self.topics[index].isAdopted, self.topics[index].flushPolicy) = (true, "fsync") }
    self.ledger?.isAdopted = true
  }
}
