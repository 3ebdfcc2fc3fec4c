import Base
import Testing

@Suite struct ExponentialBackoffTests {
  @Test(arguments: [0, 1, 7, 500, 501, 1_001, 5_000], [0, 3, 30]) func matchesTheFormula(initial: Int, doublingsMax: Int) {
    let backoff: ExponentialBackoff = .init(from: .nanoseconds(initial), upTo: .nanoseconds(1_001), doublingsMax: doublingsMax)
    for step in 0...40 {
      let expected: Duration = .nanoseconds(min(initial << min(step, doublingsMax), 1_001))
      #expect(backoff.delay(step: step) == expected)
    }
  }

  @Test func extremeSteps() {
    let backoff: ExponentialBackoff = .init(from: .nanoseconds(1))
    #expect(backoff.delay(step: .max) == Duration.seconds(Int64.max))
    #expect(backoff.delay(step: .min) == Duration.nanoseconds(1))
    #expect(ExponentialBackoff(from: .zero).delay(step: .max) == Duration.zero)
  }

  @Test(arguments: [0, 1, 100, 255]) func doublingNeverOverflows(maximum: Int) {
    for delay in 0...255 {
      let expected: UInt8 = UInt8(min(delay * 2, maximum))
      #expect(ExponentialBackoff.doubled(UInt8(delay), upTo: UInt8(maximum)) == expected)
    }
  }
}
