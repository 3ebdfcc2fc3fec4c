import Base
import Model

/// The wall clocks that brokers report in their heartbeats. Each broker is told their median, or with only two clocks the other one. It
/// deletes records only if they are old enough by that clock and by its own.
public struct PeerClocks: Sendable {
  private struct Reading: Sendable {
    /// `none` from Kafka and earlier releases.
    var time: Timestamp
    var at: Instant
  }

  /// A clock may have been corrected since an older reading.
  private static let ageMax: Duration = .seconds(10)
  /// How long a controller that has no other clock waits for a fenced broker's. Those that restart with it are fenced at first.
  private static let patience: Duration = .seconds(10)
  private var readings: [NodeID: Reading] = [:]
  /// The first and the last of the readings that have followed each other within a minute.
  private var period: ClosedRange<Instant>?

  public init() {}

  /// Notes the clock of a registered broker or of the controller.
  public mutating func note(_ time: Timestamp, of node: NodeID, now: Instant) {
    self.period = (self.period.flatMap { now - $0.upperBound <= .seconds(60) ? min($0.lowerBound, now) : nil } ?? now)...now
    // The same in any order.
    if self.readings[node] == nil, time.rawValue > 0 { self.readings = self.readings.filter { now - $0.value.at <= Self.ageMax } }
    self.readings[node] = Reading(time: Timestamp(min(time.rawValue, .max / 2)), at: now)
  }

  /// 0 while a broker has yet to report the first such clock, and `none` if no other node has or will.
  public func reference(for node: NodeID, in image: MetadataImage, now: Instant) -> Timestamp {
    // The same in any order.
    let times: [(node: NodeID, time: Int64)] = self.readings.compactMap { other, reading in
      let isUsable: Bool = reading.time.rawValue > 0 && now - reading.at <= Self.ageMax
      return isUsable ? (other, reading.time.rawValue + (now - reading.at).wholeMilliseconds) : nil
    }
    let votes: [Int64] = times.filter { times.count > 2 || $0.node != node }.map(\.time).sorted()
    if !votes.isEmpty { return Timestamp(votes[(votes.count - 1) / 2]) }
    let isAwaited: Bool = image.brokers.contains { broker in
      broker.nodeID != node && !broker.isFenced && self.readings[broker.nodeID].map { now - $0.at > Self.ageMax } ?? true
    }
    if isAwaited { return Timestamp(0) }
    // The other brokers are down. What their clocks last said is still a second opinion.
    let earlier: [Int64] = image.brokers.compactMap { broker in
      guard broker.nodeID != node, let reading = self.readings[broker.nodeID], reading.time.rawValue > 0 else { return nil }
      return reading.time.rawValue + (now - reading.at).wholeMilliseconds
    }
    if let time = earlier.max() { return Timestamp(time) }
    let isPatient: Bool = now - (self.period?.lowerBound ?? now) < Self.patience
    return isPatient && image.brokers.contains { $0.nodeID != node && self.readings[$0.nodeID] == nil } ? Timestamp(0) : .none
  }
}
