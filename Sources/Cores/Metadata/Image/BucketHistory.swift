import Model

/// The recent events on which a cluster bases changes to its object store. Only a cluster with tiered storage records them.
///
/// Forgetting one is safe: the objects of a topic whose deletion is not known are kept and reported.
public struct BucketHistory: Hashable, Sendable {
  /// Oldest first.
  public private(set) var starts: [BrokerStart]
  public private(set) var deletedTopics: [KafkaUUID]

  public init(starts: [BrokerStart] = [], deletedTopics: [KafkaUUID] = []) { (self.starts, self.deletedTopics) = (starts, deletedTopics) }

  public var isEmpty: Bool { self.starts.isEmpty && self.deletedTopics.isEmpty }

  mutating func append(_ events: BucketHistory, at offset: Offset) {
    for var start in events.starts {
      if start.offset == .unknown { start.offset = offset }
      self.starts = self.starts.suffix(127) + [start]
    }
    if !events.deletedTopics.isEmpty { self.deletedTopics = (self.deletedTopics + events.deletedTopics).suffix(10_000) }
  }
}

extension ControllerMachine {
  func records(of events: BucketHistory) -> [MetadataChange] { self.settings.allowsTiering && !events.isEmpty ? [.bucket(events)] : [] }
}
