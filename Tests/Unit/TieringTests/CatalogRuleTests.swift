import Base
import Model
import Testing
import Tiering

@Suite struct CatalogRuleTests {
  private static func id(_ number: UInt64) -> KafkaUUID { KafkaUUID(high: number, low: 0) }

  private static func start(_ incarnation: UInt64, at offset: Int64, node: Int32 = 1) -> BrokerStart {
    BrokerStart(node: NodeID(node), incarnationID: Self.id(incarnation), offset: Offset(offset))
  }

  private func outline(
    id: String = "c", recoveries: Int64 = 0, offset: Int64 = 11, topic: UInt64 = 1, directory: UInt64 = 2, starts: [BrokerStart] = []
  ) -> ClusterOutline {
    var outline = ClusterOutline(
      clusterID: id, recoveryCount: recoveries, metadataOffset: Offset(offset), topicIDs: [Self.id(topic)],
      directoryIDs: [Self.id(directory)])
    outline.starts = starts
    return outline
  }

  private func verdict(_ own: ClusterOutline, stored starts: [BrokerStart] = []) -> CatalogRule.Verdict {
    CatalogRule.decide(stored: self.outline(offset: 10, starts: starts), own: own, running: own.starts.last)
  }

  @Test func theOwnerSharesTheClusterIDAndATopicOrAStart() {
    let first = Self.start(5, at: 1)
    #expect(self.verdict(self.outline(directory: 9)) == .replace)
    #expect(self.verdict(self.outline(topic: 8, starts: [first]), stored: [first]) == .replace)
    #expect(self.verdict(self.outline(id: "other")) == .foreign)
  }

  @Test func aSharedDiskCountsOnlyAfterARecovery() {
    #expect(self.verdict(self.outline(topic: 8)) == .foreign)
    #expect(self.verdict(self.outline(recoveries: 1, offset: 3, topic: 8)) == .replace)
    #expect(self.verdict(self.outline(recoveries: 1, topic: 8, directory: 9)) == .foreign)
  }

  @Test func aBrokerThatLagsChangesNothing() {
    let first = Self.start(5, at: 1)
    #expect(self.verdict(self.outline(offset: 10)) == .keep)
    #expect(self.verdict(self.outline(offset: 4, starts: [first]), stored: [first, Self.start(6, at: 8, node: 2)]) == .keep)
  }

  @Test(arguments: [4, 9, 20] as [Int64])
  func aClusterNoticesTheStartOfItsCopy(offset: Int64) {
    let first = Self.start(5, at: 1)
    #expect(self.verdict(self.outline(offset: offset, starts: [first]), stored: [first, Self.start(6, at: 8)]) == .disputed)
  }

  @Test func anOldCopyOfTheDisksNoticesThatTheClusterWentOn() {
    let first = Self.start(5, at: 1)
    #expect(self.verdict(self.outline(starts: [first, Self.start(6, at: 8)]), stored: [first]) == .disputed)
    #expect(self.verdict(self.outline(starts: [first, Self.start(6, at: 11)]), stored: [first]) == .replace)
  }

  @Test func probationEndsOnlyWithAReadThatBeganAfterIt() {
    var probation = Probation(topics: [Self.id(1)])
    probation.noteUndisputed(readAt: .origin, now: .origin, taskInterval: .seconds(1))
    probation.noteUndisputed(readAt: .origin + .seconds(1), now: .origin + .seconds(9), taskInterval: .seconds(1))
    #expect(probation.covers(Self.id(1)) && !probation.covers(Self.id(2)))
    probation.noteUndisputed(readAt: .origin + .seconds(9), now: .origin + .seconds(9), taskInterval: .seconds(1))
    #expect(probation.isOver)
  }
}
