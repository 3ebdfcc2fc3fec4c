import Base
import Model
import Replication
import Testing

/// One connection, and the time.
private struct Prompted {
  var machine: ConnectionPromptMachine<String>
  var now = Instant.origin + .seconds(100)
  var budget = ReconnectBudget(perSecond: 1000)

  init(_ library: ClientLibrary, topic: String? = "orders", isEncrypted: Bool = false) {
    self.machine = ConnectionPromptMachine(library: library, isEncrypted: isEncrypted)
    self.machine.use(topic)
  }

  mutating func produce(_ kind: ProducerKind, continues: Bool = true) -> ConnectionPromptMachine<String>.Prompt? {
    var budget = self.budget
    let now = self.now
    defer { self.budget = budget }
    return self.machine.produce(kind, continuesSequence: continues, now: now) { budget.take($0, now: now) }
  }

  mutating func fetch() -> ConnectionPromptMachine<String>.Prompt? { self.machine.fetch(now: self.now) }
  mutating func metadata() -> Bool { self.machine.metadata(now: self.now) }
  mutating func tick() -> ConnectionPromptMachine<String>.Prompt? { self.machine.tick(now: self.now) { _ in true } }

  /// Broker 3, which led a partition of `orders`, is lost. It is listed for another 200 ms.
  @discardableResult
  mutating func lose(wait: Duration = .milliseconds(250), _ change: (inout BrokerLoss<String>) -> Void = { _ in }) -> Bool {
    var loss = BrokerLoss<String>(node: NodeID(3), unlistedAt: self.now + .milliseconds(200))
    (loss.topics, loss.survivingOrigins, loss.survivorCount) = (["orders"], [1, 2], 2)
    change(&loss)
    defer { self.now = self.now + wait }
    return self.machine.brokerLost(loss)
  }
}

@Suite struct ConnectionPromptTests {
  @Test(arguments: [
    ("librdkafka", "2.10.0", ClientLibrary.librdkafka), ("librdkafka", "v2.16.0-devel", .librdkafka), ("librdkafka", "2.9.0", .other),
    ("confluent-kafka-python", "2.16.1-rdkafka-2.16.0", .librdkafka), ("confluent-kafka-python", "2.12.0-rdkafka-2.3.0", .other),
    ("rdkafka-ruby", "0.22.0-librdkafka-3.0.0", .librdkafka), ("confluent-kafka-go", "2.11.0", .librdkafka),
    ("apache-kafka-java", "4.2.1", .java), ("kafka-python", "3.0.12", .other), ("", "", .other), ("librdkafka", "rdkafka", .other),
    ("apus", "0", .apus),
  ])
  func librariesAreRecognized(name: String, version: String, library: ClientLibrary) {
    #expect(ClientLibrary(softwareName: name, version: version) == library)
  }

  @Test func aConsumerIsRejectedOnceAndNotWhileTheBrokerIsListed() {
    var client = Prompted(.other)
    #expect(client.fetch() == nil)
    client.lose(wait: .milliseconds(100))
    #expect(client.fetch() == nil)
    #expect(client.tick() == nil)
    // This response still listed the lost broker.
    #expect(client.metadata() == false)
    client.now = client.now + .milliseconds(150)
    #expect(client.tick() == .wakeFetch)
    #expect(client.tick() == nil)
    #expect(client.fetch() == .reject)
    #expect(client.fetch() == nil)
  }

  @Test func aClientThatHasRefreshedOrWhoseBrokerIsBackIsLeftAlone() {
    var refreshed = Prompted(.librdkafka)
    _ = refreshed.produce(.plain)
    var other = refreshed
    refreshed.lose()
    #expect(refreshed.metadata() == false)
    #expect(refreshed.produce(.plain) == nil)
    other.lose()
    other.machine.brokerReturned(NodeID(3))
    #expect(other.produce(.plain) == nil)
  }

  @Test func onlyClientsOfTheLostBrokersTopicsAndCoordinatorsArePrompted() {
    func isPrompted(_ library: ClientLibrary, _ topic: String?, _ kind: ProducerKind?, coordinated: Bool = false) -> Bool {
      var client = Prompted(library, topic: topic)
      _ = kind.map { client.produce($0) } ?? client.fetch()
      return client.lose { ($0.coordinatedGroups, $0.coordinatedTransactions) = (coordinated, coordinated) }
    }
    #expect(!isPrompted(.librdkafka, "other", .plain, coordinated: true))
    #expect(!isPrompted(.librdkafka, "other", nil))
    #expect(!isPrompted(.java, "other", nil, coordinated: true))
    #expect(!isPrompted(.apus, "orders", nil))
    #expect(isPrompted(.librdkafka, "other", nil, coordinated: true))
    #expect(isPrompted(.librdkafka, "other", .transactional, coordinated: true))
    #expect(isPrompted(.librdkafka, nil, .plain))
    // A prompt would lose or reorder their records.
    #expect(!isPrompted(.librdkafka, "orders", .unacknowledged))
    #expect(!isPrompted(.java, "orders", .plain))
    #expect(!isPrompted(.other, "orders", .plain))
    #expect(!isPrompted(.other, "orders", .idempotent(origin: 1)))
  }

  @Test func aConnectionWithManyTopicsCountsAsUsingAll() {
    var client = Prompted(.java, topic: "other")
    _ = client.fetch()
    for number in 0..<15 { client.machine.use("topic-\(number)") }
    #expect(client.lose() == false)
    client.machine.use("one more")
    #expect(client.lose() == true)
  }

  @Test(arguments: [ProducerKind.transactional, .idempotent(origin: 1)], [ClientLibrary.librdkafka, .java])
  func onlyALibrdkafkaTransactionIsRejectedWhileTheBrokerIsListed(kind: ProducerKind, library: ClientLibrary) {
    var client = Prompted(library)
    _ = client.produce(kind)
    client.lose(wait: .milliseconds(10)) { $0.rebootstrap = .always }
    #expect(client.produce(kind, continues: false) == nil)
    for _ in 0..<2 {
      #expect(client.produce(kind) == (kind == .transactional && library == .librdkafka ? .reject : nil))
      if library == .librdkafka { #expect(client.metadata() == false) }
      client.now = client.now + .milliseconds(120)
    }
    #expect(client.produce(kind) == .reject)
    #expect(client.produce(kind) == nil)
  }

  @Test func onlyAProducerWithoutIdempotenceIsDisconnected() {
    var plain = Prompted(.librdkafka)
    _ = plain.produce(.plain)
    plain.lose()
    #expect(plain.produce(.plain, continues: false) == .close)

    var idempotent = Prompted(.librdkafka)
    _ = idempotent.produce(.idempotent(origin: 3))
    idempotent.lose()
    #expect(idempotent.produce(.idempotent(origin: 3), continues: false) == nil)
    #expect(idempotent.produce(.idempotent(origin: 3)) == .reject)
    #expect(idempotent.produce(.idempotent(origin: 3)) == nil)
  }

  @Test(arguments: [(RebootstrapPolicy.safe, 1, true), (.safe, 3, false), (.always, 3, true), (.never, 1, false)])
  func aJavaProducerIsNotSentToALostBootstrapServer(policy: RebootstrapPolicy, origin: Int, rebootstraps: Bool) {
    var client = Prompted(.java)
    _ = client.produce(.idempotent(origin: origin))
    client.lose { $0.rebootstrap = policy }
    #expect(client.produce(.idempotent(origin: origin)) == (rebootstraps ? .reject : nil))
    #expect(client.produce(.idempotent(origin: origin)) == nil)
    #expect(client.metadata() == rebootstraps)
    #expect(client.metadata() == false)
  }

  @Test func aProducerThatFellSilentIsDisconnectedButASlowOneIsAwaited() {
    func prompt(every gap: Duration) -> ConnectionPromptMachine<String>.Prompt? {
      var client = Prompted(.librdkafka)
      for _ in 0..<5 {
        client.now = client.now + gap
        _ = client.produce(.plain)
      }
      client.lose(wait: .seconds(1))
      return client.tick()
    }
    #expect(prompt(every: .milliseconds(10)) == .close)
    #expect(prompt(every: .seconds(2)) == nil)
  }

  @Test func aPromptExpires() {
    var client = Prompted(.other)
    _ = client.fetch()
    client.lose(wait: .seconds(61))
    #expect(client.tick() == nil)
    #expect(!client.machine.isPending)
  }

  @Test(arguments: [(false, 1000), (true, 250)])
  func tenThousandConnectionsReconnectAtTheConfiguredRate(isEncrypted: Bool, rate: Int) {
    var client = Prompted(.librdkafka, isEncrypted: isEncrypted)
    _ = client.produce(.plain)
    client.lose()
    var machines = Array(repeating: client.machine, count: 10_000)
    var closedCount = 0
    for _ in 0..<21 {
      for index in machines.indices {
        client.machine = machines[index]
        if client.produce(.plain) == .close { closedCount += 1 }
        machines[index] = client.machine
      }
      client.now = client.now + .milliseconds(50)
    }
    // One second, and the burst.
    #expect((rate...rate * 11 / 10 + 1).contains(closedCount))
  }
}
