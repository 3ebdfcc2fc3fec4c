import Base
import Testing

@testable import Commands

/// What `apus verify` makes of answers and of what it finds in the log.
@Suite struct PartitionLedgerTests {
  private func at(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: milliseconds * 1_000_000) }

  private func ledger(sent: Int, acknowledged: Range<Int>) -> PartitionLedger {
    var ledger = PartitionLedger()
    let numbers = (0..<sent).map { _ in ledger.send() }
    #expect(numbers == Array(0..<sent))
    ledger.settle(acknowledged, isAcknowledged: true, due: self.at(0), now: self.at(5))
    return ledger
  }

  private func expect(_ ledger: inout PartitionLedger, has numbers: [Int]) {
    for (offset, number) in numbers.enumerated() {
      let isKnown = ledger.find(number, at: Int64(offset))
      #expect(isKnown)
    }
  }

  @Test func whatWasAcknowledgedAndIsNotThereIsLost() {
    var ledger = self.ledger(sent: 4, acknowledged: 0..<3)
    self.expect(&ledger, has: [0, 2])
    #expect(ledger.missingCount == 1)
    // The fourth failed, and may be there all the same.
    ledger.settle(3..<4, isAcknowledged: false, due: self.at(0), now: self.at(5))
    self.expect(&ledger, has: [3])
    #expect(ledger.missingCount == 1 && ledger.duplicateCount == 0 && ledger.reorderedCount == 0)
    #expect((ledger.acknowledgedCount, ledger.failedCount, ledger.readCount, ledger.openCount) == (3, 1, 3, 0))
  }

  @Test func aSecondFindIsADuplicateAndALateOneIsReordered() {
    var ledger = self.ledger(sent: 3, acknowledged: 0..<3)
    self.expect(&ledger, has: [0, 2, 1, 2])
    #expect((ledger.duplicateCount, ledger.reorderedCount, ledger.missingCount) == (1, 1, 0))
    #expect(ledger.duplicates == [PartitionLedger.Duplicate(number: 2, first: 1, second: 3)])
    let strangers = [3, -1].map { ledger.find($0, at: 9) }
    #expect(strangers == [false, false], "never sent")
  }

  @Test func anInterruptionIsATimeWithoutAcknowledgementsThoughARecordWasDue() {
    var ledger = PartitionLedger()
    for _ in 0..<9 { _ = ledger.send() }
    ledger.settle(0..<1, isAcknowledged: true, due: self.at(0), now: self.at(100))
    #expect(ledger.interruptions.isEmpty, "100 ms are allowed")
    #expect(ledger.longestPause == .zero, "the first acknowledgement ends no pause")
    ledger.settle(1..<2, isAcknowledged: true, due: self.at(200), now: self.at(500))
    ledger.settle(2..<4, isAcknowledged: true, due: self.at(300), now: self.at(510))
    #expect(ledger.interruptions == [self.at(200)...self.at(500)], "the last waited for long, but others were acknowledged meanwhile")
    #expect(ledger.longestPause == .milliseconds(300))
    ledger.settle(4..<5, isAcknowledged: false, due: self.at(1000), now: self.at(1150))
    ledger.settle(5..<6, isAcknowledged: false, due: self.at(1010), now: self.at(1300))
    ledger.settle(6..<7, isAcknowledged: true, due: self.at(1020), now: self.at(1400))
    #expect(ledger.interruptions.dropFirst() == [self.at(1000)...self.at(1400)], "a failure ends nothing")
    ledger.settle(7..<8, isAcknowledged: true, due: self.at(1030), now: self.at(1550))
    #expect(ledger.interruptions.last == self.at(1400)...self.at(1550), "between two acknowledgements is a time of its own")
    #expect(ledger.longestInterruption == .milliseconds(400) && ledger.interruptedTime == .milliseconds(850))
  }
}
