import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Synchronization
import Wire

/// Measures the round trip to a few other brokers on the inter-broker listener, with ApiVersions requests.
final class LinkProber: Sendable {
  private struct Link: Sendable {
    var epoch: BrokerEpoch
    var window: LatencyWindow = LatencyWindow()
    /// The lowest round trip so far. It is subtracted, because a distant broker is not a slow one.
    var baselineMicros: Int64?
    /// A lossy link has seconds without a loss, so a report covers two windows.
    var previousMicros: Int64?
  }

  private static var linksMax: Int { 3 }
  /// A replicated write needs several packets, and one loss delays it. Single requests mostly get through a link that stalls most writes.
  private static var burstLength: Int { 5 }
  /// A slower response ends a burst, so that every window has a sample.
  private static var burstRoundTripMax: Duration { .milliseconds(50) }
  private let node: NodeContext
  private let peers: BrokerClient
  private let links: Mutex<[NodeID: Link]> = Mutex([:])

  init(node: NodeContext) {
    self.node = node
    self.peers = BrokerClient("probe", node: node)
  }

  /// The next active brokers by ID that are not demoted.
  private func targets(_ image: MetadataImage) -> ArraySlice<BrokerRegistration> {
    let own = self.node.config.nodeID
    let usable = image.brokers.filter { $0.isActive && image.restrictions[$0.nodeID].demotion == nil }
    return (usable.filter { $0.nodeID > own } + usable.filter { $0.nodeID < own }).prefix(Self.linksMax)
  }

  /// Sends a request on each link that has none in flight.
  func probe(_ image: MetadataImage, inBursts: Bool) {
    for broker in self.targets(image) {
      let (id, start) = (broker.nodeID, self.node.environment.now())
      guard let peer = self.peers.peer(to: id, image) else { continue }
      let isFree = self.links.withLock { links in
        if links[id]?.epoch != broker.epoch { links[id] = Link(epoch: broker.epoch) }
        defer { links[id]?.window.begin(at: start) }
        return links[id]?.window.pendingSince == nil
      }
      if isFree { self.send(to: id, peer, start: start, count: inBursts ? Self.burstLength : 1, slowest: .zero) }
    }
  }

  /// Sends up to `count` requests, one after the other. The slowest one is the sample.
  private func send(to id: NodeID, _ peer: Peer, start: Instant, count: Int, slowest: Duration) {
    peer.call(ApiVersionsRequest(clientSoftwareName: "apus", clientSoftwareVersion: "0"), timeout: .seconds(3)) { result in
      let now = self.node.environment.now()
      let slowest = max(slowest, now - start)
      let continues = self.links.withLock { links in
        guard var link = links[id], link.window.pendingSince == start else { return false }
        defer { links[id] = link }
        link.window.cancel()
        switch result {
        case .success: link.baselineMicros = min(link.baselineMicros ?? .max, (now - start).wholeNanoseconds / 1_000)
        case .failure(.timedOut): break
        case .failure: return false
        }
        let continues = count > 1 && slowest < Self.burstRoundTripMax
        if continues { link.window.begin(at: now) } else { link.window.add(slowest) }
        return continues
      }
      if continues { self.send(to: id, peer, start: now, count: count - 1, slowest: slowest) }
    }
  }

  /// The latency of the best link: this broker is at fault only if all of its links are slow.
  func takeMicros(_ image: MetadataImage, now: Instant) -> Int64? {
    let targets = self.targets(image)
    return self.links.withLock { links in
      var best: Int64?
      // The minimum does not depend on the order.
      for (id, var link) in links {
        let micros = link.window.take(now: now)
        if let micros, let baseline = link.baselineMicros, targets.contains(where: { $0.nodeID == id }) {
          best = min(best ?? .max, max(0, (micros + (link.previousMicros ?? micros)) / 2 - baseline))
        }
        link.previousMicros = micros
        links[id] = image.broker(id) == nil ? nil : link
      }
      return best
    }
  }

  func close() { self.peers.close() }
}
