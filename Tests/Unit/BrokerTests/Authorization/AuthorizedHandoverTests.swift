import AccessControl
import Metadata
import Model
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite struct AuthorizedHandoverTests {
  @Test func onlyAllowedRecordsAreRelayed() throws {
    let settings = ["authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"]
    let cluster = try TestCluster([settings, settings, settings])
    // The brokers are anonymous, and may not write to the topic.
    let grants: [(Principal, AclOperation, AclPattern)] = [
      (.anonymous, .clusterAction, .cluster), (.anonymous, .read, AclPattern(.topic, "t")),
      (Principal(user: "allowed"), .write, AclPattern(.topic, "t")),
    ]
    for (index, (principal, operation, pattern)) in grants.enumerated() {
      let binding = AclBinding(pattern: pattern, principal: principal, operation: operation, permission: .allow)
      try cluster.commit([.security(.acl(id: KafkaUUID(high: 1, low: UInt64(index)), binding))])
    }
    for node in cluster.nodes { node.broker.shared.metadata.metadataChanged(cluster.controller.image, MetadataDelta()) }
    try cluster.createTopic(configs: ["min.insync.replicas": "2"])
    cluster.run(.milliseconds(100))
    cluster[1].broker.beginHandover {}
    try cluster.elect(2, inSync: [2, 3])

    func produce(as user: String) throws -> ErrorCode? {
      let client = TestClient(ClientContext(connectionID: 2, listener: "PLAINTEXT", host: "h", port: 1, principal: Principal(user: user)))
      let (frame, slot) = (TestNode.frame(produceRequest("t", try batch([user])), version: 12), client.sink.open())
      cluster[1].broker.handle(frame, from: client.context, reply: Reply(sink: client.sink, slot: slot))
      let pending = Pending<ProduceResponse>(sink: client.sink, slot: slot, version: 12, responseKey: .produce)
      return try cluster.wait(pending)?.responses[0].partitionResponses[0].errorCode
    }
    #expect(try produce(as: "denied") == .topicAuthorizationFailed)
    #expect(try produce(as: "allowed") == ErrorCode.none)
    #expect(try cluster.consume(from: 2).values == ["allowed"])
  }
}
