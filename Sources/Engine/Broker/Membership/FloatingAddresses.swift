import Base
import ConfigCore
import Environment
import Metadata
import Model
import Synchronization
import Takeover
import Wire

/// Runs a broker's `AddressKeeper`. Nothing removes its addresses at a shutdown: they refuse connections until they expire.
final class FloatingAddresses: Sendable {
  let connections: FloatingConnections
  private let node: NodeContext
  private let host: any AddressHost
  private let keeper: Mutex<AddressKeeper>
  private let brokers: Mutex<[BrokerRegistration]> = Mutex([])
  private let isClosed: Atomic<Bool> = Atomic(false)

  /// Nil without `floating.address`.
  init?(node: NodeContext, cache: MetadataCache, host: (any AddressHost)?) {
    guard let config = node.config.floating, let host else { return nil }
    #if APUS_MUTANTS
      let mutant: TakeoverMutant? = node.environment.mutant.flatMap { TakeoverMutant(rawValue: $0) }
    #else
      let mutant: TakeoverMutant? = nil
    #endif
    (self.node, self.host) = (node, host)
    self.connections = FloatingConnections(node: node, cache: cache, listeners: config.listeners, mutant: mutant)
    self.keeper = Mutex(AddressKeeper(node: node.config.nodeID, incarnationID: node.incarnationID, config: config, mutant: mutant))
  }

  var completedOrders: [AddressOrder] { self.keeper.withLock { $0.completedOrders } }

  func start() {
    if self.isClosed.load(ordering: .relaxed) { return }
    self.step { _ in }
    self.connections.fetchChanges()
    _ = self.node.environment.schedule(after: AddressKeeper.stepInterval) { [weak self] in self?.start() }
  }

  func close() {
    self.isClosed.store(true, ordering: .relaxed)
    self.connections.close()
  }

  func apply(_ image: MetadataImage) {
    let before: [BrokerRegistration] = self.brokers.withLock { exchange(&$0, with: image.brokers) }
    if before == image.brokers { return }
    func isUnplaced(_ broker: BrokerRegistration) -> Bool { broker.incarnationID == self.node.incarnationID && broker.floating == nil }
    if image.brokers.contains(where: isUnplaced), !before.contains(where: isUnplaced) {
      let advice: String = "restart this broker after all controllers are upgraded"
      self.node.events.record(.configWarning("the controller does not support floating.address, so the address will not move: \(advice)"))
    }
    self.connections.apply(image.brokers)
    self.step { $0.apply(image.brokers, at: image.offset) }
  }

  /// The next step acts on it, so that the control thread does no more than this.
  func grantLease(from start: Instant, until end: Instant) { self.keeper.withLock { $0.grantLease(from: start, until: end) } }

  func noteHeartbeat(wantsFence: Bool, now: Instant) { self.keeper.withLock { $0.noteHeartbeat(wantsFence: wantsFence, now: now) } }
  func endLease(now: Instant) { self.keeper.withLock { $0.endLease(now: now) } }

  /// The response to a rejected registration has no message.
  func explainRejection(_ image: MetadataImage) {
    guard let ip = self.node.config.floating?.address.ip, let owner = image.brokers.first(where: { $0.floating?.address.ip == ip }),
      owner.nodeID != self.node.config.nodeID
    else { return }
    self.node.events.record(.configWarning("floating.address \(ip) belongs to broker \(owner.nodeID)"))
  }

  /// The lock keeps the effects in order.
  private func step(_ input: (inout AddressKeeper) -> Void) {
    self.keeper.withLock { keeper in
      input(&keeper)
      if self.isClosed.load(ordering: .relaxed) { return }
      for effect in keeper.step(now: self.node.environment.now()) {
        self.host.perform(effect, connections: effect.action == .reset ? self.connections.copy(of: effect.order.owner) : []) { result in
          self.step { $0.end(effect, hasSucceeded: result, now: self.node.environment.now()) }
        }
      }
    }
  }
}
