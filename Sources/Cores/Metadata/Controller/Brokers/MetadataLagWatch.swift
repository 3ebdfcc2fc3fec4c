import Base
import Model

/// Finds the brokers that send heartbeats but whose metadata stays late. They get no lease until they have caught up.
///
/// A broker is measured against its peers, so a change that keeps all of them busy fences none.
struct MetadataLagWatch: Sendable, Equatable {
  private struct Lag: Sendable, Equatable {
    /// Half of the other brokers had read this offset at `since`.
    var offset: Offset
    var since: Instant
    var isLate: Bool = false
  }

  private var lags: [NodeID: Lag] = [:]

  /// - Parameter peers: the offsets that the other unfenced brokers have reported.
  mutating func note(_ offset: Offset, of node: NodeID, peers: () -> [Offset], limit: Duration, now: Instant) {
    if let lag = self.lags[node], offset < lag.offset {
      self.lags[node]?.isLate = now - lag.since >= limit
      return
    }
    let others: [Offset] = peers().sorted()
    let common: Offset = others.isEmpty ? .unknown : others[others.count / 2]
    self.lags[node] = offset < common ? Lag(offset: common, since: now) : nil
  }

  mutating func forget(_ node: NodeID) { self.lags[node] = nil }

  /// What a late broker has to read; nil if it is not late.
  func overdueOffset(of node: NodeID) -> Offset? { self.lags[node].flatMap { $0.isLate ? $0.offset : nil } }
}

extension ControllerMachine {
  /// The brokers that are heard, and whose metadata has been behind for longer than `broker.metadata.lag.max.ms`.
  public var brokersWithLateMetadata: [NodeID] {
    self.image.brokers.filter { self.sessions.metadataLag.overdueOffset(of: $0.nodeID) != nil && self.sessions.isLive($0.nodeID, $0.epoch) }
      .map(\.nodeID)
  }

  /// Runs after the sessions have noted the heartbeat.
  mutating func watchMetadataLag(of broker: BrokerRegistration, at offset: Offset, now: Instant) {
    // A starting broker has much to read. One that was fenced for being late stays late until it has caught up.
    let isWatched: Bool = !broker.isFenced || self.sessions.metadataLag.overdueOffset(of: broker.nodeID) != nil
    guard offset < self.image.offset, isWatched, !broker.isKafka, !mutates(self.mutant, .toleratesLateMetadata) else {
      return self.sessions.metadataLag.forget(broker.nodeID)
    }
    var watch: MetadataLagWatch = self.sessions.metadataLag
    let peers: () -> [Offset] = { [sessions = self.sessions, brokers = self.image.brokers] in
      brokers.filter { !$0.isFenced && $0.nodeID != broker.nodeID }.map { sessions.metadataOffset($0.nodeID, $0.epoch) }
    }
    watch.note(offset, of: broker.nodeID, peers: peers, limit: self.settings.metadataLagMax, now: now)
    self.sessions.metadataLag = watch
  }
}
