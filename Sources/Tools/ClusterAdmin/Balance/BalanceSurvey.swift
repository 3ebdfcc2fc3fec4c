import CommandSupport
import KafkaClient

/// Measures the planner's input: the size and write rate of each partition, and the free space of each broker.
package struct BalanceSurvey {
  private(set) var brokers: [BalancePlanner.Broker] = []
  private(set) var partitions: [BalancePlanner.Partition] = []
  /// In the order of `partitions`.
  private(set) var ids: [TopicPartition] = []
  /// What the plan leaves out, and why.
  private(set) var notes: [String] = []

  /// - Parameter sample: how long to measure write rates. Zero ignores them.
  package init(_ admin: KafkaAdmin, excluding excluded: [Int32], sample: Duration) async throws {
    guard try await admin.listReassignments().isEmpty else {
      throw CommandFailure("a reassignment is in progress; see `apus cluster reassign status` and `apus cluster reassign cancel`")
    }
    try await self.addBrokers(admin, excluded)
    let topics = try await admin.describePartitions().map { try $0.get() }
    let start = ContinuousClock.now
    let first = try await PartitionMeasures.take(of: topics, admin)
    try await Task.sleep(for: sample)
    let seconds = (ContinuousClock.now - start) / .seconds(1)
    let last = sample == .zero ? first : try await PartitionMeasures.take(of: topics, admin)
    for topic in topics {
      for partition in topic.partitions {
        let id = TopicPartition(topic: topic.name, partition: partition.partition)
        guard let size = partition.leader == nil ? 0 : last[id]?.byteCount, (0..<1 << 50).contains(size) else {
          throw CommandFailure("the leader of \(id) did not report its size; check `apus cluster status` and try again")
        }
        self.ids.append(id)
        self.partitions.append(
          BalancePlanner.Partition(
            replicas: partition.replicas, byteCount: size, bytesPerSecond: Self.bytesWritten(first[id], last[id]) / max(seconds, 0.001),
            isPinned: partition.leader == nil || partition.inSyncReplicas.count < partition.replicas.count))
      }
    }
    if sample == .zero { self.notes.append("write rates were not measured") }
    let pinned = self.partitions.count { $0.isPinned }
    if pinned > 0 { self.notes.append("offline or under-replicated partitions are not moved (\(pinned))") }
  }

  private mutating func addBrokers(_ admin: KafkaAdmin, _ excluded: [Int32]) async throws {
    let brokers = try await admin.describeCluster(includingFenced: true).brokers
    for id in excluded where !brokers.contains(where: { $0.id == id }) { throw CommandFailure("this cluster has no broker \(id)") }
    let loads = try await BrokerLoadStatus.byBroker(admin)
    for broker in brokers {
      var planned = BalancePlanner.Broker(id: broker.id, rack: broker.rack)
      let absence = broker.isFenced == true ? "fenced" : broker.isInControlledShutdown == true ? "stopping" : nil
      let restriction = loads[broker.id].flatMap { $0.placement.ban ?? $0.restriction }
      if let reason = excluded.contains(broker.id) ? "--exclude" : absence ?? restriction {
        planned.isEligible = false
        self.notes.append("broker \(broker.id) neither gains nor loses replicas (\(reason))")
      } else {
        // The broker chooses the directory, so the fullest one sets the limit. Old brokers report -1.
        let free = try await admin.describeLogDirectories(brokers: [broker.id]).map(\.usableByteCount)
        if let least = free.min(), (0..<1 << 50).contains(least) { planned.spareBytes = least / 5 * 4 * Int64(free.count) }
      }
      self.brokers.append(planned)
    }
  }

  /// If retention or compaction removed data meanwhile, the result is estimated from the offsets.
  static func bytesWritten(_ first: PartitionMeasures?, _ last: PartitionMeasures?) -> Double {
    guard let oldEnd = first?.end, let oldSize = first?.totalByteCount, let start = last?.start, let end = last?.end,
      let size = last?.totalByteCount, oldEnd >= 0, oldSize >= 0, start >= 0, end > oldEnd
    else { return 0 }
    if start == first?.start, last?.tiering == nil, size > oldSize { return Double(size - oldSize) }
    return Double(end - oldEnd) * Double(size) / Double(max(1, end - start))
  }
}
