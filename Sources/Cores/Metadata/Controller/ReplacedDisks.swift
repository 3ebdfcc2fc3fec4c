import Model

/// A broker registers with none of its former log directories, or is unregistered and can come back with any.
///
/// A replica whose directory it had yet to report would count as present, and an empty log would take its place. Such a replica is
/// assigned to a former directory, so that it is missing like the others.
struct ReplacedDisks: Sendable {
  private let node: NodeID
  private let former: KafkaUUID

  init?(of existing: BrokerRegistration, by directories: [KafkaUUID]) {
    guard let former = existing.logDirectories.first, !existing.logDirectories.contains(where: directories.contains) else { return nil }
    (self.node, self.former) = (existing.nodeID, former)
  }

  /// `records`, which have at most one change of each partition, with the assignments of `partitions`.
  func assign(_ partitions: [TopicIDPartition], in records: [MetadataChange], _ image: MetadataImage) -> [MetadataChange] {
    var unassigned: Set<TopicIDPartition> = Set(partitions.filter { self.isUnassigned(image.partition($0)) })
    let changed: [MetadataChange] = records.map { record in
      guard case .partitionChange(let id, let change) = record, unassigned.remove(id) != nil else { return record }
      return self.assign(id, in: change, image)
    }
    var change: PartitionChange = PartitionChange()
    change.reason = .directoryAssigned
    return changed + partitions.filter(unassigned.contains).map { self.assign($0, in: change, image) }
  }

  private func isUnassigned(_ partition: PartitionImage?) -> Bool {
    guard let partition, partition.isReplica(self.node) else { return false }
    let directory: KafkaUUID = partition.directory(of: self.node)
    return directory.isReservedDirectory && directory != .lostDirectory
  }

  private func assign(_ id: TopicIDPartition, in change: PartitionChange, _ image: MetadataImage) -> MetadataChange {
    guard let partition = image.partition(id) else { return .partitionChange(id, change) }
    var change: PartitionChange = change
    let replicas: [NodeID] = change.assignedReplicas ?? partition.assignedReplicas
    let directories: [KafkaUUID] = change.directories ?? replicas.map(partition.directory(of:))
    change.directories = zip(replicas, directories).map { $0 == self.node ? self.former : $1 }
    return .partitionChange(id, change)
  }
}
