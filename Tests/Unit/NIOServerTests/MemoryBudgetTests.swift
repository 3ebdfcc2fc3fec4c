import Base
import NIOCore
import Testing
import Wire

@testable import NIOServer

@Suite struct MemoryBudgetTests {
  private func demand(_ byteCount: Int, isProduce: Bool = true) -> RequestLedger.Demand {
    .init(reservation: .init(slot: 0, byteCount: byteCount, tier: .init(byteCount: byteCount, isProduce: isProduce)))
  }

  @Test func eachTierLeavesMemoryForTheNext() {
    var ledger = RequestLedger(byteCountMax: 256 << 20)
    for id in UInt64(0)..<4 { _ = ledger.update(id, self.demand(100 << 20)) }
    #expect(ledger.waiting == [2, 3])
    for id in UInt64(100)...140 { _ = ledger.update(id, self.demand(1 << 20)) }
    for id in UInt64(200)...216 { _ = ledger.update(id, self.demand(1 << 20, isProduce: false)) }
    #expect(ledger.waiting == [140, 216, 2, 3])
    #expect(ledger.byteCount == 256 << 20)
  }

  @Test(arguments: UInt64(1)...10) func requestsStayWithinTheBudgetAndAllFinish(seed: UInt64) {
    var generator = SeededGenerator(seed: seed)
    let limit = Int.random(in: 1...(64 << 20), using: &generator)
    var ledger = RequestLedger(byteCountMax: limit)
    var reading: [UInt64] = []
    var finishedCount = 0
    for id in UInt64(0)..<200 {
      if id < 100 {
        let byteCount = Int.random(in: 1...(8 << 20), using: &generator)
        reading += ledger.update(id, self.demand(byteCount, isProduce: .random(using: &generator)))
        if !ledger.isWaiting(id) { reading.append(id) }
      }
      if id >= 100 || id % 3 == 0, let index = reading.indices.randomElement(using: &generator) {
        let finished = reading.remove(at: index)
        reading += ledger.update(finished, .init())
        finishedCount += 1
      }
      #expect(ledger.byteCount <= limit + (16 << 20), "the budget and one request of each tier")
    }
    #expect(finishedCount == 100 && ledger.byteCount == 0)
  }

  @Test func fetchResponsesShrinkAsTheBudgetFills() {
    let budget = ResponseBudget(byteCountMax: 128 << 20)
    let (stalled, other) = (ResponseBudget.Account(budget), ResponseBudget.Account(budget))
    #expect(other.recordAllowance == 8 << 20)
    stalled.add(96 << 20)
    other.add(1_000)
    #expect(stalled.mustDrain && stalled.recordAllowance == 0)
    #expect(!other.mustDrain && other.recordAllowance == 512 << 10)
    stalled.add(200 << 20)
    #expect(other.recordAllowance == 0 && !other.isOverdrawn && !stalled.isOverdrawn)
    other.add(3 << 20)
    #expect(other.isOverdrawn)
  }

  @Test(arguments: [(0, false, 30), (1, false, nil), (1, true, 5), (20_000, true, nil)] as [(Int, Bool, Int?)])
  func stallTimeout(bytesPerSecond: Int, blocksOthers: Bool, expectedSecond: Int?) {
    var detector = StallDetector()
    let second = (0..<100).first { (second: Int) in
      let now = Instant.origin + .seconds(second)
      return detector.sample(
        .partialRequest, byteCount: second * bytesPerSecond, blocksOthers: blocksOthers, timeout: .seconds(30), now: now)
    }
    #expect(second == expectedSecond)
  }

  @Test(arguments: ProduceRequest.supportedVersions, [nil, "orders"] as [String?])
  func onlyATransactionalProduceCountsUntilItsResponse(version: Int16, transactionalID: String?) {
    var writer = WireWriter()
    RequestHeader(.produce, version: version, correlationId: 1, clientId: "test").encode(into: &writer)
    ProduceRequest(transactionalId: transactionalID, acks: -1).encode(into: &writer, version: version)
    #expect(OpenRequest.isRetained(writer.buffer, apiKey: ApiKey.produce.rawValue) == (transactionalID != nil))
  }
}
