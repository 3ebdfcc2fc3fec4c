import Base
import Metadata
import Model

/// Fenced brokers that clients are told of for a while, as if they were alive, though of no partition that they lead.
///
/// librdkafka (from 2.10 on) forgets a broker that Metadata does not list any more, in the same moment in which it moves the broker's
/// partitions to their new leaders, and then often finds these only a second later. If the broker is listed for a little longer, it moves
/// them at once. Not for long: requests on their way to a broker that was cut off are given up, and sent to others, when it is forgotten.
///
/// No request waits for a broker whose process has ended. librdkafka, which may ask a second late, sees that one ten times as long.
struct LingeringBrokers: Sendable {
  /// Until when each is listed.
  private var deadlines: [NodeID: (usual: Instant, librdkafka: Instant)] = [:]

  /// Follows a change of the metadata, in which the changed brokers became what they are in `new`.
  mutating func follow(_ delta: MetadataDelta, from old: MetadataImage, to new: MetadataImage, now: Instant, linger: Duration) {
    for node in delta.changedBrokers {
      guard let broker = new.broker(node), broker.isFenced else {
        self.deadlines[node] = nil
        continue
      }
      // One that registers anew is still fenced: it goes on to be listed for as long as before.
      guard let before = old.broker(node), !before.isFenced else { continue }
      let hasEnded = delta.fencingCauses[node] == .processDead || delta.fencingCauses[node] == .controlledShutdown
      self.deadlines[node] = (now + linger, now + linger * (hasEnded ? 10 : 1))
    }
  }

  func contains(_ node: NodeID, now: Instant, isLibrdkafka: Bool) -> Bool {
    self.deadlines[node].map { now < (isLibrdkafka ? $0.librdkafka : $0.usual) } ?? false
  }
}
