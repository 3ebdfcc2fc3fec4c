import Base
import Election

/// What happened in one run, in order, for people to look at.
public struct LabStory: Sendable {
  /// Nodes are numbered from 0.
  public enum Event: Hashable, Sendable {
    /// `arrival` is nil if the message was lost.
    case message(String, from: Int, to: Int, arrival: Instant?)
    case claim(node: Int, LeaderClaim?)
    case fault(String, nodes: [Int])
  }
  public struct Entry: Hashable, Sendable {
    public var time: Instant
    public var event: Event
  }
  public private(set) var entries: [Entry] = []
  public init() {}

  // Faults that change what a node is doing.
  static let (killed, powerLost, started) = ("killed", "power lost", "restarted")
  static let (paused, goesOn) = ("paused", "resumed")

  mutating func add(_ event: Event, at time: Instant) { self.entries.append(Entry(time: time, event: event)) }
}
