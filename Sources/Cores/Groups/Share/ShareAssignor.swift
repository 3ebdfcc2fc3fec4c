import Model
import OrderedCollections

/// The `simple` assignor. Every member gets a partition and every partition a member, so members share partitions only if there are too
/// few. Members keep their partitions where the balance allows it.
enum ShareAssignor {
  /// - Parameters:
  ///   - topics: the partitions of each topic, and the indices of its subscribers.
  ///   - current: by member index, as is the result.
  static func assign(
    _ topics: [(partitions: [TopicIDPartition], subscribers: [Int])], current: [Set<TopicIDPartition>], near locality: RackLocality? = nil
  ) -> [Set<TopicIDPartition>] {
    // Topics with the same subscribers are balanced together.
    var pools: OrderedDictionary<[Int], [TopicIDPartition]> = [:]
    for topic in topics where !topic.partitions.isEmpty { pools[topic.subscribers, default: []] += topic.partitions }
    var result: [Set<TopicIDPartition>] = Array(repeating: [], count: current.count)
    for (members, partitions) in pools {
      var shares: [Set<TopicIDPartition>] = Self.balance(partitions, current: members.map { current[$0] })
      if let locality { locality.improve(&shares, of: members, racks: locality.racks) }
      for (member, share) in zip(members, shares) { result[member].formUnion(share) }
    }
    return result
  }

  private static func balance(_ partitions: [TopicIDPartition], current: [Set<TopicIDPartition>]) -> [Set<TopicIDPartition>] {
    let sharing: Int = (current.count + partitions.count - 1) / partitions.count
    let quota: Int = sharing * partitions.count / current.count
    var extras: Int = sharing * partitions.count % current.count
    var vacancies: [TopicIDPartition: Int] = Dictionary(uniqueKeysWithValues: partitions.map { ($0, sharing) })
    var result: [Set<TopicIDPartition>] = current.map { held in
      let kept: ArraySlice<TopicIDPartition> = held.sorted().filter { vacancies[$0] ?? 0 > 0 }.prefix(quota + min(1, extras))
      if kept.count > quota { extras -= 1 }
      for partition in kept { vacancies[partition]? -= 1 }
      return Set(kept)
    }
    for partition in partitions {
      for _ in 0..<vacancies[partition, default: 0] {
        var best: Int?
        for member in result.indices where result[member].count < best.map({ result[$0].count }) ?? .max {
          if !result[member].contains(partition) { best = member }
        }
        if let best { result[best].insert(partition) }
      }
    }
    return result
  }
}
