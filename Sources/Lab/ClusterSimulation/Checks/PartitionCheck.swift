import Metadata
import Model

/// Every partition that the metadata know of has a leader in the end, also where no client of a run looks.
enum PartitionCheck {
  /// Partitions that nobody leads, though somebody is there who may.
  static func leaderless(in image: MetadataImage) -> [String] {
    image.topicsByName.flatMap { topic -> [String] in
      topic.partitions.enumerated().compactMap { index, partition -> String? in
        if let leader = image.broker(partition.leader), !leader.isFenced { return nil }
        let there = (partition.inSyncReplicas + partition.eligibleLeaderReplicas).filter { Self.isThere($0, partition, image) }
        // What was in sync only on disks that are gone nobody may ever lead again.
        return there.isEmpty ? nil : "\(topic.name)-\(index) (eligible replicas: \(there))"
      }
    }
  }

  /// A broker that was fenced between two images and still leads, or is in the ISR of another leader. Nil if there is none.
  static func unfinishedFencing(from old: MetadataImage, to new: MetadataImage) -> String? {
    // Without an ELR, the last members of an ISR stay in it together.
    let checksISR = [old, new].allSatisfy { $0.featureLevel(EligibleLeaderReplicasVersion.feature) != nil }
    for broker in new.brokers where broker.isFenced {
      guard let before = old.broker(broker.nodeID), before.epoch == broker.epoch, !before.isFenced else { continue }
      for topic in new.topicsByName {
        let index = topic.partitions.firstIndex {
          $0.leader == broker.nodeID || checksISR && $0.hasLeader && $0.inSyncReplicas.contains(broker.nodeID)
        }
        guard let index else { continue }
        let role = topic.partitions[index].leader == broker.nodeID ? "leads" : "is in the ISR of"
        return "broker \(broker.nodeID) is fenced at offset \(new.offset), but \(role) \(topic.name)-\(index)"
      }
    }
    return nil
  }

  /// Partitions that nobody may lead any more, as the last replica that was in sync has lost its disk.
  ///
  /// - Parameter isGone: whether a node no longer has the log directory with this ID.
  static func orphans(in image: MetadataImage, isGone: (NodeID, KafkaUUID) -> Bool = { _, _ in false }) -> [TopicPartition] {
    image.topicsByName.flatMap { topic in
      topic.partitions.enumerated().compactMap { index, partition -> TopicPartition? in
        func hasLostDisk(_ node: NodeID) -> Bool {
          let directory: KafkaUUID = partition.directory(of: node)
          if directory == .lostDirectory { return topic.name == ChangeCheck.partition.topic }
          return !directory.isReservedDirectory && isGone(node, directory)
        }
        let complete: [NodeID] = partition.inSyncReplicas + partition.eligibleLeaderReplicas
        let former: [NodeID] = partition.lastKnownEligibleLeaderReplicas + partition.suspectReplicas
        // A comparison waits for every replica that may have lost unsynced records, and for a log that may be put back.
        let awaitsLog: Bool = complete.contains { partition.directory(of: $0) == .lostDirectory }
        let isOrphan: Bool =
          complete.allSatisfy { hasLostDisk($0) || partition.suspectReplicas.contains($0) }
          && (former.isEmpty || awaitsLog || former.contains(where: hasLostDisk))
        return isOrphan ? TopicPartition(topic.name, PartitionID(Int32(index))) : nil
      }
    }
  }

  /// Whether only suspects are left, and two replicas continue the longest of their logs in different ways. Either may have what was
  /// committed, so an operator has to choose.
  static func isForked(_ name: TopicPartition, in image: MetadataImage, of cluster: SimCluster) -> Bool {
    guard let partition = image.topic(name.topic)?[name.partition], !partition.hasLeader, !partition.suspectReplicas.isEmpty,
      (partition.inSyncReplicas + partition.eligibleLeaderReplicas).allSatisfy(partition.suspectReplicas.contains)
    else { return false }
    func log(of node: NodeID) -> DiskLog? { cluster.node(node)?.logs.read(name, durable: false, allowsGaps: true) }
    let end: Offset = partition.suspectReplicas.compactMap { log(of: $0)?.endOffset }.max() ?? .zero
    let later: [DiskLog.Batch] = partition.assignedReplicas.flatMap { log(of: $0)?.batches ?? [] }.filter { $0.nextOffset > end }
    return later.contains { one in
      later.contains { $0.epoch != one.epoch && $0.baseOffset < one.nextOffset && one.baseOffset < $0.nextOffset }
    }
  }

  /// Whether the replica's broker lives and has its log directory. Where that is not known, it is taken to be fine.
  private static func isThere(_ node: NodeID, _ partition: PartitionImage, _ image: MetadataImage) -> Bool {
    guard let broker = image.broker(node), broker.isActive else { return false }
    let directory = partition.directory(of: node)
    return directory == .zero || broker.logDirectories.contains(directory)
  }
}
