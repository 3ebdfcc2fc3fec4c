import Base
import Model
import Testing

@testable import Mirroring

@Suite struct CopyLagTests {
  /// Without any time, the next compaction gap counts as missed tombstones.
  @Test(arguments: [(-5_000, 5_000), (20_000, 40_000), (60_001, nil)] as [(Int64, Int64?)])
  func aProducersClockMayBeAMinuteAhead(ahead: Int64, expected: Int64?) {
    var lag = CopyLag()
    lag.noteRecord(Timestamp(1_000_000 + ahead), time: Timestamp(1_000_000))
    #expect(lag.milliseconds(after: .zero, now: .origin, time: Timestamp(1_000_000)) == expected)
  }

  @Test func compactionGapsHoldTheTimeUntilTheirCausesAreCopied() {
    var lag = CopyLag()
    lag.noteCaughtUp(now: .origin, time: Timestamp(100))
    for end in [10, 20] as [Int64] {
      lag.noteGaps(after: Offset(end), sourceEnd: Offset(50))
      lag.noteRecord(Timestamp(200), time: Timestamp(900))
    }
    #expect([49, 50].map { lag.completeTime(endingAt: Offset($0)) } == [Timestamp(100), Timestamp(200)])
  }

  @Test func aSlowResponseProvesOnlyTheTimeOfItsRequest() {
    var lag = CopyLag()
    lag.noteSource(start: .zero, end: Offset(50), at: .origin)
    lag.noteCaughtUp(now: .origin + .seconds(3), time: Timestamp(10_000))
    #expect(lag.completeTime(endingAt: Offset(50)) == Timestamp(7_000))
  }

  @Test func gapsThatAnotherLeaderCopiedEndWithTheSource() {
    var lag = CopyLag()
    lag.noteGaps(after: .zero, sourceEnd: .max)
    lag.noteRecord(Timestamp(200), time: Timestamp(900))
    #expect(lag.milliseconds(after: Offset(50), now: .origin, time: Timestamp(900)) == nil)
    lag.noteSource(start: .zero, end: Offset(50), at: .origin)
    #expect([49, 50].map { lag.mayLackValues(endingAt: Offset($0)) } == [true, false])
  }
}
