import Model
import OrderedCollections

/// How a group's partitions are given to its members by the coordinator (KIP-848's server-side assignors).
public enum Assignor: String, CaseIterable, Sendable {
  /// Everyone as much as the others, and everyone what it has, as far as that goes.
  case uniform
  /// Of each topic a range to everyone who reads it, in the same order: equal numbers of topics read alike come together.
  case range

  struct Member {
    var id: String
    /// Static members keep their place by it.
    var instance: String?
    /// The topics that it reads.
    var reads: Set<KafkaUUID>
    /// What it was to have before.
    var partitions: Set<TopicIDPartition>
  }

  /// What each member is to have, in their order.
  func assign(_ topics: [GroupTopic], to members: [Member]) -> [Set<TopicIDPartition>] {
    if members.isEmpty { return [] }
    return switch self {
    case .uniform:
      // Nearly all groups are of members that read the same, and then it is a matter of counting.
      members.allSatisfy { $0.reads == members[0].reads }
        ? Self.even(topics.filter { members[0].reads.contains($0.id) }, members) : Self.uneven(topics, members)
    case .range: Self.range(topics, members)
    }
  }

  /// The same, with as many partitions as possible in their members' racks.
  func assign(_ topics: [GroupTopic], to members: [Member], near locality: RackLocality?) -> [Set<TopicIDPartition>] {
    var result = self.assign(topics, to: members)
    guard let locality else { return result }
    // Topics with the same readers trade together. For `range`, those of one size trade as one, so that equal numbers stay together.
    var pools: OrderedDictionary<[Int], [KafkaUUID]> = [:]
    let order = members.indices.sorted { (members[$0].instance ?? members[$0].id) < (members[$1].instance ?? members[$1].id) }
    for topic in topics {
      pools[[self == .range ? Int(topic.partitionCount) : 0] + order.filter { members[$0].reads.contains(topic.id) }, default: []]
        .append(topic.id)
    }
    for (key, ids) in pools {
      let (readers, traded) = (Array(key.dropFirst()), Set(self == .range ? [ids[0]] : ids))
      func unit(_ id: TopicIDPartition) -> [TopicIDPartition] { self == .range ? ids.map { TopicIDPartition($0, id.partition) } : [id] }
      let before = readers.map { result[$0].filter { traded.contains($0.topicID) } }
      var after = before
      locality.improve(&after, of: readers) { unit($0).reduce(.max) { $0 & locality.racks(of: $1) } }
      for (place, reader) in readers.enumerated() {
        result[reader].subtract(before[place].flatMap(unit))
        result[reader].formUnion(after[place].flatMap(unit))
      }
    }
    return result
  }

  private static func range(_ topics: [GroupTopic], _ members: [Member]) -> [Set<TopicIDPartition>] {
    var result = [Set<TopicIDPartition>](repeating: [], count: members.count)
    let order = members.indices.sorted { (members[$0].instance ?? members[$0].id) < (members[$1].instance ?? members[$1].id) }
    for topic in topics {
      let readers = order.filter { members[$0].reads.contains(topic.id) }
      if readers.isEmpty { continue }
      let (share, rest) = (Int(topic.partitionCount) / readers.count, Int(topic.partitionCount) % readers.count)
      var next = 0
      for (place, reader) in readers.enumerated() {
        let end = next + share + (place < rest ? 1 : 0)
        for partition in next..<end { result[reader].insert(TopicIDPartition(topic.id, PartitionID(Int32(partition)))) }
        next = end
      }
    }
    return result
  }

  private static func even(_ topics: [GroupTopic], _ members: [Member]) -> [Set<TopicIDPartition>] {
    var left = Set(topics.flatMap { topic in (0..<topic.partitionCount).map { TopicIDPartition(topic.id, PartitionID($0)) } })
    let share = left.count / members.count
    // So many members have one more than the others.
    var spare = left.count % members.count
    var result = members.map { member in
      var kept = member.partitions.intersection(left)
      if kept.count > share {
        if spare > 0 {
          spare -= 1
          if kept.count > share + 1 { kept = Set(kept.sorted().prefix(share + 1)) }
        } else {
          kept = Set(kept.sorted().prefix(share))
        }
      }
      left.subtract(kept)
      return kept
    }
    var rest = left.sorted()[...]
    for index in result.indices where result[index].count < share {
      let missing = share - result[index].count
      result[index].formUnion(rest.prefix(missing))
      rest = rest.dropFirst(missing)
    }
    for index in result.indices where !rest.isEmpty && result[index].count == share { result[index].insert(rest.removeFirst()) }
    return result
  }

  private static func uneven(_ topics: [GroupTopic], _ members: [Member]) -> [Set<TopicIDPartition>] {
    let readersOf = Dictionary(uniqueKeysWithValues: topics.map { topic in
      (topic.id, members.indices.filter { members[$0].reads.contains(topic.id) })
    })
    let counts = Dictionary(uniqueKeysWithValues: topics.map { ($0.id, $0.partitionCount) })
    var result = [Set<TopicIDPartition>](repeating: [], count: members.count)
    var owner: [TopicIDPartition: Int] = [:]
    // Who has something keeps it first.
    for (index, member) in members.enumerated() {
      // Each is looked at by itself: the same in any order.
      for partition in member.partitions.sorted() {
        guard let count = counts[partition.topicID], partition.partition.rawValue < count, member.reads.contains(partition.topicID),
          owner[partition] == nil
        else { continue }
        owner[partition] = index
        result[index].insert(partition)
      }
    }
    // Then everything that nobody has goes to whoever reads it and has least; topics with few readers first, as they leave no choice.
    let all = topics.flatMap { topic in (0..<topic.partitionCount).map { TopicIDPartition(topic.id, PartitionID($0)) } }
    let free = all.filter { owner[$0] == nil }.sorted { a, b in
      let (x, y) = (readersOf[a.topicID]?.count ?? 0, readersOf[b.topicID]?.count ?? 0)
      return x == y ? a < b : x < y
    }
    for partition in free {
      guard let least = readersOf[partition.topicID]?.min(by: { result[$0].count < result[$1].count }) else { continue }
      owner[partition] = least
      result[least].insert(partition)
    }
    Self.balance(all, readersOf, &owner, &result)
    return result
  }

  /// Moves partitions from those who have at least two more than another reader, until nobody has. Each move makes the whole more even, so
  /// that it ends; who has most gives first.
  private static func balance(
    _ partitions: [TopicIDPartition], _ readersOf: [KafkaUUID: [Int]], _ owner: inout [TopicIDPartition: Int],
    _ result: inout [Set<TopicIDPartition>]
  ) {
    var hasMoved = true
    while hasMoved {
      hasMoved = false
      let ordered = partitions.sorted { a, b in
        let (x, y) = (owner[a].map { result[$0].count } ?? 0, owner[b].map { result[$0].count } ?? 0)
        return x == y ? a < b : x > y
      }
      for partition in ordered {
        guard let giver = owner[partition], let taker = readersOf[partition.topicID]?.min(by: { result[$0].count < result[$1].count }),
          result[giver].count >= result[taker].count + 2
        else { continue }
        result[giver].remove(partition)
        result[taker].insert(partition)
        owner[partition] = taker
        hasMoved = true
      }
    }
  }
}
