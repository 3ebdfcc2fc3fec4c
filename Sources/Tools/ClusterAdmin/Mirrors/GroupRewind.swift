import CommandSupport
import KafkaClient
import Mirroring
import Mirrors
import Wire

import enum Model.CommitMetadata
import struct Model.Offset
import struct Model.QueueProgress

/// The groups that have read records which a resync deletes. They would skip the records that take those offsets.
package struct GroupRewind {
  private let admin: KafkaAdmin
  private var groups: [(name: String, offsets: [TopicPartition: CommittedGroupOffset])] = []
  private var queues: [(name: String, progress: [TopicPartition: QueueProgress])] = []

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
    for group in try await self.admin.listGroups() {
      if group.protocolType == "share" {
        try await self.add(queue: group.name, cuts)
        continue
      }
      let committed: [TopicPartition: CommittedGroupOffset] = try await self.admin.groupOffsets(group.name)
      let offsets: [TopicPartition: CommittedGroupOffset] = cuts.filter { committed[$0.key]?.offset ?? -1 > $0.value.offset }
      if !offsets.isEmpty { self.groups.append((group.name, offsets)) }
    }
  }

  private mutating func add(queue name: String, _ cuts: [TopicPartition: CommittedGroupOffset]) async throws {
    var rewound: [TopicPartition: QueueProgress] = [:]
    for (partition, offsets) in try await self.admin.shareGroups.offsets(name) {
      guard let cut = cuts[partition]?.offset else { continue }
      if offsets.startOffset == nil, let problem = offsets.problem ?? offsets.error?.description {
        throw CommandFailure("cannot read the state of share group '\(name)' in \(partition): \(problem)")
      }
      let progress: QueueProgress = QueueProgress(start: Offset(offsets.startOffset ?? -1), deliveries: offsets.deliveries)
      if progress.clamped(to: Offset(cut)) != progress { rewound[partition] = progress.clamped(to: Offset(cut)) }
    }
    if !rewound.isEmpty { self.queues.append((name, rewound)) }
  }

  package var summary: String? {
    let names: [String] = self.groups.map { $0.name } + self.queues.map { $0.name }
    return names.isEmpty ? nil : "Groups that have read records which the source lacks go back before them: \(TopicPlan.list(names))"
  }

  package func apply() async throws {
    func move(_ name: String, _ request: () async throws -> [TopicPartition: KafkaError?]) async throws {
      do { for case let error? in try await request().values { throw error } } catch {
        let advice: String = "Stop its consumers here. Those that crashed count until their session ends, after 45 s by default"
        throw CommandFailure("no record was deleted, because group '\(name)' cannot be moved back. \(advice). \(error)")
      }
    }
    for (name, offsets) in self.groups { try await move(name) { try await self.admin.setGroupOffsets(name, offsets) } }
    for (name, progress) in self.queues { try await move(name) { try await self.admin.shareGroups.setProgress(name, progress) } }
  }
}
