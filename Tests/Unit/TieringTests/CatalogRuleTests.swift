import Model
import Testing
import Tiering

@Suite struct CatalogRuleTests {
  private func verdict(id: String = "c", recoveries: Int64 = 0, offset: Int64 = 11, topic: UInt64, directory: UInt64) -> CatalogRule.Verdict
  {
    func ids(_ number: UInt64) -> [KafkaUUID] { [KafkaUUID(high: number, low: 0)] }
    return CatalogRule.decide(
      stored: ClusterOutline(clusterID: "c", recoveryCount: 0, metadataOffset: Offset(10), topicIDs: ids(1), directoryIDs: ids(2)),
      own: ClusterOutline(
        clusterID: id, recoveryCount: recoveries, metadataOffset: Offset(offset), topicIDs: ids(topic), directoryIDs: ids(directory)))
  }

  @Test func theOwnerSharesTheClusterIDAndATopicOrADisk() {
    #expect(self.verdict(topic: 1, directory: 9) == .replace(deletesMissingTopics: true))
    #expect(self.verdict(topic: 8, directory: 2) == .replace(deletesMissingTopics: true))
    #expect(self.verdict(topic: 8, directory: 9) == .foreign)
    #expect(self.verdict(id: "other", topic: 1, directory: 2) == .foreign)
  }

  @Test func onlyNewerMetadataOfTheSameHistoryDeletesTopics() {
    #expect(self.verdict(offset: 10, topic: 8, directory: 2) == .keep)
    #expect(self.verdict(recoveries: 1, offset: 3, topic: 8, directory: 2) == .replace(deletesMissingTopics: false))
  }
}
