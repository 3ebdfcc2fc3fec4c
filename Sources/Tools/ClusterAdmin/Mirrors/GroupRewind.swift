import CommandSupport
import KafkaClient
import Metadata
import Mirroring
import Mirrors
import Wire

import struct AccessControl.ExactName
import enum Model.CommitMetadata
import struct Model.Offset
import struct Model.QueueProgress

/// The groups that have read records which the copy loses in a resync. They would skip the records that take those offsets.
package struct GroupRewind {
  private typealias Cuts = [TopicPartition: Int64]

  private let admin: KafkaAdmin
  private var cuts: Cuts
  private var running: Set<ExactName> = []
  /// For a promotion: the topics whose ends were all known.
  package private(set) var checkedTopics: Set<String> = []
  /// Their present positions beyond the cuts.
  private var groups: [ExactName: [TopicPartition: Int64]] = [:]
  private var queues: [ExactName: [TopicPartition: QueueProgress]] = [:]

  package init(_ mirror: MirrorAdmin, _ status: MirrorStatus) async throws {
    let cuts: Cuts = Self.cuts(status) { $0.fault == MirrorFault.Kind.diverged.rawValue ? max($0.resyncOffset, $0.sourceStart) : nil }
    try await self.init(mirror, cuts: cuts)
  }

  /// For a forced promotion, which can come before a resync has copied everything again.
  package init(toEndsOf topics: [String], _ mirror: MirrorAdmin) async throws {
    var checked: Set<String>?
    func ends() async throws -> Cuts {
      let status: MirrorStatus = try await mirror.status(of: topics)
      let led: [String] = status.topics.filter { $0.partitions.allSatisfy { $0.leaderId >= 0 } }.map { $0.name }
      checked = checked?.intersection(led) ?? Set(led)
      return Self.cuts(status) { $0.leaderId >= 0 && $0.highWatermark != $0.sourceEnd ? $0.highWatermark : nil }
    }
    try await self.init(mirror, cuts: ends())
    // The copy and its readers can both have gone on.
    if !self.names.isEmpty { self.cuts = try await ends() }
    self.checkedTopics = checked ?? []
    (self.groups, self.queues) = (self.groups.compactMapValues(self.beyondCuts), self.queues.compactMapValues(self.beyondCuts))
  }

  private init(_ mirror: MirrorAdmin, cuts: Cuts) async throws {
    let admin: KafkaAdmin = mirror.admin
    (self.admin, self.cuts) = (admin, cuts)
    if cuts.isEmpty { return }
    let listed: [GroupListing] = try await admin.listGroups()
    try await Self.requireCoordinators(mirror)
    // OffsetFetch leaves out the topics that may not be described.
    if !listed.isEmpty { for topic in try await admin.describeTopics(Set(cuts.keys.map { $0.topic }).sorted()) { _ = try topic.get() } }
    for group in listed {
      if group.state == "Stable" { self.running.insert(ExactName(group.name)) }
      if group.protocolType == "share" {
        self.queues[ExactName(group.name)] = self.beyondCuts(try await self.progress(of: group.name))
      } else {
        self.groups[ExactName(group.name)] = self.beyondCuts(try await admin.groupOffsets(group.name).mapValues { $0.offset })
      }
    }
  }

  /// ListGroups leaves out the groups that have no coordinator.
  private static func requireCoordinators(_ mirror: MirrorAdmin) async throws {
    switch try await mirror.admin.describeTopics(["__consumer_offsets"])[0] {
    case .success(let topic):
      guard let offline = topic.partitions.first(where: { $0.leader == nil }) else { return }
      throw CommandFailure("some groups cannot be read, because \(topic.name)-\(offline.partition) has no leader")
    case .failure(let error):
      // A whole round of the mirror also shows that every coordinator is there.
      if error.code != .unknownTopicOrPartition, try await mirror.status().rounds.age == nil { throw error }
    }
  }

  private static func cuts(_ status: MirrorStatus, at offset: (MirrorStatus.Partition) -> Int64?) -> Cuts {
    var cuts: Cuts = [:]
    for topic in status.topics(in: .copying) {
      for row in topic.partitions { cuts[TopicPartition(topic: topic.name, partition: row.partitionIndex)] = offset(row) }
    }
    return cuts
  }

  private func progress(of name: String) async throws -> [TopicPartition: QueueProgress] {
    var found: [TopicPartition: QueueProgress] = [:]
    for (partition, offsets) in try await self.admin.shareGroups.offsets(name) where self.cuts[partition] != nil {
      if offsets.startOffset == nil, let problem = offsets.problem ?? offsets.error?.description {
        throw CommandFailure("cannot read the state of share group '\(name)' in \(partition): \(problem)")
      }
      found[partition] = QueueProgress(start: Offset(offsets.startOffset ?? -1), deliveries: offsets.deliveries)
    }
    return found
  }

  private func cut(of partition: TopicPartition) -> Int64 { self.cuts[partition] ?? .max }

  private func beyondCuts(_ offsets: [TopicPartition: Int64]) -> [TopicPartition: Int64]? {
    let found: [TopicPartition: Int64] = offsets.filter { $0.value > self.cut(of: $0.key) }
    return found.isEmpty ? nil : found
  }

  private func beyondCuts(_ progress: [TopicPartition: QueueProgress]) -> [TopicPartition: QueueProgress]? {
    let found: [TopicPartition: QueueProgress] = progress.filter { $0.value.clamped(to: Offset(self.cut(of: $0.key))) != $0.value }
    return found.isEmpty ? nil : found
  }

  package var names: [String] { self.groups.keys.map { $0.text }.sorted() + self.queues.keys.map { $0.text }.sorted() }

  /// Why `apply` would fail now, if the list of groups shows that.
  package var obstacle: String? {
    self.names.first { self.running.contains(ExactName($0)) }.map { "group '\($0)' cannot be moved back. \(Self.advice)" }
  }

  private static let advice: String = "Stop its consumers here. Those that crashed count until their session ends, after 45 s by default"

  /// `failed` gets the kind of each group that cannot be moved, and a sentence with the cause.
  package func apply(failed: (ApplicationState, String) throws -> Void) async rethrows {
    for name in self.names {
      guard let error = await self.move(name) else { continue }
      let hasMembers: Bool = error.code == .unknownMemberId || error.code == .nonEmptyGroup
      let kind: ApplicationState = self.groups[ExactName(name)] == nil ? .shareState : .consumerOffsets
      try failed(kind, "group '\(name)' cannot be moved back. \(hasMembers ? Self.advice : error.description)")
    }
  }

  private func move(_ name: String) async -> KafkaError? {
    do throws(KafkaError) {
      if var progress = self.queues[ExactName(name)] {
        for (partition, old) in progress { progress[partition] = old.clamped(to: Offset(self.cut(of: partition))) }
        return try await self.admin.shareGroups.setProgress(name, progress).values.compactMap { $0 }.first
      }
      let offsets: [TopicPartition: CommittedGroupOffset] = self.cuts.filter { self.groups[ExactName(name)]?[$0.key] != nil }.mapValues {
        CommittedGroupOffset(offset: $0, metadata: CommitMetadata.resync)
      }
      return try await self.admin.setGroupOffsets(name, offsets).values.compactMap { $0 }.first
    } catch { return error }
  }
}
