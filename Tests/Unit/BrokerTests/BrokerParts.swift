import Metadata
import Model
import Transactions

@testable import Broker

// Shortcuts to the parts of a node, for tests that inspect them or play the controller themselves.
extension Broker {
  private var server: BrokerServer { self.brokerServer! }

  var brokerEpoch: BrokerEpoch { self.shared.node.brokerEpoch }
  var incarnationID: KafkaUUID { self.shared.node.incarnationID }
  var deadlineCount: Int { self.shared.node.deadlines.count }
  var waitingFetchCount: Int { self.shared.connectionWaits.count }
  var catalog: Catalog { self.shared.cache.catalog }
  var directories: ServedDirectories { self.shared.logs.directories }
  var fetchers: ReplicaFetchers { self.server.replicator.fetchers }
  var markerPeers: BrokerClient { self.server.coordinators.markerPeers }
  var verificationPeers: BrokerClient { self.server.coordinators.verificationPeers }

  func noteRegistration(_ epoch: BrokerEpoch) { self.server.noteRegistration(epoch) }
  /// Stands in for `start`.
  func connect(to controller: any ControllerChannel) {
    self.server.replicator.connect(to: controller)
    self.shared.node.beginServing()
  }
  func apply(_ image: MetadataImage, _ delta: MetadataDelta) { self.server.publisher.publish(image, delta) }
  func finishLogWork() { while self.server.replicas.runLogWork() {} }
  func leaseRenewed() { self.server.replicator.leaseRenewed() }
  func startBackgroundWork() { self.server.startBackgroundWork() }
  func writeCheckpoints() { self.shared.logs.writeCheckpoints() }
  func beginHandover(_ ready: @escaping @Sendable () -> Void) { self.server.services.relay.beginHandover(ready) }
  func finishHandover(_ done: @escaping @Sendable () -> Void) { self.server.services.relay.finishHandover(done) }

  func askTransactions(_ id: String, _ request: TransactionRequest, _ reply: @escaping TransactionReply) {
    self.server.coordinators.transactions.askTransactions(id, request, reply)
  }
}
