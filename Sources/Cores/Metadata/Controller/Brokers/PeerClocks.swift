import Base
import Model

/// The wall clocks that brokers report in their heartbeats. Each broker is told the latest one of another node, and deletes records only if
/// they are old enough by that clock and by its own.
public struct PeerClocks: Sendable {
  private struct Reading: Sendable {
    /// `none` from Kafka and earlier releases.
    var time: Timestamp
    var at: Instant
  }

  /// A clock may have been corrected since an older reading.
  private static let ageMax: Duration = .seconds(10)
  private var readings: [NodeID: Reading] = [:]

  public init() {}

  /// Notes the clock of a registered broker or of the controller.
  public mutating func note(_ time: Timestamp, of node: NodeID, now: Instant) {
    // The same in any order.
    if self.readings[node] == nil { self.readings = self.readings.filter { now - $0.value.at <= Self.ageMax } }
    self.readings[node] = Reading(time: Timestamp(min(time.rawValue, .max / 2)), at: now)
  }

  /// 0 while an unfenced broker has yet to report the first such clock, and `none` if no other node will.
  public func latest(except node: NodeID, in image: MetadataImage, now: Instant) -> Timestamp {
    var latest: Int64 = -1
    // The same in any order.
    for (other, reading) in self.readings where other != node && reading.time.rawValue > 0 && now - reading.at <= Self.ageMax {
      latest = max(latest, reading.time.rawValue + (now - reading.at).wholeMilliseconds)
    }
    if latest > 0 { return Timestamp(latest) }
    let isAwaited: Bool = image.brokers.contains { broker in
      broker.nodeID != node && !broker.isFenced && self.readings[broker.nodeID].map { now - $0.at > Self.ageMax } ?? true
    }
    return isAwaited ? Timestamp(0) : .none
  }
}
