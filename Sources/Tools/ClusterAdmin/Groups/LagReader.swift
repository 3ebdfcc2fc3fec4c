import KafkaClient
import Model

/// Computes the lag of any number of groups from their committed offsets.
///
/// Each partition is looked up once, however many groups read it. A reader that is kept fetches a record's time only when a group's
/// position has changed.
package struct LagReader: Sendable {
  package struct Result: Sendable {
    /// For each group in the order given, a row for each position. Nil if the leader of one of its partitions could not be asked.
    package var rows: [[GroupReport.Row]?]
    /// Why rows or times are missing.
    package var failure: KafkaError?
  }

  /// A partition that some group reads.
  private struct Log: Sendable {
    let partition: KafkaClient.TopicPartition
    let topicID: KafkaUUID
    var range: OffsetRange?
    var isUnreachable: Bool = false
    /// Record times by offset: of the previous reading, and of this one.
    var known: [Int64: Int64] = [:]
    var times: [Int64: Int64] = [:]
    var missing: Set<Int64> = []

    /// The offset of the oldest record that is not committed; nil without lag. What was committed may have been deleted since.
    func oldest(after committed: Int64?) -> Int64? {
      guard let committed, let range = self.range, committed < range.end, range.start < range.end else { return nil }
      return max(committed, range.start)
    }
  }

  /// Only the times that the last reading used.
  private var times: [KafkaClient.TopicPartition: (topicID: KafkaUUID, byOffset: [Int64: Int64])] = [:]

  private let readsTimes: Bool

  package init(readsTimes: Bool = true) { self.readsTimes = readsTimes }

  /// - Parameter localRange: the offsets of a partition, if they are known without a request.
  package mutating func read(
    _ groups: [GroupProgress], _ admin: KafkaAdmin, localRange: (KafkaClient.TopicPartition) -> OffsetRange? = { _ in nil }
  ) async -> Result {
    var (logs, places) = self.logs(of: groups)
    for index in logs.indices { logs[index].range = localRange(logs[index].partition) }
    let remote = await OffsetRanges(of: logs.compactMap { $0.range == nil ? $0.partition : nil }, admin)
    for index in logs.indices where logs[index].range == nil {
      let partition = logs[index].partition
      (logs[index].range, logs[index].isUnreachable) = (remote.ranges[partition], remote.unreachable.contains(partition))
    }

    for (position, place) in zip(groups.lazy.flatMap { $0.positions }, places) where self.readsTimes {
      guard let offset = logs[place].oldest(after: position.committed) else { continue }
      if let time = logs[place].known[offset] { logs[place].times[offset] = time } else { logs[place].missing.insert(offset) }
    }
    let missing = Dictionary(uniqueKeysWithValues: logs.filter { !$0.missing.isEmpty }.map { ($0.partition, $0.missing) })
    let ends: [KafkaClient.TopicPartition: Int64] = Dictionary(logs.compactMap { log in log.range.map { (log.partition, $0.end) } }) { $1 }
    let (fetched, failure) = await RecordTimes(admin, ends: ends).find(missing)
    self.times = [:]
    for index in logs.indices {
      if let times = fetched[logs[index].partition] { logs[index].times.merge(times) { $1 } }
      let log: Log = logs[index]
      // Without an ID, a new topic of the same name would inherit the times.
      if log.topicID != .zero, !log.times.isEmpty {
        self.times[log.partition] = (log.topicID, log.times.filter { $1 != RecordTimes.nothingToRead })
      }
    }
    return Result(rows: Self.rows(of: groups, logs, places), failure: remote.failure ?? failure)
  }

  /// The distinct partitions, and for each position of each group in turn its index among them.
  private func logs(of groups: [GroupProgress]) -> (logs: [Log], places: [Int]) {
    var (logs, places): ([Log], [Int]) = ([], [])
    var indexes: [KafkaClient.TopicPartition: Int] = [:]
    for position in groups.lazy.flatMap({ $0.positions }) {
      if let index = indexes[position.partition] {
        places.append(index)
        continue
      }
      var log = Log(partition: position.partition, topicID: position.topicID)
      if let known = self.times[position.partition], known.topicID == position.topicID { log.known = known.byOffset }
      indexes[position.partition] = logs.count
      places.append(logs.count)
      logs.append(log)
    }
    return (logs, places)
  }

  private static func rows(of groups: [GroupProgress], _ logs: [Log], _ places: [Int]) -> [[GroupReport.Row]?] {
    var left: ArraySlice<Int> = places[...]
    return groups.map { group -> [GroupReport.Row]? in
      let own: ArraySlice<Int> = left.prefix(group.positions.count)
      left = left.dropFirst(own.count)
      if own.contains(where: { logs[$0].isUnreachable }) { return nil }
      return zip(group.positions, own).map { position, place in
        let time: Int64? = logs[place].oldest(after: position.committed).flatMap { logs[place].times[$0] }
        return GroupReport.Row(
          partition: position.partition, committed: position.committed, end: logs[place].range?.end, oldest: time.map { max(0, $0) },
          hasRecords: logs[place].range.map { $0.start < $0.end } ?? false)
      }
    }
  }
}
