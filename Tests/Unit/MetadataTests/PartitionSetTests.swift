import Base
import Model
import Testing

@testable import Metadata

@Suite struct PartitionSetTests {
  private static func id(_ topic: UInt64, _ number: Int32) -> TopicIDPartition {
    TopicIDPartition(KafkaUUID(high: topic, low: 1), PartitionID(number))
  }

  @Test(arguments: 1...3 as ClosedRange<UInt64>) func behavesLikeASortedSet(_ seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var (set, model) = (PartitionSet(), Set<TopicIDPartition>())
    func anyID() -> TopicIDPartition { Self.id(.random(in: 0..<5, using: &random), .random(in: 0..<600, using: &random)) }
    for round in 0..<8 {
      let (copy, copied) = (set, model.sorted())
      for step in 0..<2_000 {
        let id = anyID()
        if (step % 5 == 0) == (round % 3 == 2) {
          set.insert(id)
          model.insert(id)
        } else {
          set.remove(id)
          model.remove(id)
        }
      }
      let gone = anyID()
      set.removeTopic(gone.topicID)
      model = model.filter { $0.topicID != gone.topicID }
      #expect(Array(set) == model.sorted() && set.count == model.count)
      #expect(Array(copy) == copied)
      for id in (0..<200).map({ _ in anyID() }) {
        #expect(set.contains(id) == model.contains(id))
        #expect(set.suffix(after: id).first == model.lazy.filter { $0 > id }.min())
      }
    }
    for id in model { set.remove(id) }
    set.insert(Self.id(9, 0))
    #expect(set == [Self.id(9, 0)])
  }

  @Test func aScanVisitsEachPartitionOnceAndSetBySet() {
    let (a, b, c, d) = (Self.id(1, 0), Self.id(1, 1), Self.id(2, 0), Self.id(3, 0))
    var scan = PartitionScan([[], [d, b], [], [a, b, c, d], [a]])
    #expect(scan.next(3) == [b, d, a] && !scan.isFinished)
    #expect(scan.next(3) == [c] && scan.isFinished)
    #expect(PartitionScan([[], []]).isFinished)
  }

  @Test func skippingVisitedPartitionsIsSlicedToo() {
    var set = PartitionSet()
    for number in 0..<1_000 as Range<Int32> { set.insert(Self.id(1, number)) }
    var scan = PartitionScan([set, set])
    #expect(scan.next(1_000).count == 1_000)
    #expect(scan.next(1).isEmpty && !scan.isFinished)
  }
}
