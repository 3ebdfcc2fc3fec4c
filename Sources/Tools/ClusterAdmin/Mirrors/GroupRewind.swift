import CommandSupport
import KafkaClient
import Mirroring
import Mirrors
import Wire

import enum Model.CommitMetadata

/// The groups that have read records which a resync deletes. They would skip the records that take those offsets.
package struct GroupRewind {
  private let admin: KafkaAdmin
  private var groups: [(name: String, offsets: [TopicPartition: CommittedGroupOffset])] = []

  package init(_ mirror: MirrorAdmin, _ status: MirrorStatus) async throws {
    self.admin = mirror.admin
    var cuts: [TopicPartition: CommittedGroupOffset] = [:]
    for topic in status.topics {
      for row in topic.partitions where row.fault == MirrorFault.Kind.diverged.rawValue {
        cuts[TopicPartition(topic: topic.name, partition: row.partitionIndex)] = .init(
          offset: max(row.resyncOffset, row.sourceStart), metadata: CommitMetadata.resync)
      }
    }
    if cuts.isEmpty { return }
    for group in try await self.admin.listGroups() where group.protocolType != "share" {
      let committed: [TopicPartition: CommittedGroupOffset] = try await self.admin.groupOffsets(group.name)
      let offsets: [TopicPartition: CommittedGroupOffset] = cuts.filter { committed[$0.key]?.offset ?? -1 > $0.value.offset }
      if !offsets.isEmpty { self.groups.append((group.name, offsets)) }
    }
  }

  package var summary: String? {
    self.groups.isEmpty ? nil : "Groups that have read these records go back to DELETE-FROM: \(TopicPlan.list(self.groups.map { $0.name }))"
  }

  package func apply() async throws {
    for (name, offsets) in self.groups {
      do { for case let error? in try await self.admin.setGroupOffsets(name, offsets).values { throw error } } catch {
        throw CommandFailure("no record was deleted, because group '\(name)' cannot be moved back. Stop its consumers here. \(error)")
      }
    }
  }
}
