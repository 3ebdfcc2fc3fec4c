import Model

/// Holds back the records of a metadata transaction (KIP-868) until it ends. Kafka's controller writes them; Apus only aborts them.
public struct MetadataTransaction: Sendable {
  /// The largest transaction is a migration from ZooKeeper, with about one record for each partition.
  private static let recordCountMax: Int = 10_000_000

  public private(set) var isOpen: Bool = false
  private var pending: [MetadataChange] = []

  public init() {}

  /// Takes the next record of the log, and calls `apply` for each record that takes effect at its offset.
  public mutating func replay(_ change: MetadataChange, _ apply: (MetadataChange) throws(ReplayError) -> Void) throws(ReplayError) {
    if case .kafka(.beginTransaction) = change {
      if self.isOpen { throw .invalidTransaction("a transaction is already open") }
      self.isOpen = true
    } else if case .kafka(let marker) = change, marker == .endTransaction || marker == .abortTransaction {
      guard self.isOpen else { throw .invalidTransaction("no transaction is open") }
      let committed = marker == .endTransaction ? self.pending : []
      self = MetadataTransaction()
      for record in MetadataChange.orderingPartitions(committed) { try apply(record) }
      try apply(change)
    } else if self.isOpen {
      guard self.pending.count < Self.recordCountMax else { throw .invalidTransaction("it has over \(Self.recordCountMax) records") }
      self.pending.append(change)
    } else {
      try apply(change)
    }
  }
}

extension MetadataChange {
  /// Sorts each run of one topic's new partitions. Kafka lists them in hash order in snapshots and when it migrates from ZooKeeper.
  public static func orderingPartitions(_ changes: [MetadataChange]) -> [MetadataChange] {
    var ordered = changes
    var start = 0
    while start < changes.count {
      var run: [TopicIDPartition] = []
      while start + run.count < changes.count, case .partition(let id, _) = changes[start + run.count],
        id.topicID == (run.first ?? id).topicID
      {
        run.append(id)
      }
      for (target, source) in run.indices.sorted(by: { run[$0] < run[$1] }).enumerated() where target != source {
        ordered[start + target] = changes[start + source]
      }
      start += max(1, run.count)
    }
    return ordered
  }
}
