import Base
import KafkaClient
import Observability
import Synchronization

/// How far consumer groups are behind, for those that this node coordinates.
///
/// It asks as any client would, since others lead most of what a group reads. No scrape waits for that: each tells what was found since the
/// last one, and begins the next reading. A node that nobody scrapes asks nothing.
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
      self.milliseconds = self.recordCount == 0 ? 0 : rows.compactMap(\.oldest).min().map { max(0, now - $0) }
    }
  }
  private struct State: Sendable {
    var readings: [Reading] = []
    var isReading = false
    var readAt: Instant?
  }
  /// With more groups, those behind in the alphabet are left out.
  private static let groupsMax = 500
  /// Readings that are closer together would only cost.
  private static let interval = Duration.seconds(5)
  /// Where nobody has scraped for so long, the last reading says nothing of now.
  private static let ageMax = Duration.seconds(120)

  private let node: Int32
  private let admin: @Sendable () -> KafkaAdmin?
  private let state = Mutex(State())

  /// - Parameter admin: nil while no broker is known.
  init(node: Int32, _ admin: @escaping @Sendable () -> KafkaAdmin?) { (self.node, self.admin) = (node, admin) }

  var families: [MetricFamily] {
    let now = MonotonicClock.now()
    let readings = self.state.withLock { state -> [Reading] in
      if !state.isReading, state.readAt.map({ now - $0 > Self.interval }) ?? true, let admin = self.admin() {
        state.isReading = true
        Task { await self.read(admin) }
      }
      return state.readAt.map { now - $0 < Self.ageMax } ?? false ? state.readings : []
    }
    return Self.families(of: readings)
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

  private func read(_ admin: KafkaAdmin) async {
    var readings: [Reading] = []
    // A group that is just being deleted, or a broker that does not answer, costs its own numbers and no others.
    for listing in (try? await admin.listGroups(coordinator: self.node))?.prefix(Self.groupsMax) ?? [] {
      guard let group = try? await admin.describeGroup(listing.name), let rows = try? await GroupReport.rows(of: group, admin) else {
        continue
      }
      readings.append(Reading(group.name, rows, now: WallClock.milliseconds()))
    }
    let found = readings
    self.state.withLock { state in
      state.readings = found
      state.isReading = false
      state.readAt = MonotonicClock.now()
    }
  }
}
