import Base
import Broker
import Controller
import Environment
import Metadata
import Model
import Synchronization
import Testing
import VirtualWorld

@testable import ClusterSimulation

/// What the active controller sends does not arrive.
@Suite struct CutLinkTests {
  @Test func heartbeatsContinueWhileTheirResponsesAreOutstanding() throws {
    var options = SimulationOptions(nodeCount: 1, faults: [], traceCapacity: 1)
    options.roles = .separate
    let cluster = SimCluster(seed: 1, options: options)
    defer { cluster.end() }
    try cluster.startNodes(settings: ["broker.session.timeout.ms=2000"])
    let (controller, broker) = (cluster.nodes[0], cluster.brokers[0])
    func isFenced() -> Bool? { controller.servingBroker?.controller.image.broker(broker.id)?.isFenced }
    cluster.world.run(for: .milliseconds(200))

    // Heartbeats arrive for 2 s, until the first one times out and closes the connection. The session ends 2 s after the last.
    cluster.world.net.cut(from: controller.machine, to: broker.machine)
    cluster.world.run(for: .milliseconds(3_600))
    #expect(isFenced() == false)
    cluster.world.run(for: .seconds(1))
    #expect(isFenced() == true)
  }

  /// Another controller may have created the credential meanwhile.
  @Test func anIsolatedControllerDoesNotReportThatACredentialIsMissing() throws {
    let cluster = SimCluster()
    defer { cluster.end() }
    try cluster.startNodes()
    let active = try #require(cluster.nodes.first { $0.servingBroker?.controller.isActive == true })
    func removeCredential() throws -> ErrorCode? {
      let results = Mutex<[ErrorCode?]>([])
      let peer = cluster.admin.client.peer(at: NodeAddress(host: active.host, port: NodeSettings.clientPort))
      SecurityItem(kind: .credential, user: "alice").send(removing: true, to: peer, timeout: .milliseconds(300)) { result in
        results.withLock { $0.append(result) }
      }
      try cluster.advance { results.withLock { !$0.isEmpty } }
      return results.withLock { $0[0] }
    }
    // A response would also wait for any uncommitted record of the startup.
    cluster.world.run(for: .milliseconds(500))
    #expect(try removeCredential() == .resourceNotFound)

    for other in cluster.nodes where other !== active {
      cluster.world.net.cut(from: active.machine, to: other.machine)
      cluster.world.net.cut(from: other.machine, to: active.machine)
    }
    #expect(try removeCredential() == nil)
  }
}
