import Base
import Metadata
import Model
import Testing
import VirtualWorld

@testable import Controller

@Suite struct ClusterRestartTests {
  /// Until its own broker has registered, a controller must assume that the whole cluster stopped, even if it has followed another
  /// controller since. Fencing the brokers one by one would leave the last in every ISR, and that one may have lost its disk.
  @Test(arguments: [false, true]) func aSecondControllerAfterAFullStopWaitsForAllBrokers(isOwnBrokerRegistered: Bool) throws {
    let cluster = try Cluster(seed: 1, voters: 3)
    for id in cluster.voters { try cluster.addBroker(id) }
    try cluster.expectAgreement()
    for node in cluster.nodes.values {
      node.controller.accompany(node.id, KafkaUUID(high: UInt64(node.id.rawValue), low: isOwnBrokerRegistered ? 1 : 2))
    }
    let first = try cluster.waitForActive().id
    cluster.kill(first)
    let second = try cluster.waitForActive()
    second.controller.brokerConnectionLost(first)
    cluster.world.run(for: .milliseconds(100))
    #expect(second.image.broker(first)?.isFenced == isOwnBrokerRegistered)
  }
}
