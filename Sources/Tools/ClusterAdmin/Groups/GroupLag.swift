import Base
import KafkaClient
import Observability
import Synchronization

/// How far consumer groups are behind, for those that this node coordinates.
///
/// The node supplies the committed offsets. Other brokers lead most of what a group reads, and no scrape waits for them: each reports the
/// last reading, and begins the next. A node that nobody scrapes does nothing.
final class GroupLag: Sendable {
  struct Reading: Hashable, Sendable {
    var group: String
    var recordCount: Int64
    /// Age of the oldest record that a partition's readers have not committed; nil if it could not be found out.
    var milliseconds: Int64?

    init(_ group: String, _ rows: [GroupReport.Row], now: Int64) {
      self.group = group
      // Whatever other brokers say of their logs' ends.
      self.recordCount = rows.reduce(0) { min($0, Int64.max / 2) + min($1.lag ?? 0, Int64.max / 2) }
      self.milliseconds = self.recordCount == 0 ? 0 : rows.lazy.compactMap { $0.oldest }.min().map { max(0, now - $0) }
    }
  }
  private struct State: Sendable {
    var families: [MetricFamily] = []
    var partitions: PartitionLagMetrics = PartitionLagMetrics()
    var isReading = false
    var readAt: Instant?
    var reader: LagReader = LagReader()
    var readerCreatedAt: Instant = MonotonicClock.now()
  }
  /// Compaction and truncation can put another record at a group's position, so record times are fetched again after this long.
  private static let readerAgeMax: Duration = .seconds(600)
  /// Readings that are closer together would only cost.
  private static let interval = Duration.seconds(5)
  /// Where nobody has scraped for so long, the last reading says nothing of now.
  private static let ageMax = Duration.seconds(120)

  private let groups: @Sendable () -> [GroupProgress]
  private let localRange: @Sendable (TopicPartition) -> OffsetRange?
  private let admin: @Sendable () -> KafkaAdmin?
  private let state = Mutex(State())

  /// - Parameters:
  ///   - localRange: nil for a partition that this node does not lead.
  ///   - admin: nil while no broker is known.
  init(
    groups: @escaping @Sendable () -> [GroupProgress], localRange: @escaping @Sendable (TopicPartition) -> OffsetRange?,
    admin: @escaping @Sendable () -> KafkaAdmin?
  ) {
    (self.groups, self.localRange, self.admin) = (groups, localRange, admin)
  }

  func families(byPartition: Bool, withKafkaNames: Bool) -> [MetricFamily] {
    let now = MonotonicClock.now()
    let last = self.state.withLock { state -> State? in
      if !state.isReading, state.readAt.map({ now - $0 > Self.interval }) ?? true, let admin = self.admin() {
        state.isReading = true
        if now - state.readerCreatedAt > Self.readerAgeMax { (state.reader, state.readerCreatedAt) = (LagReader(), now) }
        Task { [reader = state.reader] in await self.read(with: reader, admin) }
      }
      return state.readAt.map { now - $0 < Self.ageMax } ?? false ? state : nil
    }
    guard let last else { return [] }
    return last.families + (byPartition ? last.partitions.families : []) + (withKafkaNames ? last.partitions.kafkaFamilies : [])
  }

  static func families(of readings: [Reading]) -> [MetricFamily] {
    var records = MetricFamily(
      "apus_group_lag_records", .gauge, "Consumer group lag, in records; reported by the group coordinator.")
    var seconds = MetricFamily(
      "apus_group_lag_seconds", .gauge, "Age of the oldest record the group has not committed, in seconds; reported by its coordinator.")
    for reading in readings {
      records.add(Double(reading.recordCount), ("group", reading.group))
      if let milliseconds = reading.milliseconds { seconds.add(Double(milliseconds) / 1000, ("group", reading.group)) }
    }
    return [records, seconds]
  }

  /// By name. A group is left out if its lag is not known, rather than reported as 0.
  static func readings(of groups: [GroupProgress], _ rows: [[GroupReport.Row]?], now: Int64) -> [Reading] {
    let readings = zip(groups, rows).compactMap { group, rows -> Reading? in
      guard let rows, rows.isEmpty || rows.contains(where: { $0.end != nil }) else { return nil }
      return Reading(group.group, rows, now: now)
    }
    return readings.sorted { $0.group < $1.group }
  }

  private func read(with previous: LagReader, _ admin: KafkaAdmin) async {
    var reader: LagReader = previous
    let groups: [GroupProgress] = self.groups()
    let rows = await reader.read(groups, admin, localRange: self.localRange).rows
    let families: [MetricFamily] = Self.families(of: Self.readings(of: groups, rows, now: WallClock.milliseconds()))
    self.state.withLock { [reader] state in
      (state.families, state.reader) = (families, reader)
      state.partitions = PartitionLagMetrics(groups: groups, rows: rows, readAt: WallClock.milliseconds())
      state.isReading = false
      state.readAt = MonotonicClock.now()
    }
  }
}
