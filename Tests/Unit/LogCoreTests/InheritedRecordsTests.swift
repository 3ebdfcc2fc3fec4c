import LogCore
import Model
import Testing

struct InheritedRecordsTests {
  private func elected(at end: Int64 = 50) -> InheritedRecords {
    var records = InheritedRecords()
    records.note(epochStartOffset: Offset(end), logStartOffset: .zero)
    return records
  }

  @Test func aFirstLeaderHasNone() { #expect(self.elected(at: 0).sizeLimit(configured: 100, laggedByteCount: 0) == 100) }

  @Test func theLimitWaitsForARoundThatCoversThem() {
    var records = self.elected()
    records.noteRound(upTo: Offset(40), tombstoneByteCount: 7)
    #expect(records.awaitsRound && records.sizeLimit(configured: 100, laggedByteCount: 100) == nil)
    records.noteRound(upTo: Offset(60), tombstoneByteCount: 30)
    #expect(!records.awaitsRound && records.sizeLimit(configured: 100, laggedByteCount: 0) == 130)
    #expect(records.sizeLimit(configured: 100, laggedByteCount: 0, dirtyByteCount: 500) == 630)
    #expect(records.sizeLimit(configured: .max, laggedByteCount: 0) == .max)
    records.note(epochStartOffset: Offset(70), logStartOffset: .zero)
    #expect(records.awaitsRound)
  }

  @Test func theWaitEndsIfNoRoundWouldHelp() {
    var records = self.elected()
    #expect(records.sizeLimit(configured: 100, laggedByteCount: 101) == 100)
    records.note(epochStartOffset: Offset(50), logStartOffset: Offset(50))
    #expect(records.sizeLimit(configured: 100, laggedByteCount: 0) == 100)
  }
}
