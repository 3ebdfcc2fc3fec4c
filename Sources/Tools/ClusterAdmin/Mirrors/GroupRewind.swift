import CommandSupport
import KafkaClient
import Metadata
import Mirroring
import Mirrors
import Wire

import enum Model.CommitMetadata
import struct Model.Offset
import struct Model.QueueProgress

/// The groups that have read records which the copy loses in a resync. They would skip the records that take those offsets.
package struct GroupRewind {
  private let admin: KafkaAdmin
  private var groups: [(name: String, offsets: [TopicPartition: CommittedGroupOffset])] = []
  private var queues: [(name: String, progress: [TopicPartition: QueueProgress])] = []

  package init(_ mirror: MirrorAdmin, _ status: MirrorStatus) async throws {
    try await self.init(mirror, status) { $0.fault == MirrorFault.Kind.diverged.rawValue ? max($0.resyncOffset, $0.sourceStart) : nil }
  }

  /// A forced promotion can come before a resync has copied everything again. Returns what to tell the operator; nothing here may keep
  /// the promotion from going on.
  package static func moveToEnds(_ mirror: MirrorAdmin, topics: [String]) async -> [String] {
    let advice: String = "Offsets past the end skip new records: see `apus group describe` before clients write."
    do {
      let rewind: Self = try await Self(mirror, mirror.status(of: topics)) { row in
        row.leaderId >= 0 && row.highWatermark != row.sourceEnd ? row.highWatermark : nil
      }
      var failures: [String: String] = [:]
      await rewind.move { failures[$0] = "Warning: group '\($0)' cannot be moved back to the end of the copy. \(advice) \($1)" }
      return rewind.names.map { failures[$0] ?? "Group '\($0)' was past the end of the copy, and continues there." }
    } catch { return ["Warning: cannot check the groups' offsets. \(advice) \(error)"] }
  }

  private init(_ mirror: MirrorAdmin, _ status: MirrorStatus, cut: (MirrorStatus.Partition) -> Int64?) async throws {
    self.admin = mirror.admin
    var cuts: [TopicPartition: CommittedGroupOffset] = [:]
    for topic in status.topics(in: .copying) {
      for row in topic.partitions {
        guard let offset = cut(row) else { continue }
        cuts[TopicPartition(topic: topic.name, partition: row.partitionIndex)] = .init(offset: offset, metadata: CommitMetadata.resync)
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

  private var names: [String] { self.groups.map { $0.name } + self.queues.map { $0.name } }

  package var summary: String? {
    self.names.isEmpty ? nil : "Groups that have read records which the source lacks go back before them: \(TopicPlan.list(self.names))"
  }

  package func apply() async throws {
    try await self.move { name, error in
      let advice: String = "Stop its consumers here. Those that crashed count until their session ends, after 45 s by default"
      throw CommandFailure("no record was deleted, because group '\(name)' cannot be moved back. \(advice). \(error)")
    }
  }

  private func move(failed: (String, any Error) throws -> Void) async rethrows {
    func failure(of request: () async throws -> [TopicPartition: KafkaError?]) async -> (any Error)? {
      do { return try await request().values.compactMap { $0 }.first } catch { return error }
    }
    for (name, offsets) in self.groups {
      if let error = await failure(of: { try await self.admin.setGroupOffsets(name, offsets) }) { try failed(name, error) }
    }
    for (name, progress) in self.queues {
      if let error = await failure(of: { try await self.admin.shareGroups.setProgress(name, progress) }) { try failed(name, error) }
    }
  }
}
