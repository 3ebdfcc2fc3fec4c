import Base
import ConfigCore
import Model
import Protobuf
import Testing

@testable import Telemetry

private func client(_ number: UInt64, _ name: String = "app") -> TelemetryClient {
  TelemetryClient(KafkaUUID(high: 1, low: number), clientID: name, host: "10.0.0.1", port: 7)
}

private func at(_ seconds: Int) -> Instant { .origin + .seconds(seconds) }

@Suite struct SubscriptionTests {
  @Test func matchingSubscriptionsAreMerged() throws {
    let configs: [ConfigValues] = [
      ["metrics": "b.,a.", "interval.ms": "9000"], ["metrics": "c.", "interval.ms": "2000", "match": "client_id=bill.*"],
      ["metrics": "*", "match": "client_id=billing, client_source_address=10\\.0\\..*"],
    ]
    let all = try configs.map { try ClientSubscription($0) }
    let orders = ["rebill", "bill-é", "billing"].map { TelemetryOrder(for: client(1, $0), all) }
    #expect(orders.map(\.metrics) == [["a.", "b."], ["a.", "b.", "c."], ["*"]])
    #expect(orders.map(\.interval) == [.seconds(9), .seconds(2), .seconds(2)])
    #expect(Set(orders.map(\.id)).count == 3 && orders[1] == TelemetryOrder(for: client(1, "bill-é"), all.reversed()))
  }

  @Test(arguments: [
    ("interval.ms", "99", ErrorCode.invalidRequest), ("interval.ms", "soon", .invalidConfig), ("metric", "a", .invalidRequest),
    ("match", "client.id=a", .invalidConfig), ("match", "client_id=(", .invalidConfig), ("match", "client_id", .invalidConfig),
  ])
  func mistakesGetKafkasCodes(name: String, value: String, code: ErrorCode) {
    let error = #expect(throws: ApiError.self) { try ClientSubscription([name: value]) }
    #expect(error?.code == code)
  }
}

@Suite struct TelemetryMachineTests {
  private var machine = TelemetryMachine(byteCountMax: 1 << 20)
  private let order: TelemetryOrder

  init() throws { self.order = TelemetryOrder(for: client(1), [try ClientSubscription(["metrics": "*", "interval.ms": "10000"])]) }

  private mutating func push(_ number: Int = 1, at time: Int, id: Int32? = nil, isLast: Bool = false, size: Int = 1) -> ErrorCode {
    self.machine.admit(
      client(UInt64(number)).instanceID, self.order, subscriptionID: id ?? self.order.id, isTerminating: isLast, byteCount: size,
      now: at(time))
  }

  @Test mutating func oneInstance() {
    #expect(self.push(at: 0, id: 5) == .unknownSubscriptionId)
    #expect(self.push(at: 0, size: 1 << 20 + 1) == .telemetryTooLarge)
    #expect([0, 4, 10].map { self.push(at: $0) } == [.none, .throttlingQuotaExceeded, .none])
    self.machine.finish(client(1).instanceID, byteCount: 1, error: .invalidRecord)
    #expect([20, 30].map { self.push(at: $0) } == [.invalidRecord, .none])
    #expect([31, 50].map { self.push(at: $0, isLast: true) } == [.none, .invalidRequest])
  }

  @Test mutating func theQueueIsBounded() {
    #expect((1...20).count { self.push($0, at: 0, size: 1 << 20) == .none } == 16)
    self.machine.finish(client(1).instanceID, byteCount: 1 << 20, error: nil)
    #expect(self.push(21, at: 0) == .none)
  }

  @Test mutating func instancesAreBoundedAndExpire() {
    for number in 1...TelemetryMachine.instanceCountMax where self.push(number, at: 0) == .none {
      self.machine.finish(.zero, byteCount: 1, error: nil)
    }
    #expect([self.push(0, at: 10), self.push(1, at: 10), self.push(0, at: 61)] == [.throttlingQuotaExceeded, .none, .none])
  }
}

@Suite struct ApplicationTableTests {
  private func push(_ value: Double) -> ClientPush {
    ClientPush(points: ["x.avg", "x.max", "x.rate", "x.total"].map { ClientPoint(ClientSeries($0, isCounter: $0 == "x.total"), value) })
  }

  @Test func instancesAddUpAndCountersOutliveThem() {
    var table = ApplicationTable()
    for (number, value) in [(1, 100.0), (1, 2), (2, 6)] {
      table.add(self.push(value), from: client(UInt64(number)), interval: .seconds(10), now: at(0))
    }
    #expect(table.reports(now: at(1))[0].points.map(\.value) == [4, 6, 8, 108])
    table.add(self.push(1), from: client(2), interval: nil, now: at(2))
    #expect(table.reports(now: at(2))[0].points.map(\.value) == [2, 2, 2, 109])
    #expect(table.reports(now: at(31))[0].points.map(\.value) == [109])
    #expect(table.reports(now: at(603)).isEmpty && table.size == 0)
  }

  @Test(arguments: UInt64(1)...10) func theSizeIsExactAndBounded(seed: UInt64) {
    var (table, generator) = (ApplicationTable(sizeMax: 60), SeededGenerator(seed: seed))
    for step in 0..<200 {
      _ = table.reports(now: at(step))
      table.add(self.push(1), from: client(generator.next() % 9, "app-\(generator.next() % 12)"), interval: .seconds(5), now: at(step))
      let tracked = table.size
      _ = table.reports(now: at(step))
      #expect(tracked == table.size && tracked <= 60)
    }
    #expect(table.droppedCount > 0)
  }
}

@Suite struct ClientPushTests {
  private func field(_ number: UInt8, _ bytes: some Collection<UInt8>) -> [UInt8] {
    [number << 3 | 2, UInt8(bytes.count & 127) | 128, UInt8(bytes.count >> 7 & 127) | 128, UInt8(bytes.count >> 14)] + bytes
  }

  private func metric(_ name: String, _ value: Double, topic: String? = nil, isDelta: Bool = false) -> [UInt8] {
    let attribute = topic.map { self.field(7, self.field(1, "topic".utf8) + self.field(2, self.field(1, $0.utf8))) } ?? []
    let point = self.field(1, [0x21] + withUnsafeBytes(of: value) { Array($0) } + attribute)
    return self.field(2, self.field(1, name.utf8) + (isDelta ? self.field(7, point + [0x10, 1]) : self.field(5, point)))
  }

  private func message(_ metrics: [[UInt8]]) -> [UInt8] { self.field(1, self.field(2, metrics.flatMap { $0 })) }

  @Test func unusableValuesAreSkipped() throws {
    let metrics = [
      self.metric("org.apache.kafka.a", 1.5), self.metric("b", .nan), self.metric("b.latency.avg", 0), self.metric("c", -1, isDelta: true),
      self.metric("d", 2, isDelta: true),
    ]
    #expect(
      try ClientPush(self.message(metrics)).points == [
        ClientPoint(ClientSeries("a"), 1.5), ClientPoint(ClientSeries("d", isCounter: true), 2),
      ])
  }

  @Test func manyTopicsDoNotCrowdOutTheMainSeries() throws {
    let push = try ClientPush(self.message((0..<600).map { self.metric("a", 1, topic: "t\($0)") } + [self.metric("z", 1)]))
    #expect(push.points.count == 501 && push.droppedCount == 100 && push.points[0].series == ClientSeries("z"))
  }

  @Test func damageIsRejectedOrBounded() {
    let whole = self.message([self.metric("a", 1, topic: "t", isDelta: true)])
    for count in 1..<whole.count { #expect(throws: ProtobufReader.Malformed.self) { try ClientPush(Array(whole.prefix(count))) } }
    for index in whole.indices {
      for byte in UInt8.min...UInt8.max {
        var damaged = whole
        damaged[index] = byte
        #expect((try? ClientPush(damaged))?.points.allSatisfy { $0.value.isFinite } ?? true)
      }
    }
  }
}

@Suite struct ActivityHistoryTests {
  private var history = ActivityHistory(interval: .seconds(10), now: .origin)
  private let topic = KafkaUUID(high: 1, low: 1)

  private mutating func add(_ step: Int, _ lags: [(String, Int64?)] = []) {
    var traffic = TopicTraffic()
    traffic.recordsIn = 50 * step
    self.history.add([self.topic: traffic], produces: DurationHistogram(), lags: lags, time: Timestamp(Int64(step)), now: at(10 * step))
  }

  @Test mutating func itKeepsTheLatestRates() {
    for step in 1...300 { self.add(step) }
    #expect(self.history.samples.map(\.time.rawValue) == Array(61...300))
    for (topic, rate) in [(self.topic, 5), (.zero, 0)] as [(KafkaUUID, Float)] {
      let rates = Set(self.history.samples.map { $0.rates(of: topic)?.recordsIn })
      #expect(rates == [rate])
    }
  }

  @Test mutating func anUnknownLagIsNeverZero() {
    self.add(1, (1...1_100).map { (lag: Int64) in ("g\(lag)", lag) })
    self.add(2, [("g1", nil), ("g1100", 0)])
    #expect(self.history.samples.map { $0.lag(of: "g1") } == [nil, nil])
    #expect(self.history.samples.map { $0.lag(of: "g1100") } == [1_100, 0])
    #expect(self.history.samples.map(\.totalLag) == [605_550, nil])
  }

  @Test func quantilesAreInterpolated() {
    #expect([0.25, 0.75].map { DurationHistogram.quantile($0, of: [2, 0, 2]) } == [0.05, 0.375])
    #expect(DurationHistogram.quantile(0.5, of: [0, 0]) == nil)
  }
}
