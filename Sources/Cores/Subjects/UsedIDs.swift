import Model

/// A note in the cluster's metadata that outlasts `_schemas`: that topic's ID, and its highest schema ID.
///
/// No response reveals an ID before the note covers it. After a loss, new IDs begin well above it.
public struct UsedIDs: Equatable, Sendable, CustomStringConvertible {
  /// For asking the controller whether it accepts such notes.
  public static let example: UsedIDs = UsedIDs(topicID: .zero, id: 0)
  static let gap: Int = 100_000

  let topicID: KafkaUUID
  let id: Int

  init(topicID: KafkaUUID, id: Int) { (self.topicID, self.id) = (topicID, id) }

  public init?(_ text: String) {
    let parts: [Substring] = text.split(separator: ":")
    guard parts.count == 2, let topicID = KafkaUUID(String(parts[0])), let id = Int32(parts[1]), id >= 0 else { return nil }
    self.init(topicID: topicID, id: Int(id))
  }

  public var description: String { "\(self.topicID):\(self.id)" }

  /// Zero if the topic that `present` describes has lost nothing.
  func lastLostID(in present: UsedIDs) -> Int {
    present.topicID == self.topicID && present.id >= self.id ? 0 : self.id + min(Self.gap, (Int(Int32.max) - self.id) / 2)
  }
}
