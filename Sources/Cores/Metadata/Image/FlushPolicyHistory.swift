import ConfigCore
import Model

/// Finds the topics whose records a broker may have counted without a sync, in the metadata records that the broker has stored.
public struct FlushPolicyHistory: Sendable {
  private let node: NodeID
  private var ids: [String: KafkaUUID] = [:]
  private var names: Set<String> = []
  private var hasUnsyncedDefault: Bool = false

  public init(of node: NodeID) { self.node = node }

  /// Nil stands for all topics.
  public var unsyncedTopics: [KafkaUUID]? { self.hasUnsyncedDefault ? nil : self.names.sorted().compactMap { self.ids[$0] } }

  /// Takes the records of a snapshot, and then those of the log.
  public mutating func note(_ change: MetadataChange) {
    if case .topic(let name, let id) = change { self.ids[name] = id }
    guard case .config(let resource, Keys.topic.flushPolicy.name, let policy?) = change, policy != "fsync" else { return }
    if resource.kind == .topic { self.names.insert(resource.name) }
    if resource == .defaultBroker || resource == .broker(self.node) { self.hasUnsyncedDefault = true }
  }
}
