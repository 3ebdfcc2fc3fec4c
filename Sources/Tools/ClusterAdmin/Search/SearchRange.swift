import KafkaClient

import enum Model.ErrorCode

/// The part of a partition that a search has yet to read.
package struct SearchSpan: Hashable, Sendable {
  /// Timestamps are not in order. So a search goes on until this many records in a row are past its end time.
  static let lateRecordCount: Int64 = 1_000

  package var next: Int64
  /// Grows up to `limit` while records before the end time turn up.
  var end: Int64
  var limit: Int64

  var count: Int64 { max(0, self.end - self.next) }

  mutating func extend(past offset: Int64) { self.end = max(self.end, offset + min(Self.lateRecordCount, self.limit - offset)) }
}

/// Which records a search covers. It ends where the partitions ended when it began.
package struct SearchRange: Sendable {
  var start: StartPosition
  /// Neither is included.
  var endOffset: Int64?
  var endTime: Int64?

  package init(from start: StartPosition, endOffset: Int64?, endTime: Int64?) throws(KafkaError) {
    (self.start, self.endOffset, self.endTime) = (start, endOffset, endTime)
    if let endTime, case .timestamp(let time) = start, endTime <= time {
      throw KafkaError(.invalidArgument, "the end time must be after the start time")
    }
    if let endOffset, case .offset(let offset) = start, endOffset <= offset {
      throw KafkaError(.invalidArgument, "the end offset must be above the start offset, because it is not included")
    }
  }

  func includes(time: Int64) -> Bool {
    if case .timestamp(let first) = self.start, time < first { return false }
    return self.endTime.map { time < $0 } ?? true
  }

  /// The partitions of the topics, in order.
  ///
  /// - Parameter numbers: empty for all.
  package static func partitions(
    of topics: [String], numbers: [Int32], _ admin: KafkaAdmin
  ) async throws -> (online: [TopicPartition], offline: [TopicPartition]) {
    var (online, offline): ([TopicPartition], [TopicPartition]) = ([], [])
    for result in try await admin.describeTopics(topics) {
      let topic: TopicDescription = try result.get()
      for number in numbers where number >= topic.partitions.count {
        throw KafkaError(
          .invalidArgument, "topic \(topic.name) has no partition \(number): its partition count is \(topic.partitions.count)")
      }
      for each in topic.partitions where numbers.isEmpty || numbers.contains(each.partition) {
        let partition: TopicPartition = TopicPartition(topic: topic.name, partition: each.partition)
        if each.leader == nil { offline.append(partition) } else { online.append(partition) }
      }
    }
    return (online.sorted(), offline.sorted())
  }

  /// Leaves out the partitions with nothing in the range. Those without a leader are added to `offline`.
  package func spans(of partitions: [TopicPartition], readCommitted: Bool, offline: inout Set<TopicPartition>, _ admin: KafkaAdmin)
    async throws -> [TopicPartition: SearchSpan]
  {
    if partitions.isEmpty { return [:] }
    func list(_ spec: OffsetSpec) async throws -> [TopicPartition: Int64] {
      let specs: [TopicPartition: OffsetSpec] = Dictionary(partitions.map { ($0, spec) }) { $1 }
      var offsets: [TopicPartition: Int64] = [:]
      for (partition, result) in try await admin.listOffsets(specs, readCommitted: readCommitted, waitsForLeaders: false) {
        do throws(KafkaError) { offsets[partition] = try result.get().offset } catch {
          guard error.code == .leaderNotAvailable else { throw error }
          offline.insert(partition)
        }
      }
      return offsets.filter { $0.value >= 0 }
    }
    let ends: [TopicPartition: Int64] = try await list(.latest)
    let starts: [TopicPartition: Int64] =
      if case .timestamp(let time) = self.start { try await list(.timestamp(time)) } else { try await list(.earliest) }
    let late: [TopicPartition: Int64] = if let endTime { try await list(.timestamp(endTime)) } else { [:] }
    var spans: [TopicPartition: SearchSpan] = [:]
    for (partition, end) in ends where !offline.contains(partition) {
      let wanted: Int64 =
        switch self.start {
        case .earliest, .timestamp: 0
        case .latest: end
        case .offset(let offset): offset
        case .fromEnd(let count): end - count
        }
      var span: SearchSpan = SearchSpan(next: max(wanted, starts[partition] ?? end), end: 0, limit: min(end, self.endOffset ?? end))
      span.extend(past: max(span.next, late[partition] ?? end))
      if span.count > 0 { spans[partition] = span }
    }
    return spans
  }
}
