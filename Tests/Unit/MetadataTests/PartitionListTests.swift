import Model
import Testing

@testable import Metadata

struct PartitionListTests {
  @Test(arguments: 0...13) func aChangeLeavesEarlierCopiesAlone(count: Int) {
    var expected = (0..<count).map { PartitionImage(assignedReplicas: [], inSyncReplicas: [], leader: NodeID(Int32($0))) }
    var list = PartitionList()
    for partition in expected { list.append(partition) }
    #expect(Array(list) == expected)
    for index in 0..<count {
      let (published, before) = (list, expected)
      list[index].leader = .none
      expected[index].leader = .none
      #expect(Array(list) == expected)
      #expect(Array(published) == before)
      #expect(list != published)
    }
  }
}
