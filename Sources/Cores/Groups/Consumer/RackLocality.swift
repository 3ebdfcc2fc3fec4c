import Model
import OrderedCollections

/// Trades partitions between the members of a balanced assignment, until no trade puts more of them in their members' `client.rack`.
/// Every member keeps its number of partitions.
struct RackLocality {
  private struct Kind: Hashable {
    var member: UInt64
    var partition: UInt64
  }

  /// Bounds the work for a cluster with very many racks.
  private static var comparisonsMax: Int { 1_000_000 }

  /// Each member's rack as one bit; 0 without a rack.
  private let members: [UInt64]
  /// By topic and partition: the members' racks in which it can be read.
  let topics: [KafkaUUID: [UInt64]]

  /// Nil if no member has a rack.
  ///
  /// - Parameter racks: of each partition of a topic.
  init?(members: [String?], topics: @autoclosure () -> [KafkaUUID], racks: (KafkaUUID) -> [[String]]) {
    let names: ArraySlice<String> = Set(members.compactMap { $0 }).sorted().prefix(UInt64.bitWidth)
    if names.isEmpty { return nil }
    func bit(_ rack: String) -> UInt64 { names.firstIndex(of: rack).map { 1 << UInt64($0) } ?? 0 }
    self.members = members.map { $0.map(bit) ?? 0 }
    var masks: [KafkaUUID: [UInt64]] = [:]
    for id in topics() { masks[id] = racks(id).map { $0.reduce(0) { $0 | bit($1) } } }
    self.topics = masks
  }

  func racks(of id: TopicIDPartition) -> UInt64 { self.topics[id.topicID]?.dropFirst(Int(id.partition.rawValue)).first ?? 0 }

  /// - Parameters:
  ///   - shares: those of `traders`, who may all read the same.
  ///   - racks: where a partition can be read.
  func improve(_ shares: inout [Set<TopicIDPartition>], of traders: [Int], racks: (TopicIDPartition) -> UInt64) {
    var held: OrderedDictionary<Kind, [(holder: Int, id: TopicIDPartition)]> = [:]
    func note(_ id: TopicIDPartition, _ holder: Int) {
      held[Kind(member: self.members[traders[holder]], partition: racks(id)), default: []].append((holder, id))
    }
    for holder in shares.indices { for id in shares[holder].sorted() { note(id, holder) } }
    var (comparisons, hasTraded): (Int, Bool) = (0, true)
    while hasTraded {
      hasTraded = false
      let kinds: [Kind] = Array(held.keys)
      for remote in kinds where remote.member & remote.partition == 0 && comparisons < Self.comparisonsMax {
        comparisons += kinds.count
        for other in kinds where other.partition & remote.member != 0 {
          guard other.member & other.partition == 0 || other.member & remote.partition != 0 else { continue }
          while let first = held[remote]?.last, let second = held[other]?.last {
            // The members of a share group can have the same partition.
            if shares[first.holder].contains(second.id) || shares[second.holder].contains(first.id) { break }
            for (kind, given, taken) in [(remote, first, second.id), (other, second, first.id)] {
              held[kind]?.removeLast()
              shares[given.holder].remove(given.id)
              shares[given.holder].insert(taken)
            }
            note(second.id, first.holder)
            note(first.id, second.holder)
            hasTraded = true
          }
        }
      }
    }
  }
}
