import Base
import Broker
import Environment
import Model
import Peers
import VirtualWorld
import Wire

/// A user who reads one partition in a fetch session for a few seconds. Once the broker has applied the removal of the user's ACL, the
/// session must return no more data.
struct SimTenant: Sendable {
  private let acl: SecurityItem
  private let node: SimNode
  private let topicID: KafkaUUID
  private let client: SimClient
  private let peer: Peer
  private var session: (id: Int32, epoch: Int32) = (0, 0)
  private var fetchesLeft: Int = 20

  init(acl: SecurityItem, node: SimNode, topicID: KafkaUUID, client: SimClient) {
    (self.acl, self.node, self.topicID, self.client) = (acl, node, topicID, client)
    self.peer = Peer(
      NodeAddress(host: node.host, port: NodeSettings.clientPort), for: .data, clientID: SimulatedLogin.clientID(of: acl.user),
      environment: client.environment)
  }

  func fetch() {
    // The session exists only after a successful read, so this broker process has had the ACL.
    let isRevoked = self.session.id != 0 && self.node.servingBroker?.securityImage.map { self.acl.exists(in: $0) } == false
    let topic = FetchRequest.FetchTopic(topicId: self.topicID, partitions: [.init(partition: 0, fetchOffset: 0, partitionMaxBytes: 1)])
    let request = FetchRequest(
      maxWaitMs: 0, minBytes: 0, maxBytes: 1, sessionId: self.session.id, sessionEpoch: self.session.epoch,
      topics: self.session.id == 0 ? [topic] : [])
    self.peer.call(request, timeout: .seconds(2) + self.client.extraTimeout) { result in
      guard case .success(let response) = result, response.errorCode == .none, self.fetchesLeft > 0 else { return self.peer.close() }
      let code = response.responses.first?.partitions.first?.errorCode
      if isRevoked, code == .topicAuthorizationFailed {
        self.client.board.count(.accessRevoked)
        return self.peer.close()
      }
      if code == ErrorCode.none {
        self.client.board.count(.accessGranted)
        if isRevoked { self.client.board.violate(.authorization, "node \(self.node.id) served a fetch after it removed \(self.acl)") }
      }
      var next = self
      next.fetchesLeft -= 1
      if self.session.id != 0 || code == ErrorCode.none {
        next.session = (response.sessionId, response.sessionId == 0 ? 0 : self.session.epoch + 1)
      }
      _ = self.client.environment.schedule(after: .milliseconds(250)) { [next] in next.fetch() }
    }
  }
}
