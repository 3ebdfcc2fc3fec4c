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
}
