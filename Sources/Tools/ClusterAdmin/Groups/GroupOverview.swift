import CommandSupport
import JSON
import KafkaClient
import Model

/// All groups with their lag, as `apus group list`, `apus topic describe` and the console report them.
package struct GroupOverview: Sendable, TableReport {
  package struct Row: Sendable {
    package let listing: GroupListing
    package let memberCount: Int?
    fileprivate var parts: [Part] = []
    fileprivate var error: String?

    package var topics: [String] { Set(self.parts.map { $0.topic }).sorted() }

    /// Nil if no partition's lag is known, as for a group that has committed nothing.
    package var lag: Int64? {
      self.parts.contains { $0.lag != nil } ? Int64(clamping: self.parts.reduce(Int128(0)) { $0 + Int128($1.lag ?? 0) }) : nil
    }

    /// The age of the oldest record in the lag.
    package var lagMilliseconds: Int64? { self.lag == 0 ? 0 : self.parts.filter { $0.lag != 0 }.compactMap { $0.milliseconds }.max() }

    /// Why the lag is missing or too low.
    package var problem: String? { self.error ?? self.parts.lazy.compactMap { $0.problem }.first }

    package var json: JSONValue {
      .object([
        ("name", .string(self.listing.name)), ("state", .string(self.listing.state)), ("type", .string(self.listing.type)),
        ("members", ClusterText.json(self.memberCount.map(Int64.init))), ("topics", .array(self.topics.map(JSONValue.string))),
        ("lag", ClusterText.json(self.lag)), ("lagMs", ClusterText.json(self.lagMilliseconds)), ("problem", ClusterText.json(self.problem)),
      ])
    }
  }

  /// One partition.
  fileprivate struct Part: Sendable {
    var topic: String
    var lag: Int64?
    var milliseconds: Int64?
    var problem: String?
  }

  /// By name.
  package private(set) var rows: [Row] = []

  /// - Parameter topics: only the groups that read one of these, and only their lag there. Nil for all.
  package init(topics: Set<String>? = nil, reader: inout LagReader, _ admin: KafkaAdmin) async throws {
    let survey: GroupSurvey = try await GroupSurvey(admin)
    var progress: [GroupProgress] = []
    for group in survey.groups {
      var (row, positions): (Row, [GroupProgress.Position]) = (await Self.row(of: group, admin), [])
      row.parts.removeAll { topics?.contains($0.topic) == false }
      for partition in GroupReport.allPartitions(besides: Set(group.committed.keys), survey.metadata)
      where topics?.contains(partition.topic) ?? true {
        guard let topic = survey.metadata.topics[partition.topic] else { continue }
        positions.append(.init(partition, topicID: topic.id, committed: group.committed[partition]))
      }
      if topics != nil, row.parts.isEmpty, positions.isEmpty { continue }
      self.rows.append(row)
      progress.append(GroupProgress(group.listing.name, positions))
    }
    let (result, now): (LagReader.Result, Int64) = (await reader.read(progress, admin), WallClock.milliseconds())
    for (index, group) in progress.enumerated() {
      for (place, position) in group.positions.enumerated() {
        let found: GroupReport.Row? = result.rows[index]?[place]
        let problem: String? = found == nil ? result.failure?.description : found?.problem
        self.rows[index].parts.append(
          Part(topic: position.partition.topic, lag: found?.lag, milliseconds: found?.lagMilliseconds(now: now), problem: problem))
      }
    }
  }

  /// Without the committed offsets of a consumer group.
  private static func row(of group: GroupSurvey.Group, _ admin: KafkaAdmin) async -> Row {
    guard group.isShareGroup else {
      let parts: [Part] = Set(group.assigned.map { $0.topic }).map { Part(topic: $0) }
      return Row(listing: group.listing, memberCount: group.memberCount, parts: parts, error: group.error?.description)
    }
    do {
      let report: ShareGroupReport = try await ShareGroupReport(admin.shareGroups.describe(group.listing.name), admin)
      let parts: [Part] = report.rows.map {
        Part(topic: $0.partition.topic, lag: $0.offsets.lag, milliseconds: $0.lagMs, problem: $0.problem)
      }
      return Row(listing: group.listing, memberCount: report.group.members.count, parts: parts)
    } catch { return Row(listing: group.listing, memberCount: nil, error: "\(error)") }
  }

  /// Each topic's groups, with their lag in that topic.
  package var byTopic: [String: [Row]] {
    var found: [String: [Row]] = [:]
    for row in self.rows {
      for (topic, parts) in Dictionary(grouping: row.parts, by: { $0.topic }) {
        found[topic, default: []].append(Row(listing: row.listing, memberCount: row.memberCount, parts: parts, error: row.error))
      }
    }
    return found
  }

  package var json: JSONValue { .array(self.rows.map { $0.json }) }
  package var lines: [String] { Self.lines(self.rows) }

  package var warnings: [String] { Self.warnings(self.rows) }

  package static func warnings(_ rows: [Row]) -> [String] {
    Dictionary(grouping: rows) { $0.problem }.compactMap { problem, rows in
      problem.map { "\(ClusterText.some(rows.map { $0.listing.name })): \($0)" }
    }.sorted()
  }

  package static func lines(_ rows: [Row]) -> [String] {
    var table: TextTable = TextTable([
      ("GROUP", .left), ("STATE", .left), ("TYPE", .left), ("MEMBERS", .right), ("LAG", .right), ("BEHIND", .right),
    ])
    for row in rows {
      table.add([
        row.listing.name, row.listing.state, row.listing.type, row.memberCount.map { "\($0)" } ?? "-",
        row.lag.map { "\($0)\(row.problem == nil ? "" : "+")" } ?? "-", row.lagMilliseconds.map(Readable.age) ?? "-",
      ])
    }
    return rows.isEmpty ? [] : table.lines
  }
}
