import Model
import Testing

@testable import Metadata

/// How the records of a decision become batches.
@Suite struct DecisionTests {
  @Test func aBatchThatMustBeWholeIsWhole() {
    let records = [MetadataChange](repeating: .noOp, count: 10_000)
    #expect(Decision(records, ()).batches.map(\.count) == [10_000])
    #expect(Decision([], ()).batches.isEmpty)
    #expect(Decision(records + records + [.noOp], (), isDivisible: true).batches.map(\.count) == [10_000, 10_000, 1])
    #expect(Decision(records + [.noOp, .noOp], (), isDivisible: true, atomicTail: 5).batches.map(\.count) == [9_997, 5])
    #expect(Decision(records + [.noOp], (), isDivisible: true, atomicTail: 10_000).batches.map(\.count) == [1, 10_000])
  }

  @Test func aBatchIsDividedOnlyWhereItMayBe() {
    let records = (0..<10).map { MetadataChange.fenceBroker(NodeID($0), epoch: BrokerEpoch(1)) }
    let decision = Decision(records, (), isDivisible: true, atomicTail: 7)
    #expect(decision.divide(0..<10) == [Array(records[..<3]), Array(records[3...])])
    #expect(decision.divide(1..<3) == [[records[1]], [records[2]]])
    #expect(decision.divide(2..<3) == nil && decision.divide(3..<10) == nil)
    #expect(Decision(records, ()).divide(0..<10) == nil)
  }
}
