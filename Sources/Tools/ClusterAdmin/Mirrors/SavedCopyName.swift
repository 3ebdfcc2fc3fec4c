import CommandSupport
import KafkaClient
import Mirrors
import Wire

/// `__resync-TIME-END-TOPIC`: the name of a `SavedCopy`, which tells later commands whether it is still needed. No mirror copies it.
package struct SavedCopyName {
  let text: String
  private let time: Int64
  /// The sum of the source's end offsets, or of the cuts if no partition was expected to be emptied. A copy with less lacks records.
  private let end: Int64

  init(topic: String, time: Int64, end: Int64) {
    (self.text, self.time, self.end) = (String("__resync-\(time)-\(end)-\(topic)".prefix(249)), time, end)
  }

  init?(_ text: String) {
    let parts: [Substring] = text.split(separator: "-", maxSplits: 3)
    guard parts.count == 4, parts[0] == "__resync", let time = Int64(parts[1]), let end = Int64(parts[2]) else { return nil }
    (self.text, self.time, self.end) = (text, time, end)
  }

  /// What to do with each saved copy of `topics`.
  package static func advice(on topics: [MirrorStatus.Topic], _ admin: KafkaAdmin) async -> [String] {
    if topics.isEmpty { return [] }
    let names: [Self]
    do { names = try await admin.describeTopics().compactMap { try? Self($0.get().name) } } catch {
      return [TerminalText.escaped("Warning: cannot look for topics that a resync has saved: \(error)")]
    }
    let configs: [String: [String: String]]? = try? await admin.topicConfigs(names.map { $0.text }, names: [SavedCopy.sealKey])
    return names.compactMap { saved in
      guard let topic = topics.first(where: { Self(topic: $0.name, time: saved.time, end: saved.end).text == saved.text }) else {
        return nil
      }
      guard configs?[saved.text]?[SavedCopy.sealKey] == "0" else {
        return "\(saved.text) is not known to be complete, so do not replay it. If its resync was interrupted, delete it."
      }
      return "\(saved.text) has records of \(topic.name) from before a resync. \(saved.advice(on: topic))"
    }
  }

  private func advice(on topic: MirrorStatus.Topic) -> String {
    if Self.completeTime(of: topic) > self.time {
      return "The new copy has caught up, so you can delete it, with any records that the source lacked."
    }
    let isWritten: Bool = zip(topic.partitions, topic.promotions).contains { $0.highWatermark > $1.copiedEnd + Int64($1.abortedCount) }
    let isKnown: Bool = topic.partitions.allSatisfy { $0.leaderId >= 0 }
    guard isKnown, !isWritten, topic.partitions.reduce(0, { $0 &+ $1.highWatermark }) < self.end else {
      return "A replay could overwrite newer values. Delete it if \(topic.name) lacks none of its keys."
    }
    let lead: String = topic.promotions.isEmpty ? "If the source is lost, promote, and before" : "Before"
    return "The new copy has not caught up. \(lead) clients write, set the keys back to their saved "
      + "values: apus consume \(self.text) --from-beginning --exit-at-end --json --no-schema "
      + "| apus produce \(topic.name) --json --no-schema"
  }

  /// Negative if it is not known.
  private static func completeTime(of topic: MirrorStatus.Topic) -> Int64 {
    if let time = topic.promotions.map({ $0.completeTimeMs }).min() { return time }
    return topic.partitions.map { $0.lagMs < 0 || $0.resyncOffset >= 0 ? -1 : WallClock.milliseconds() - $0.lagMs }.min() ?? -1
  }
}
