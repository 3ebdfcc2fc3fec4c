import Base
import ConfigCore
import Metadata
import Model

/// Carries out each `AddressPlacement` that names this broker.
///
/// It takes and announces addresses only under a lease, which a fenced broker can have too: the controller has responded to a recent
/// heartbeat, and the broker has read every move that took an address from it.
public struct AddressKeeper: Sendable {
  /// What the host must do with an address.
  public enum Action: Sendable {
    /// Add and announce it, and run `floating.address.command`. Must be ended.
    case take
    /// Extend its lifetime.
    case renew
    case announce
    /// Announce it, and make its owner's connections fail.
    case reset
    /// Must be ended.
    case remove
  }

  /// An action and its address. The host begins them in order.
  public struct Effect: Sendable {
    public let action: Action
    public let address: FloatingAddress
    public let order: AddressOrder
  }

  private struct Holding: Sendable {
    let address: FloatingAddress
    var order: AddressOrder
    var takeAt: Instant?
    var renewAt: Instant
    /// Nil until it is taken.
    var announceAt: Instant?
    var announcementCount: Int = 0
    var isRemoved: Bool = false
    var pendingCount: Int = 0
  }

  /// The kernel removes an address that is not renewed for so long, so a frozen or killed process loses it too.
  public static let lifetime: Duration = .seconds(3)
  /// An address outlasts the lease by so much. Otherwise each change of the controller would disconnect every client.
  public static let grace: Duration = .seconds(3)
  public static let stepInterval: Duration = .milliseconds(100)
  /// Linux responds to a connection's out-of-window packets at most twice a second.
  private static let repeatInterval: Duration = .milliseconds(600)
  /// They go on until a former holder has lost the address.
  private static let repeatCount: Int = 12

  private let node: NodeID
  private let incarnationID: KafkaUUID
  private let config: FloatingConfig
  private let mutant: TakeoverMutant?
  private var orders: [(order: AddressOrder, address: FloatingAddress, isRelease: Bool)] = []
  private var holdings: [Holding] = []
  private var leaseEnd: Instant?
  private var metadataOffset: Offset = .unknown
  private var hasAskedToServe: Bool = false
  private var surrenderedAt: Instant?

  public init(node: NodeID, incarnationID: KafkaUUID, config: FloatingConfig, mutant: TakeoverMutant? = nil) {
    (self.node, self.incarnationID, self.config, self.mutant) = (node, incarnationID, config, mutant)
  }

  /// For the next heartbeat.
  public var completedOrders: [AddressOrder] {
    self.orders.compactMap { order, address, isRelease in
      guard let holding = self.holdings.first(where: { $0.address.ip == address.ip }) else { return isRelease ? order : nil }
      if isRelease { return self.mutant.is(.releasesAddressDuringMove) ? order : nil }
      return holding.order == order && holding.announceAt != nil && !holding.isRemoved ? order : nil
    }
  }

  /// Ignores older metadata. A broker that has loaded its partitions goes through the changes of that time once more.
  public mutating func apply(_ brokers: [BrokerRegistration], at offset: Offset) {
    guard offset >= self.metadataOffset else { return }
    self.metadataOffset = offset
    self.orders = []
    guard let own = brokers.first(where: { $0.incarnationID == self.incarnationID }) else { return }
    // The controllers of Kafka and of earlier releases place no address.
    if own.floating == nil || own.floating?.holder == self.node || !own.isFenced {
      self.orders = [(AddressOrder(owner: self.node, version: own.floating?.version ?? -1), self.config.address, false)]
    }
    for owner in brokers where owner.isFenced && !own.isFenced {
      guard let placement = owner.floating, placement.holder == self.node else { continue }
      self.orders.append((AddressOrder(owner: owner.nodeID, version: placement.version), placement.address, placement.phase == .releasing))
    }
  }

  /// The controller does not wait for the lease of a broker that asks to be fenced. While that one starts, it is fenced anyway.
  public mutating func noteHeartbeat(wantsFence: Bool, now: Instant) {
    if !wantsFence { self.hasAskedToServe = true } else if self.hasAskedToServe { self.endLease(now: now) }
  }

  /// Responses to earlier heartbeats do not renew it.
  public mutating func endLease(now: Instant) {
    (self.leaseEnd, self.surrenderedAt) = (self.leaseEnd.map { min($0, now) }, now)
  }

  /// - Parameter start: when the heartbeat was sent.
  public mutating func grantLease(from start: Instant, until end: Instant) {
    if let time = self.surrenderedAt, start <= time { return }
    self.leaseEnd = max(self.leaseEnd ?? end, end)
  }

  /// A failed renewal may be ended too. A failed removal is left to the address's lifetime.
  public mutating func end(_ effect: Effect, hasSucceeded: Bool, now: Instant) {
    guard let index = self.holdings.firstIndex(where: { $0.address == effect.address }) else { return }
    if effect.action == .take || effect.action == .remove { self.holdings[index].pendingCount -= 1 }
    guard self.holdings[index].order == effect.order else { return }
    if !hasSucceeded {
      self.holdings[index].takeAt = min(self.holdings[index].takeAt ?? .distantFuture, now + .seconds(2))
      if effect.action == .renew { self.holdings[index].announceAt = nil }
    } else if effect.action == .take, self.holdings[index].announceAt == nil {
      (self.holdings[index].announceAt, self.holdings[index].announcementCount) = (now, 0)
      // A lost holder's command may still be running, and undo this one.
      if self.config.command != nil { self.holdings[index].takeAt = now + self.config.commandTimeout + .seconds(1) }
    }
  }

  /// To be called after each input, and every `stepInterval`.
  public mutating func step(now: Instant) -> [Effect] {
    guard let leaseEnd = self.leaseEnd else { return [] }
    let hasLease: Bool = now < leaseEnd
    let mayHold: Bool = now < leaseEnd + Self.grace || self.mutant.is(.holdsAddressWithoutLease)
    self.holdings.removeAll { $0.isRemoved && $0.pendingCount == 0 }
    for (order, address, isRelease) in self.orders where hasLease && !isRelease {
      if self.holdings.contains(where: { $0.address.ip == address.ip }) { continue }
      self.holdings.append(Holding(address: address, order: order, takeAt: now, renewAt: now + Self.lifetime / 3))
    }
    var effects: [Effect] = []
    for index in self.holdings.indices where !self.holdings[index].isRemoved {
      var holding: Holding = self.holdings[index]
      let order: AddressOrder? = self.orders.first { $0.address == holding.address && !$0.isRelease && mayHold }?.order
      let actions: [Action] = self.actions(&holding, order, hasLease: hasLease, now)
      effects += actions.map { Effect(action: $0, address: holding.address, order: holding.order) }
      self.holdings[index] = holding
    }
    return effects
  }

  private func actions(_ holding: inout Holding, _ order: AddressOrder?, hasLease: Bool, _ now: Instant) -> [Action] {
    // With another order, the address has been elsewhere in between. The removal closes the connections from before that.
    guard order == holding.order else {
      (holding.isRemoved, holding.pendingCount) = (true, holding.pendingCount + 1)
      return [.remove]
    }
    var actions: [Action] = []
    // After a stall the address may have expired, and a renewal would add it again.
    if holding.renewAt <= now, hasLease || now < holding.renewAt + Self.lifetime / 3 {
      holding.renewAt = now + Self.lifetime / 3
      actions.append(.renew)
    }
    guard hasLease else { return actions }
    if let due = holding.takeAt, due <= now, holding.pendingCount == 0 {
      (holding.takeAt, holding.pendingCount) = (nil, 1)
      actions.append(.take)
    }
    if let due = holding.announceAt, due <= now {
      holding.announcementCount += 1
      holding.announceAt = now + (holding.announcementCount < Self.repeatCount ? Self.repeatInterval : .seconds(10))
      let resets: Bool = holding.order.owner != self.node && [1, 2, 3, 5, 9].contains(holding.announcementCount)
      actions.append(resets ? .reset : .announce)
    }
    return actions
  }
}
