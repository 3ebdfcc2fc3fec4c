import Model

/// The measurement behind a demotion or a leader move. It is stored in the metadata log.
public struct MoveCause: Sendable, Hashable, CustomStringConvertible {
  /// The numbers are stored and must not change.
  public enum Signal: Int8, Sendable, Hashable, CaseIterable {
    case sync = 1
    case request = 2
    case replication = 3
    case load = 4
    /// The new leader's rack is number `measured` of the `reference` racks in `leader.racks`.
    case rack = 5
  }

  public var nodeID: NodeID
  public var signal: Signal
  /// A latency in microseconds, or for `load` the broker's `LoadReport.Rates.cost`.
  public var measured: Int64
  /// The median latency of the other brokers, or for `load` the cost on the new leader.
  public var reference: Int64

  public init(nodeID: NodeID, signal: Signal, measured: Int64, reference: Int64) {
    (self.nodeID, self.signal, self.measured, self.reference) = (nodeID, signal, measured, reference)
  }

  /// Nil for signal 0 and for the signals of later versions.
  public init?(broker: Int32, signal: Int8, measured: Int64, reference: Int64) {
    guard let signal = Signal(rawValue: signal) else { return nil }
    self.init(nodeID: NodeID(broker), signal: signal, measured: measured, reference: reference)
  }

  public var description: String {
    func tenths(_ value: Int64) -> String { "\(value / 10).\(value.magnitude % 10)" }
    if self.signal == .rack { return "the rack of broker \(self.nodeID) is choice \(self.measured) of leader.racks" }
    if self.signal == .load {
      return "load \(tenths(self.measured / 100_000)) MB/s on broker \(self.nodeID), "
        + "\(tenths(self.reference / 100_000)) MB/s on the new leader"
    }
    return "\(self.signal) latency \(tenths(self.measured / 100)) ms on broker \(self.nodeID), "
      + "\(tenths(self.reference / 100)) ms on its peers"
  }
}
