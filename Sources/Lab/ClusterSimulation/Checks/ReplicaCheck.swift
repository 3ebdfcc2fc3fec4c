import Base
import Broker
import Metadata
import Model
import VirtualWorld

/// What the replicas of the partitions hold, read from the disks.
struct ReplicaCheck: Sendable {
  let cluster: SimCluster

  /// A broker serves only the replicas that its own metadata assigns to it.
  func checkAssignments() {
    for node in self.cluster.nodes {
      guard let name = node.life?.broker?.unassignedReplicas.first else { continue }
      return self.cluster.board.violate(.process, "node \(node.id) hosts \(name) although it is not an assigned replica")
    }
  }

  /// Everybody in the committed ISR and ELR has all that is committed: on disk, where the topic asks for that.
  func checkInSync(_ image: MetadataImage) {
    var writeAhead: [NodeID: DiskWriteAhead] = [:]
    for topic in self.cluster.plan.topics {
      guard let registered = image.topic(topic.name) else { continue }
      for (index, partition) in registered.partitions.enumerated() {
        let name = TopicPartition(topic.name, PartitionID(Int32(index)))
        let end = self.cluster.ledger.committedEnd(of: name)
        var inSync = Ledger.InSync(epoch: partition.partitionEpoch, replicas: partition.inSyncReplicas)
        // The controller does not elect a replica whose directory is absent.
        var eligible: [NodeID] = partition.eligibleLeaderReplicas.filter { image.hasOnline(partition.directory(of: $0), $0) }
        let known: Ledger.InSync? = self.cluster.ledger.inSync(of: TopicIDPartition(registered.id, name.partition))
        if let known, known.epoch > inSync.epoch { (inSync, eligible) = (known, []) }
        for replica in inSync.replicas + eligible {
          // Whose disk was replaced is in sync until the controller hears of it.
          guard let node = self.cluster.node(replica), !node.isDiskNew else { continue }
          let log = node.logs.read(name, durable: topic.flushPolicy == "fsync", lastSegmentOnly: true)
          if log.endOffset >= end { continue }
          let logged = writeAhead[replica] ?? DiskWriteAhead(node.disk, logDirectories: self.cluster.plan.directories.paths)
          writeAhead[replica] = logged
          let durableEnd = logged.endOffset(of: name, from: log.endOffset)
          if durableEnd < end {
            return self.cluster.board.violate(
              .inSync,
              "node \(replica) is electable for \(name) (ISR \(inSync.replicas), ELR \(eligible), epoch \(inSync.epoch)) "
                + "with log end offset "
                + "\(durableEnd) on disk, below the high watermark \(end); file sizes in bytes: "
                + node.logs.describe(name, durable: topic.flushPolicy == "fsync"))
          }
        }
      }
    }
  }

  /// All replicas that are in sync hold the same bytes, up to where everything is committed.
  func compare(_ image: MetadataImage) {
    for topic in self.cluster.plan.topics {
      guard let registered = image.topic(topic.name) else { continue }
      for (index, partition) in registered.partitions.enumerated() {
        let name = TopicPartition(topic.name, PartitionID(Int32(index)))
        let end = topic.isUnclean ? self.commonEnd(of: name, partition) : self.cluster.ledger.committedEnd(of: name)
        let start = self.cluster.ledger.logStart(of: name)
        var reference: (node: NodeID, batches: [DiskLog.Batch])?
        for replica in partition.inSyncReplicas {
          guard let node = self.cluster.node(replica) else { continue }
          let batches = node.batches(of: name).filter { $0.baseOffset >= start && $0.nextOffset <= end }
          guard let known = reference else {
            reference = (replica, batches)
            continue
          }
          if known.batches != batches {
            let ends: String = "they end at \(known.batches.last?.nextOffset ?? start) and \(batches.last?.nextOffset ?? start)"
            let files: String = "file sizes on node \(replica): \(node.logs.describe(name, durable: false))"
            let place = zip(known.batches, batches).first { $0 != $1 }.map { " at \($0.0.baseOffset)" } ?? ": \(ends); \(files)"
            return self.cluster.board.violate(.sameReplicas, "replicas \(known.node) and \(replica) diverge in \(name)\(place)")
          }
        }
      }
    }
  }

  private func commonEnd(of name: TopicPartition, _ partition: PartitionImage) -> Offset {
    let ends = partition.inSyncReplicas.compactMap { self.cluster.node($0) }.map { $0.logs.read(name, durable: false).endOffset }
    return ends.min() ?? .zero
  }
}
