import Model
import Shares
import Testing

struct ShareSessionTests {
  @Test func epochsLimitsAndConnections() {
    var cache = ShareSessionCache(sessionsMax: 1, partitionsMax: 3)
    func fetch(_ member: String, _ epoch: Int32, _ indices: [Int32] = [], on connection: UInt64 = 1) -> String {
      do throws(ApiError) {
        let partitions = indices.map { TopicIDPartition(.zero, PartitionID($0)) }
        let plan = try cache.fetch(
          .init(group: "g", member: member), epoch: epoch, adding: partitions, forgetting: [], connectionID: connection)
        return plan.partitions.map { "\($0.partition)" }.joined()
      } catch { return "\(error.code)" }
    }
    #expect(fetch("a", 1) == "SHARE_SESSION_NOT_FOUND")
    #expect(fetch("a", 0, [0, 1]) == "01")
    #expect(fetch("b", 0) == "SHARE_SESSION_LIMIT_REACHED")
    #expect(fetch("a", 2) == "INVALID_SHARE_SESSION_EPOCH")
    #expect(fetch("a", 1, [2, 3]) == "SHARE_SESSION_LIMIT_REACHED")
    #expect(fetch("a", 1) == "10")
    #expect(fetch("a", 0, [4], on: 2) == "4")
    #expect(cache.keys(ofConnection: 1) == [])
    for key in cache.keys(ofConnection: 2) { cache.close(key) }
    #expect(fetch("b", 0, [0, 1, 2]) == "012")
  }
}
