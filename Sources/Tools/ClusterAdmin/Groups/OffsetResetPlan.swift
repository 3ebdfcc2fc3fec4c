import KafkaClient

/// Where a reset puts a group's offsets.
package struct OffsetResetPlan {
  package enum Target: Equatable {
    case earliest, latest, current
    case offset(Int64)
    case shift(Int64)
    /// Milliseconds since 1970.
    case time(Int64)
    case listed([TopicPartition: Int64])
  }

  /// Only `current` can give an offset outside the log.
  package private(set) var targets: [TopicPartition: Int64] = [:]
  let ends: [TopicPartition: Int64]
  /// Where the result may not be what was meant.
  package private(set) var warnings: [String] = []

  package init(_ target: Target, of partitions: [TopicPartition], _ offsets: GroupOffsets, _ admin: KafkaAdmin) async throws {
    let starts: [TopicPartition: Int64] = try await admin.offsets(.earliest, of: partitions)
    self.ends = try await admin.offsets(.latest, of: partitions)
    var found: [TopicPartition: Int64] = [:]
    if case .time(let time) = target { found = try await admin.offsets(.timestamp(time), of: partitions).filter { $0.value >= 0 } }
    for partition in partitions {
      guard let start = starts[partition], let end = self.ends[partition] else {
        throw KafkaError(.malformed, "the broker did not report the offsets of \(partition)")
      }
      let current: Int64 = offsets.current[partition]?.offset ?? end
      let wanted: Int64 =
        switch target {
        case .earliest: start
        case .latest: end
        case .current: current
        case .offset(let offset): offset
        case .shift(let distance): Int64(clamping: Int128(current) + Int128(distance))
        case .time: found[partition] ?? end
        case .listed(let listed): listed[partition] ?? current
        }
      let offset: Int64 = target == .current ? wanted : min(max(wanted, start), end)
      if offset != wanted { self.warnings.append("\(partition) has no offset \(wanted); using \(offset).") }
      self.targets[partition] = offset
    }
    func warn(_ reason: String, _ affected: [TopicPartition]) {
      if !affected.isEmpty { self.warnings.append("\(ClusterText.some(affected.map { "\($0)" })): \(reason).") }
    }
    if case .shift = target {
      warn("there is no committed offset, so the shift starts at the end", partitions.filter { offsets.current[$0] == nil })
    }
    if case .time = target { warn("no record is that late, so the offset is the end", partitions.filter { found[$0] == nil }) }
  }
}
