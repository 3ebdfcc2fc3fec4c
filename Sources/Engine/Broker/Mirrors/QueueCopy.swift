import Base
import Groups
import Mirroring
import Model
import Shares

/// Gives a share group that this broker coordinates the source's progress. It writes only what differs.
struct QueueCopy: Sendable {
  typealias Done = @Sendable ([ErrorCode]) -> Void

  private let name: String
  private let context: MirrorContext
  private var wanted: [TopicIDPartition: QueueProgress] = [:]
  private var topicNames: [KafkaUUID: String] = [:]
  private var deleted: [KafkaUUID] = []

  /// - Parameter copyID: nil for a topic that is no longer being copied.
  init(_ group: OffsetPlan.Group, context: MirrorContext, copyID: (String) -> KafkaUUID?) {
    (self.name, self.context) = (group.name, context)
    for commit in group.commits {
      guard let id = copyID(commit.partition.topic) else { continue }
      (self.wanted[TopicIDPartition(id, commit.partition.partition)], self.topicNames[id]) = (commit.progress, commit.partition.topic)
    }
    self.deleted = Set(group.deleted.compactMap { copyID($0.topic) }).subtracting(self.topicNames.keys).ordered()
  }

  func run(_ done: @escaping Done) {
    if self.deleted.isEmpty { return self.compare(done) }
    self.context.groups.askShareGroup(self.name, .deleteOffsets(topics: self.deleted)) { _ in self.compare(done) }
  }

  private func compare(_ done: @escaping Done) {
    if self.wanted.isEmpty { return done([]) }
    let ids: [TopicIDPartition] = self.wanted.keys.ordered()
    self.context.groups.askShareGroup(self.name, .describe) { result in
      guard case .success(.described(let group)) = result else { return self.store(self.wanted, done) }
      self.context.shareStates.send(group: self.name, ids.map { ($0, .summary) }) { states in
        var changed: [TopicIDPartition: QueueProgress] = self.wanted
        for (id, state) in zip(ids, states) where group.partitions.contains(id) && (try? state.get())?.progress == changed[id] {
          changed[id] = nil
        }
        if changed.isEmpty { done([]) } else { self.store(changed, done) }
      }
    }
  }

  private func store(_ changed: [TopicIDPartition: QueueProgress], _ done: @escaping Done) {
    self.context.groups.askShareGroup(self.name, .copyOffsets(changed, topicNames: self.topicNames)) { result in
      guard case .success(.changed(let results)) = result else { return done([result.rejection.code]) }
      done(results.keys.ordered().compactMap { results[$0]?.code })
    }
  }
}
