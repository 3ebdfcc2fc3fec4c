import NIOCore
import Wire

/// Which addresses belong to brokers, and which of those brokers have left the cluster. A value without I/O or a clock.
struct BrokerRoster: Sendable {
  /// Metadata responses can list a fenced broker for a moment longer (`fenced.broker.linger.ms`). They do not count for this long.
  private static let fencingMemory: TimeAmount = .seconds(1)

  /// Every address that the cluster has named.
  private var nodes: [BrokerAddress: Int32] = [:]
  private var listed: Set<BrokerAddress> = []
  private var fencedUntil: [BrokerAddress: NIODeadline] = [:]
  private var lastDeparture: NIODeadline = .distantPast

  var addressCount: Int { self.nodes.count }

  func node(at address: BrokerAddress) -> Int32? { self.nodes[address] }

  /// Takes the brokers of a Metadata response.
  mutating func observe(listed brokers: [BrokerAddress: Int32], now: NIODeadline) {
    if self.listed.contains(where: { brokers[$0] == nil }) { self.lastDeparture = now }
    self.listed = Set(brokers.keys)
    self.nodes.merge(brokers) { $1 }
  }

  /// Returns false if the response lists no live broker, as that of a broker that is starting can.
  mutating func observe(_ response: DescribeClusterResponse, now: NIODeadline) -> Bool {
    var live: [BrokerAddress: Int32] = [:]
    for broker in response.brokers {
      let address = BrokerAddress(host: broker.host, port: Int(broker.port))
      if broker.isFenced { self.nodes[address] = broker.brokerId } else { live[address] = broker.brokerId }
    }
    if live.isEmpty { return false }
    self.observe(listed: live, now: now)
    self.fencedUntil = [:]
    for address in self.nodes.keys where live[address] == nil { self.markFenced(address, now: now) }
    return true
  }

  mutating func markFenced(_ address: BrokerAddress, now: NIODeadline) { self.fencedUntil[address] = now + Self.fencingMemory }

  /// Whether the cluster has just reported that the broker is not live.
  func isFenced(_ address: BrokerAddress, now: NIODeadline) -> Bool { self.fencedUntil[address].map { now < $0 } ?? false }

  func isUnlisted(_ address: BrokerAddress) -> Bool { self.nodes[address] != nil && !self.listed.contains(address) }

  /// Whether the broker behind a silent connection has left the cluster.
  ///
  /// An address that the cluster never named, such as a load balancer's, can lead to any broker. It counts as gone if some broker has
  /// left since the connection's last response.
  func isGone(_ address: BrokerAddress, lastHeard: NIODeadline, now: NIODeadline) -> Bool {
    guard self.nodes[address] != nil else { return self.lastDeparture > lastHeard }
    return self.isUnlisted(address) || self.isFenced(address, now: now)
  }
}
