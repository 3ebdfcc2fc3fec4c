import Model

/// A note in the cluster's metadata that outlasts `_schemas`: that topic's ID, and a schema ID that it had.
///
/// Every change of it makes the brokers resolve their configs again, so it is renewed only every `step` IDs, or every few minutes.
/// After a loss, new IDs therefore begin well above it.
public struct UsedIDs: Equatable, Sendable, CustomStringConvertible {
  static let step: Int = 1_000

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
    present.topicID == self.topicID && present.id >= self.id ? 0 : self.id + min(100 * Self.step, (Int(Int32.max) - self.id) / 2)
  }
}
