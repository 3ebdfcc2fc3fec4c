import Base
import Testing

@testable import AccessControl

@Suite("Quota accounting")
struct QuotaLedgerTests {
  private static let byteCountMax: Int = 1_500

  private func quota(_ value: Double, _ key: QuotaKey = .producerByteRate, client: String = "app") -> ResolvedQuota {
    ResolvedQuota(key: key, value: value, rule: QuotaEntity(clientID: .default), account: QuotaEntity(clientID: .init(client)))
  }

  /// The checker. Two clients with two connections each, and one that changes its ID with every request, send as fast as their throttle
  /// times allow for 25 s. Returns the broken invariants.
  private func violations(seed: UInt64, _ ledger: QuotaLedger) -> [String] {
    var (ledger, generator) = (ledger, SeededGenerator(seed: seed))
    let rate = Double(Int.random(in: 1_000...100_000_000, using: &generator))
    let (names, start) = (["a", "b", "a", "b", "rotating"], Instant.origin + .seconds(100))
    // Idle time before the run must not become credit.
    for name in ["a", "b"] { ledger.charge(1, to: self.quota(rate, client: name), now: .origin) }
    var ready = names.map { _ in start }
    var sent: [String: Double] = [:]
    for step in 0..<20_000 {
      guard let now = ready.min(), now < start + .seconds(25), let index = ready.firstIndex(of: now) else { break }
      let amount = rate * Double.random(in: 0.02...0.2, using: &generator)
      let quota = self.quota(rate, client: index == 4 ? "id-\(step)" : names[index])
      ready[index] = now + .milliseconds(1) + ledger.charge(amount, to: quota, now: now)
      sent[names[index], default: 0] += amount / rate / 25
      if ledger.byteCount > Self.byteCountMax { return ["the accounts take \(ledger.byteCount) bytes"] }
    }
    // The rotating client also gets one request a second through each of the three free accounts.
    return sent.filter { $0.value < 0.9 || $0.value > ($0.key == "rotating" ? 1.7 : 1.1) }.map { "\($0.key) used \($0.value) quotas" }
  }

  @Test(arguments: UInt64(1)...10)
  func clientsStayWithinTenPercent(seed: UInt64) {
    #expect(self.violations(seed: seed, QuotaLedger(byteCountMax: Self.byteCountMax)) == [])
  }

  #if APUS_MUTANTS
    @Test(arguments: QuotaMutant.allCases)
    func theCheckerFinds(_ mutant: QuotaMutant) {
      var ledger = QuotaLedger(byteCountMax: Self.byteCountMax)
      ledger.mutant = mutant
      #expect(self.violations(seed: 1, ledger) != [])
    }
  #endif

  @Test func theThrottleRepaysTheDebtAtTheCurrentQuota() {
    var ledger = QuotaLedger()
    #expect(ledger.charge(1_000, to: self.quota(1_000), now: .origin) == .zero)
    #expect(ledger.charge(4_000, to: self.quota(1_000), now: .origin) == .seconds(4))
    #expect(ledger.charge(0, to: self.quota(500), now: .origin) == .seconds(4))
    #expect(ledger.charge(0, to: self.quota(4_000), now: .origin) == .milliseconds(500))
  }

  @Test func throttlesAreBounded() {
    var ledger = QuotaLedger()
    #expect(ledger.charge(1e9, to: self.quota(1, .requestPercentage), now: .origin) == .seconds(1))
    #expect(ledger.charge(0, to: self.quota(1, .requestPercentage), now: .origin + .seconds(11)) == .zero)
    #expect(ledger.charge(1e9, to: self.quota(.greatestFiniteMagnitude), now: .origin) == .zero)
    #expect(ledger.charge(1e9, to: self.quota(.leastNonzeroMagnitude), now: .origin) == QuotaLedger.throttleMax)
  }

  @Test func aRefundRestoresOnlyWhatWasCharged() {
    var ledger = QuotaLedger()
    let quota = self.quota(1, .controllerMutationRate)
    #expect(ledger.admit(10, to: quota, now: .origin) == 10)
    let refund = ledger.admit(1e9, to: quota, now: .origin) ?? 0
    #expect(ledger.admit(1, to: quota, now: .origin) == nil)
    ledger.charge(-refund, to: quota, now: .origin)
    #expect(ledger.balance(of: quota, now: .origin) == 1)
  }

  @Test func connectionsAreHeldAndThenRejected() {
    var (limiter, table, config) = (ConnectionRateLimiter(), QuotaTable(), ConnectionQuotaConfig())
    /// The delay of each connection in milliseconds, or -1 for a rejection.
    func connect(_ count: Int, from address: String = "10.0.0.1", isClient: Bool = true, second: Int = 0) -> [Int64] {
      (0..<count).map { _ in
        let now = Instant.origin + .seconds(second)
        let verdict = limiter.admit(address: address, listener: "A", isClient: isClient, config: config, table: table, now: now)
        return verdict.rejection == nil ? verdict.delay.wholeMilliseconds : -1
      }
    }
    table[QuotaEntity(ip: .default), .connectionCreationRate] = 2
    #expect(connect(6) == [0, 0, 500, 1_000, -1, -1])
    #expect(connect(1, from: "10.0.0.2") == [0])
    #expect(connect(1, isClient: false) == [0])
    #expect(connect(1, second: 1) == [500])

    (table, config.creationRate) = (QuotaTable(), 1)
    #expect(connect(12).suffix(3) == [9_000, 10_000, -1])
    #expect(connect(1, isClient: false) == [0])
    config.listenerCreationRates["A"] = 0
    #expect(connect(2, isClient: false) == [0, 1_000])
  }
}
