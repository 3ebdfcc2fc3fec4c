import AccessControl
import Model
import Testing
import Wire

/// Two Unicode spellings of an ID are two resources, so the allowed one gives no access to the denied one.
@Suite struct UnicodeNameTests {
  private let denied: String = "caf\u{E9}"
  private let allowed: String = "cafe\u{301}"
  private let world: AuthorizedNode
  private let user: TestClient
  private var node: TestNode { self.world.node }

  init() throws {
    self.world = try AuthorizedNode()
    self.user = try self.world.user([.topic(.all), .group(.all, "*"), Grant(operation: .all, type: .transactionalID, name: "*")])
    try self.world.add(
      [.group(.all, self.denied), Grant(operation: .all, type: .transactionalID, name: self.denied)], for: self.user, .deny)
  }

  @Test func offsetsAreSeparate() throws {
    var commit = AuthorizedNode.commit([AuthorizedNode.topic], offset: 5)
    commit.groupId = self.denied
    #expect(errorCodes(in: try self.node.ask(commit, version: 9)).isEmpty)
    let deletion = DeleteGroupsRequest(groupsNames: [self.denied, self.allowed])
    #expect(try self.world.errors(deletion, from: self.user) == [.groupAuthorizationFailed, .groupIdNotFound])
    (commit.groupId, commit.topics[0].partitions[0].committedOffset) = (self.allowed, 7)
    #expect(try self.world.errors(commit, 9, from: self.user).isEmpty)
    let restarted = try self.node.restarted(settings: AuthorizedNode.settings)
    for (group, offset) in [(self.denied, Int64(5)), (self.allowed, 7)] {
      let response = try restarted.ask(OffsetFetchRequest(groupId: group, topics: nil), version: 7)
      #expect(response.topics.flatMap(\.partitions).map(\.committedOffset) == [offset])
    }
  }

  @Test func membersAreSeparate() throws {
    let heartbeat = ConsumerGroupHeartbeatRequest(
      groupId: self.denied, memberId: "m", rebalanceTimeoutMs: 60_000, subscribedTopicNames: [AuthorizedNode.topic], topicPartitions: [])
    #expect(try self.node.ask(heartbeat).errorCode == .none)
    #expect(try self.world.errors(ConsumerGroupDescribeRequest(groupIds: [self.allowed]), from: self.user) == [.groupIdNotFound])
  }

  @Test func groupConfigsAreSeparate() throws {
    let key = "consumer.session.timeout.ms"
    let change = IncrementalAlterConfigsRequest(resources: [
      .init(resourceType: 32, resourceName: self.allowed, configs: [.init(name: key, value: "50000")])
    ])
    #expect(try self.world.errors(change, from: self.user).isEmpty)
    for (group, value) in [(self.denied, "45000"), (self.allowed, "50000")] {
      let request = DescribeConfigsRequest(resources: [.init(resourceType: 32, resourceName: group, configurationKeys: [key])])
      #expect(try self.node.ask(request).results.flatMap(\.configs).map(\.value) == [value])
    }
  }

  @Test func aProducerIsNotFenced() throws {
    let first = try self.node.ask(InitProducerIdRequest(transactionalId: self.denied, transactionTimeoutMs: 60_000))
    let second = try self.node.ask(InitProducerIdRequest(transactionalId: self.allowed, transactionTimeoutMs: 60_000), from: self.user)
    #expect(first.errorCode == .none && second.errorCode == .none && first.producerId != second.producerId)
  }

  @Test func hashesDiffer() { #expect(ExactName(self.denied).hashValue != ExactName(self.allowed).hashValue) }
}
