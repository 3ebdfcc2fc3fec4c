import AccessControl
import Broker
import Model
import NIOCore
import Testing
import VirtualWorld
import Wire

/// One ACL, without its principal.
struct Grant: Sendable {
  var operation: AclOperation
  var type: AclResourceType
  var name: String

  static func topic(_ operation: AclOperation, _ name: String = AuthorizedNode.topic) -> Grant {
    Grant(operation: operation, type: .topic, name: name)
  }
  static func group(_ operation: AclOperation, _ name: String = AuthorizedNode.group) -> Grant {
    Grant(operation: operation, type: .group, name: name)
  }
  static func transaction(_ operation: AclOperation) -> Grant {
    Grant(operation: operation, type: .transactionalID, name: AuthorizedNode.transaction)
  }
  static func cluster(_ operation: AclOperation) -> Grant { Grant(operation: operation, type: .cluster, name: "kafka-cluster") }
}

/// A node with an authorizer, a topic with one record, a group with an offset, and an open transaction.
/// The node's default client is a super user.
final class AuthorizedNode {
  static let topic: String = "private-topic"
  static let group: String = "private-group"
  static let transaction: String = "private-transaction"
  static let record: String = "private-record"
  static let settings: [String: String] = [
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
    "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
  ]

  let node: TestNode
  let topicID: KafkaUUID
  let producerID: Int64
  private var userCount: UInt64 = 0

  init(settings: [String: String] = [:]) throws {
    let node = try TestNode(settings: Self.settings.merging(settings) { $1 })
    (self.node, self.topicID) = (node, try node.createTopic(Self.topic))
    try #require(try node.produce(Self.topic, [Self.record]).errorCode == .none)
    for keyType: Int8 in [0, 1] { _ = try node.ask(FindCoordinatorRequest(keyType: keyType, coordinatorKeys: ["a"])) }
    self.producerID = try node.ask(InitProducerIdRequest(transactionalId: Self.transaction, transactionTimeoutMs: 900_000)).producerId
    try #require(errorCodes(in: try node.ask(Self.commit([Self.topic], offset: 1), version: 9)).isEmpty)
    try #require(errorCodes(in: try node.ask(self.addPartitions([Self.topic]), version: 3)).isEmpty)
  }

  static func commit(_ topics: [String], offset: Int64, id: KafkaUUID = .zero) -> OffsetCommitRequest {
    OffsetCommitRequest(
      groupId: Self.group, topics: topics.map { .init(name: $0, topicId: id, partitions: [.init(committedOffset: offset)]) })
  }

  func addPartitions(_ topics: [String]) -> AddPartitionsToTxnRequest {
    AddPartitionsToTxnRequest(
      v3AndBelowTransactionalId: Self.transaction, v3AndBelowProducerId: self.producerID,
      v3AndBelowTopics: topics.map { .init(name: $0, partitions: [0]) })
  }

  /// A connection of a new user with exactly these permissions.
  func user(_ grants: [Grant], role: ListenerRole = .broker, host: String = "127.0.0.1") throws -> TestClient {
    self.userCount += 1
    let client = TestClient(
      ClientContext(
        connectionID: 1_000 + self.userCount, listener: "PLAINTEXT", host: host, port: 1, role: role,
        principal: Principal(user: "user-\(self.userCount)")))
    try self.add(grants, for: client)
    return client
  }

  func add(_ grants: [Grant], for client: TestClient, _ permission: AclPermission = .allow, host: String = "*") throws {
    if grants.isEmpty { return }
    let creations = grants.map {
      CreateAclsRequest.AclCreation(
        resourceType: $0.type.rawValue, resourceName: $0.name, principal: client.context.principal.description, host: host,
        operation: $0.operation.rawValue, permissionType: permission.rawValue)
    }
    try #require(errorCodes(in: try self.node.ask(CreateAclsRequest(creations: creations))).isEmpty)
  }

  /// The errors in the response, in order.
  func errors<Request: ApiRequest>(
    _ request: Request, _ version: Int16? = nil, from client: TestClient, clientID: String = "test"
  ) throws -> [ErrorCode] {
    let version = version ?? Request.supportedVersions.upperBound
    var writer = WireWriter()
    RequestHeader(Request.apiKey, version: version, correlationId: 77, clientId: clientID).encode(into: &writer)
    request.encode(into: &writer, version: version)
    let (sink, slot) = self.node.send(raw: writer.buffer, from: client)
    let pending = Pending<Request.Response>(sink: sink, slot: slot, version: version, responseKey: Request.apiKey)
    if !pending.isAnswered { self.node.environment.advance(by: .seconds(61)) }
    let response: Request.Response = try #require(try pending.response(), "\(Request.self) v\(version): \(sink.closeReason ?? "open")")
    return errorCodes(in: response)
  }

  var denials: [AccessDenial] { self.node.events.all.compactMap { if case .accessDenied(let denial) = $0 { denial } else { nil } } }
}

/// Every error code in a message, at any depth, except `none`.
func errorCodes(in value: Any) -> [ErrorCode] {
  if let code = value as? ErrorCode { return code == .none ? [] : [code] }
  return value is ByteBuffer ? [] : Mirror(reflecting: value).children.flatMap { errorCodes(in: $0.value) }
}

extension ByteBuffer {
  func mentions(_ text: String) -> Bool { Array(self.readableBytesView).contains(Array(text.utf8)) }
}
