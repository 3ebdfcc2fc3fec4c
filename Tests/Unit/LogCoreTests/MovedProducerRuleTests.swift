import LogCore
import Model
import Testing

@Suite struct MovedProducerRuleTests {
  private static let (unique, copied) = (ProducerID(1 << 45), ProducerID(1 << 62))

  private func batch(_ id: ProducerID, _ sequence: Int32, at offset: Int64 = 99) -> ProducerBatch {
    ProducerBatch(
      producerID: id, epoch: ProducerEpoch(0), baseSequence: sequence, lastSequence: sequence, baseOffset: Offset(offset),
      lastOffset: Offset(offset), maxTimestamp: Timestamp(1))
  }

  /// The cluster took over at offset 10.
  private func verdict(_ batch: ProducerBatch, after earlier: ProducerBatch...) -> MovedProducerRule.Verdict {
    var table = ProducerTable()
    for each in earlier { table.record(each) }
    return MovedProducerRule.decide(batch, in: table, copiedID: Self.copied, takeoverOffset: Offset(10))
  }

  @Test func aCopiedBatchIsRecognizedOnlyIfItsProducerIDIsUnique() {
    let stored = self.batch(Self.copied, 4, at: 7)
    let offset: Offset? =
      if case .duplicate(let earlier) = self.verdict(self.batch(Self.unique, 4), after: stored) { earlier.baseOffset } else { nil }
    #expect(offset == Offset(7))
    #expect(self.verdict(self.batch(Self.unique, 5), after: stored) == .continues)
    #expect(self.verdict(self.batch(ProducerID(1_000), 4), after: stored) == .mayFollowGap)
  }

  @Test func onlyTheFirstBatchAfterTheTakeoverMayFollowAGap() {
    #expect(self.verdict(self.batch(Self.unique, 9), after: self.batch(Self.unique, 4, at: 9)) == .mayFollowGap)
    #expect(self.verdict(self.batch(Self.unique, 9), after: self.batch(Self.unique, 4, at: 10)) == .usual)
  }

  @Test func theContentDecidesWhereTwoProducersCanShareAnID() {
    let low = ProducerID(1_000)
    let offset: Offset? =
      if case .resembles(let earlier) = self.verdict(self.batch(low, 4), after: self.batch(low, 4, at: 12)) { earlier.baseOffset } else {
        nil
      }
    #expect(offset == Offset(12))
    #expect(self.verdict(self.batch(Self.unique, 4), after: self.batch(Self.unique, 4, at: 12)) == .usual)
  }
}
