import Base
import Broker
import ConfigCore
import Controller
import Metadata
import Model
import Synchronization
import Takeover
import VirtualWorld

/// The floating addresses of all hosts, and where packets for them go. It checks what brokers do with them.
final class SimSubnet: Sendable {
  /// One process's interface.
  struct Host: AddressHost {
    let subnet: SimSubnet
    let node: SimNode
    let environment: WorldNode

    func perform(_ effect: AddressKeeper.Effect, connections: [AcceptedConnection], done: @escaping @Sendable (Bool) -> Void) {
      if self.environment.isAlive { self.subnet.perform(effect, connections, on: self, done) }
    }
  }

  /// What is known of one address.
  struct Address: Sendable {
    /// The broker whose host receives its packets.
    var route: NodeID?
    /// Until when each host has it.
    var expiries: [NodeID: Instant] = [:]
    /// When each broker was last its holder in the metadata.
    var entitled: [NodeID: Instant] = [:]
    var version: Int64 = -1
    /// The versions that came and went between two looks, and when they were found to be over.
    var missed: [(versions: Range<Int64>, end: Instant)] = []
    /// The commands that are running, of brokers that have stayed unfenced.
    var moving: Set<NodeID> = []
    var accepted: Set<AcceptedConnection> = []
    var reset: Set<AcceptedConnection> = []
  }

  static let listener: String = "FLOATING"
  static let port: UInt16 = 9094
  /// Of a move that only a former controller knows to be committed.
  private static let slack: Duration = .milliseconds(500)

  /// The network ignores announcements.
  let usesCommand: Bool
  /// By owner.
  let addresses: Mutex<[NodeID: Address]> = Mutex([:])
  private let newest: Mutex<Offset> = Mutex(.unknown)
  private let board: Board

  init(usesCommand: Bool, board: Board) { (self.usesCommand, self.board) = (usesCommand, board) }

  static func ip(of node: NodeID) -> String { "192.0.2.\(node)" }

  func settings(of node: NodeID) -> [String] {
    [
      Keys.cluster.floatingAddress.line("\(Self.ip(of: node))/24"), Keys.cluster.floatingAddressCommandTimeoutMs.line(2000),
      Keys.network.listenerSecurityProtocolMap.line("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,\(Self.listener):PLAINTEXT"),
    ] + (self.usesCommand ? [Keys.cluster.floatingAddressCommand.line("/move")] : [])
  }

  func address(of owner: NodeID) -> Address { self.addresses.withLock { $0[owner] } ?? Address() }

  /// `look` can miss a fencing that is over within milliseconds.
  func noteFenced(_ broker: NodeID) {
    // The same in any order.
    self.addresses.withLock { for owner in Array($0.keys) { $0[owner]?.moving.remove(broker) } }
  }

  /// Checks a committed image, unless a later one is known.
  func look(at image: MetadataImage, session: Duration) {
    guard self.newest.withLock({ exchange(&$0, with: max($0, image.offset)) }) <= image.offset else { return }
    let now: Instant = self.board.world.now
    for owner in image.brokers {
      guard let holder = owner.floating?.holder, let version = owner.floating?.version else { continue }
      var address: Address = self.address(of: owner.nodeID)
      if address.version + 1 < version { address.missed.append((address.version + 1..<version, now)) }
      (address.entitled[holder], address.version) = (now, version)
      address.moving = address.moving.filter { image.broker($0)?.isFenced == false }
      self.addresses.withLock { $0[owner.nodeID] = address }
      if !owner.isFenced, holder != owner.nodeID { self.violate("is with broker \(holder), but its owner is unfenced", owner.nodeID) }
      let limit: Duration = session + AddressKeeper.grace + AddressKeeper.lifetime + Self.slack
      for (node, expiry) in address.expiries.ordered(by: { $0.key < $1.key }) where expiry > address.entitled[node, default: now] + limit {
        self.violate("stays on the host of broker \(node), which has lost it", owner.nodeID)
      }
    }
  }

  private func perform(
    _ effect: AddressKeeper.Effect, _ connections: [AcceptedConnection], on host: Host, _ done: @escaping @Sendable (Bool) -> Void
  ) {
    guard let broker = host.node.life?.broker else { return }
    let (node, owner, world): (NodeID, NodeID, World) = (host.node.id, effect.order.owner, self.board.world)
    self.look(at: broker.controller.image, session: broker.config.cluster.session)
    var address: Address = self.address(of: owner)
    defer { self.addresses.withLock { $0[owner] = address } }
    for (versions, end) in address.missed where versions.contains(effect.order.version) {
      address.entitled[node] = max(end, address.entitled[node] ?? end)
    }
    if effect.action != .renew { self.board.record(.note("\(effect.action) \(effect.address.ip)"), host.node.subject) }
    if effect.action == .take || effect.action == .renew { address.expiries[node] = world.now + AddressKeeper.lifetime }
    if effect.action == .remove { address.expiries[node] = nil }
    if [.take, .announce, .reset].contains(effect.action) {
      if let last = address.entitled[node], world.now - last > broker.config.cluster.session + Self.slack {
        self.violate("is announced by broker \(node), which lost it \(world.now - last) ago", owner)
      }
      if !self.usesCommand { address.route = node }
    }
    if !address.accepted.isSuperset(of: connections) { self.violate("never had a connection that broker \(node) resets", owner) }
    if address.route == node, address.expiries[node, default: .origin] > world.now { address.reset.formUnion(connections) }
    if effect.action == .take, node != owner { self.board.count(.addressTakeover) }
    guard effect.action == .take, self.usesCommand else {
      _ = host.environment.schedule(after: .milliseconds(1)) { done(true) }
      return
    }
    // A refusal passes for a death. Such an owner may repeat an earlier command before it has read of its heir, which is no return.
    let isRepeat: Bool = effect.order.version < address.version && host.node.settings.disturbances.wasRefused(node, at: world.now)
    if node == owner, !isRepeat, let heir = address.moving.subtracting([node]).min() {
      self.violate("returns while broker \(heir) moves it", owner)
    }
    address.moving.insert(node)
    // The command outlives its broker.
    let succeeds: Bool = world.draw(0...9) > 0 || world.now - .origin > host.node.settings.plan.calm + host.node.settings.plan.trouble
    world.after(.milliseconds(world.draw(10...1900))) {
      self.addresses.withLock {
        $0[owner]?.moving.remove(node)
        if succeeds { $0[owner]?.route = node }
      }
      if host.environment.isAlive { _ = host.environment.schedule(after: .zero) { done(succeeds) } }
    }
  }

  private func violate(_ text: String, _ owner: NodeID) { self.board.violate(.progress, "the address of broker \(owner) \(text)") }
}
