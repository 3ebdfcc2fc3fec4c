import CommandSupport
import KafkaClient
import Mirrors
import Wire

/// `__resync-TIME-TOPIC`: the name of a `SavedCopy`. No mirror copies it.
package struct SavedCopyName {
  let text: String
  let time: Int64

  init(topic: String, time: Int64) {
    let whole: String = "__resync-\(time)-\(topic)"
    // Long names that begin alike must stay apart.
    let hash: UInt64 = topic.utf8.reduce(0) { $0 &* 131 &+ UInt64($1) }
    (self.text, self.time) = (whole.count <= 249 ? whole : "\(whole.prefix(232))-\(String(hash, radix: 16))", time)
  }

  init?(_ text: String) {
    let parts: [Substring] = text.split(separator: "-", maxSplits: 2)
    guard parts.count == 3, parts[0] == "__resync", let time = Int64(parts[1]) else { return nil }
    (self.text, self.time) = (text, time)
  }

  func belongs(to topic: String) -> Bool { Self(topic: topic, time: self.time).text == self.text }

  /// Oldest first.
  static func all(_ admin: KafkaAdmin) async throws -> [Self] {
    try await admin.describeTopics().compactMap { try Self($0.get().name) }.sorted { $0.time < $1.time }
  }

  /// What to do with each saved copy of `topics`.
  package static func advice(on topics: [MirrorStatus.Topic], _ admin: KafkaAdmin) async -> [String] {
    if topics.isEmpty { return [] }
    do {
      var lines: [String] = []
      for saved in try await Self.all(admin) {
        guard let topic = topics.first(where: { saved.belongs(to: $0.name) }) else { continue }
        lines.append("\(saved.text) has records from before a resync. \(try await saved.advice(on: topic, admin))")
      }
      return lines
    } catch { return [TerminalText.escaped("Warning: cannot check the topics that a resync has saved: \(error)")] }
  }

  /// For when `topic` has all its keys. Deleting a saved copy also deletes its backup, so the topic's own must have them first.
  package static func deletionAdvice(for saved: String, of topic: String, _ admin: KafkaAdmin) async throws -> String {
    let described: TopicDescription = try await admin.describeTopics([topic])[0].get()
    let backups: [TopicPartition: BackupState] = try await BackupState.take(of: described, admin)
    if backups.count < described.partitions.count {
      return "Keep \(saved): not every leader of \(topic) has said whether it has a backup. That needs DESCRIBE on the cluster."
    }
    if backups.values.contains(.behind) {
      return "Keep \(saved) until \(topic) is backed up: in `apus topic describe \(topic)`, UPLOADED END must reach the present end "
        + "offset of each partition. By default, that takes up to 11 minutes, unless uploads are paused, fail or wait for a transaction."
    }
    return "You can delete \(saved), with any records that \(topic) has not taken over."
  }

  private func advice(on topic: MirrorStatus.Topic, _ admin: KafkaAdmin) async throws -> String {
    if Self.hasCaughtUp(topic) {
      return "The new copy has caught up. \(try await Self.deletionAdvice(for: "it", of: topic.name, admin))"
    }
    let command: String = "`apus mirror recover \(topic.name)`"
    if topic.promotions.isEmpty {
      return "Keep it: the new copy has not caught up, or is behind again. If the source is lost, promote, and run \(command)."
    }
    return "Before clients start, and before you delete the mirror, run \(command). It says whether keys are still missing."
  }

  /// By offsets, because a time lag can stem from a producer's clock.
  private static func hasCaughtUp(_ topic: MirrorStatus.Topic) -> Bool {
    if !topic.promotions.isEmpty { return topic.promotions.allSatisfy { $0.sourceEnd >= 0 && $0.copiedEnd >= $0.sourceEnd } }
    return topic.partitions.allSatisfy { $0.fault.isEmpty && $0.sourceEnd >= 0 && $0.highWatermark == $0.sourceEnd }
  }
}
