import Base
import LogCore
import Model
import Testing

struct PendingExpiryTests {
  private static func start(_ expiry: inout PendingExpiry, expired end: Int64, from start: Int64 = 0, confirmed: Int, now: Int) -> Int64 {
    expiry.confirm(upTo: Offset(end), logStart: Offset(start), confirmedAt: .origin + .seconds(confirmed), now: .origin + .seconds(now))
      .rawValue
  }

  @Test func onlyWhatHadExpiredBeforeAHeartbeatIsDeleted() {
    var expiry = PendingExpiry()
    #expect(Self.start(&expiry, expired: 10, confirmed: 1, now: 2) == 0 && expiry.isWaiting)
    #expect(Self.start(&expiry, expired: 20, confirmed: 1, now: 3) == 0)
    #expect(Self.start(&expiry, expired: 30, confirmed: 3, now: 4) == 10 && expiry.isWaiting)
    #expect(Self.start(&expiry, expired: 30, confirmed: 3, now: 4) == 10, "the deletion has failed")
    #expect(Self.start(&expiry, expired: 30, from: 10, confirmed: 3, now: 5) == 10)
    #expect(Self.start(&expiry, expired: 30, from: 10, confirmed: 6, now: 7) == 30 && !expiry.isWaiting)
  }

  @Test func aRaisedRetentionEndsTheWait() {
    var expiry = PendingExpiry()
    #expect(Self.start(&expiry, expired: 10, confirmed: 1, now: 2) == 0)
    #expect(Self.start(&expiry, expired: 0, confirmed: 3, now: 4) == 0 && !expiry.isWaiting)
    #expect(Self.start(&expiry, expired: 10, confirmed: 3, now: 5) == 0)
  }

  @Test func theWaitEndsAlthoughTheExpiredSegmentHasGrown() {
    var expiry = PendingExpiry()
    #expect(Self.start(&expiry, expired: 10, confirmed: 1, now: 2) == 0)
    #expect(Self.start(&expiry, expired: 15, confirmed: 3, now: 4) == 10)
    #expect(Self.start(&expiry, expired: 15, confirmed: 5, now: 6) == 15)
  }

  @Test func anOnlyBrokerDoesNotWait() {
    var expiry = PendingExpiry()
    #expect(expiry.confirm(upTo: Offset(10), logStart: .zero, confirmedAt: .distantFuture, now: .origin) == Offset(10))
  }
}
