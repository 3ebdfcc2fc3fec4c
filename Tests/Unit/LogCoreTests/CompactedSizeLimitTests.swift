import LogCore
import Model
import Testing

struct CompactedSizeLimitTests {
  private func elected(at end: Int64) -> CompactedSizeLimit {
    var rule = CompactedSizeLimit()
    rule.note(epochStartOffset: Offset(end), logStartOffset: .zero)
    return rule
  }

  /// One compacted segment, closed dirty ones of these ages, and the active one. Each has 10 offsets and 60 bytes.
  private func limit(_ rule: CompactedSizeLimit, ages: [Int64] = [], lag: Int64 = 50, of limit: Int64 = 100, committed: Int64 = 99)
    -> Int64?
  {
    let segments = ([500] + ages + [0]).enumerated().map {
      SegmentSummary(baseOffset: Offset(Int64($0) * 10), byteCount: 60, largestTimestamp: Timestamp(1_000 - $1))
    }
    return rule.sizeLimit(
      configured: limit, segments: segments, compactedEnd: Offset(10), highWatermark: Offset(committed), minLag: .milliseconds(lag),
      now: Timestamp(1_000))
  }

  @Test func dirtySegmentsCountOnlyWhileTheLagKeepsThemAll() {
    let rule = self.elected(at: 0)
    #expect(self.limit(rule) == 160 && self.limit(rule, ages: [49, 0]) == 160, "the first one never counts")
    for ages: [Int64] in [[50, 0], [10, 50], [-1, 0], [10, -900]] { #expect(self.limit(rule, ages: ages) == 280) }
    #expect(self.limit(rule, ages: [0, 0], lag: 0) == 280)
    #expect(self.limit(rule, ages: [10, 50], committed: 20) == 160 && self.limit(rule, ages: [10, 50], committed: 21) == 280)
  }

  @Test(arguments: [(0, 1_000, 220), (50, 1_000, 100), (50, 900, 220)] as [(Int64, Int64, Int64)])
  func beforeTheFirstRoundOnlyTheLagMakesSegmentsCount(lag: Int64, writeTime: Int64, expected: Int64) {
    var segments = [0, 10].map { SegmentSummary(baseOffset: Offset($0), byteCount: 60, largestTimestamp: Timestamp(1_000)) }
    segments[1].writeTime = Timestamp(writeTime)
    let limit = self.elected(at: 0).sizeLimit(
      configured: 100, segments: segments, compactedEnd: .zero, highWatermark: Offset(20), minLag: .milliseconds(lag),
      now: Timestamp(1_000))
    #expect(limit == expected)
  }

  @Test func theLimitWaitsForARoundThatCoversTheFormerLeadersRecords() {
    var rule = self.elected(at: 20)
    rule.noteRound(upTo: Offset(10), tombstoneByteCount: 7)
    #expect(rule.awaitsRound && self.limit(rule, ages: [0, 0]) == nil)
    rule.noteRound(upTo: Offset(20), tombstoneByteCount: 30)
    #expect(!rule.awaitsRound && self.limit(rule) == 190)
    #expect(self.limit(rule, of: .max) == .max)
    rule.note(epochStartOffset: Offset(70), logStartOffset: .zero)
    #expect(rule.awaitsRound)
  }

  @Test func theWaitEndsIfNoRoundWouldHelp() {
    var rule = self.elected(at: 20)
    #expect(self.limit(rule, ages: [0, 0, 0]) == 100 && self.limit(rule, ages: [50, 0, 0]) == nil)
    #expect(self.limit(self.elected(at: 10), ages: [0, 0]) == nil, "the first dirty segment does not count")
    rule.note(epochStartOffset: Offset(20), logStartOffset: Offset(20))
    #expect(self.limit(rule) == 160)
  }
}
