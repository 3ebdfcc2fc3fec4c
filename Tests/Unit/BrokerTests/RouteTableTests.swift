import ConfigCore
import Model
import NIOCore
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite struct RouteTableTests {
  /// Covers served and unserved APIs, so a new route is tested without a change here.
  @Test(arguments: [ListenerRole.broker, .controller], [false, true])
  func everyRequestEndsExactlyOnce(role: ListenerRole, isTruncated: Bool) throws {
    let node = try TestNode(settings: ["offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"])
    // With loaded coordinators, group and transaction requests reach their state machines.
    for keyType: Int8 in [0, 1] { _ = try node.ask(FindCoordinatorRequest(keyType: keyType, coordinatorKeys: ["a"])) }
    func frame<Request: ApiRequest>(_: Request.Type, _ version: Int16) -> ByteBuffer { TestNode.frame(Request(), version: version) }
    var sent: [(name: String, sink: TestSink)] = []
    for type in WireCatalog.requests {
      for version in type.supportedVersions {
        var bytes = frame(type, version)
        if isTruncated { bytes.moveWriterIndex(to: bytes.writerIndex - 1) }
        let client = TestClient(connectionID: UInt64(100 + sent.count), role: role)
        sent.append(("\(type.apiKey.name) v\(version)", node.send(raw: bytes, from: client).sink))
      }
    }
    node.environment.advance(by: .seconds(61))
    #expect(sent.count > 200)
    for (name, sink) in sent {
      #expect((sink.frame(0) != nil) != (sink.closeReason != nil) && !sink.answeredTwice, "\(name)")
      if isTruncated { #expect(sink.closeReason != nil, "\(name)") }
    }
  }

  @Test func keysOutsideTheTableHaveNoRoute() {
    let routes = RouteTable()
    #expect(routes[-1] == nil && routes[.max] == nil && routes[0]?.key == .produce)
  }

  @Test(arguments: [ListenerRole.broker, .controller]) func aDedicatedNodeHasOneRole(role: ListenerRole) throws {
    let isBroker = role == .broker
    var config = StaticConfig()
    try config.set("log.dirs", "/data")
    try config.set("node.id", isBroker ? "2" : "1")
    try config.set("process.roles", isBroker ? "broker" : "controller")
    try config.set("listeners", isBroker ? "PLAINTEXT://n2:9092" : "CONTROLLER://n1:9093")
    try config.set("controller.listener.names", "CONTROLLER")
    try config.set("controller.quorum.voters", "1@n1:9093")
    let environment = VirtualEnvironment(disk: FaultyDisk(seed: 1), seed: 1, wallClock: Timestamp(0))
    let node = try Broker.open(environment: environment, staticConfig: config, events: EventList())
    #expect((node.brokerServer != nil) == isBroker && (node.controllerServer != nil) == !isBroker)

    let client = TestClient(connectionID: 1, role: isBroker ? .controller : .broker)
    node.handle(TestNode.frame(ApiVersionsRequest()), from: client.context, reply: Reply(sink: client.sink, slot: 0))
    #expect(client.sink.closeReason?.contains("process.roles") == true)
  }
}
