import CommandSupport
import ConfigCore
import JSON
import KafkaClient
import Metadata
import Mirroring
import Mirrors
import Wire

/// The state, lag and problems of mirrors.
package struct MirrorReport: TableReport {
  private typealias Partition = MirrorStatus.Partition

  package private(set) var mirrors: [MirrorStatus]
  package let warnings: [String]
  package var showsPartitions: Bool = false

  package init(_ admin: KafkaAdmin, only name: String? = nil, refreshing: String = "") async throws {
    let responses: MonitoringAdmin.Responses<DescribeMirrorsResponse> = try await admin.cluster.retrying("describe mirrors") {
      () throws(KafkaError) in try await MonitoringAdmin(admin).mirrors(refreshing: refreshing)
    }
    (self.mirrors, self.warnings) = (MirrorStatus.all(responses.received.map { $0.response }), responses.warnings)
    guard let name else { return }
    guard let mirror = self.mirrors.first(where: { $0.link.name == name }) else { throw Self.unknown(name, among: self.mirrors) }
    self.mirrors = [mirror]
  }

  static func unknown(_ name: String, among mirrors: [MirrorStatus]) -> CommandFailure {
    let others: String =
      mirrors.isEmpty ? "none; a mirror lives on the cluster with the copy" : TopicPlan.list(mirrors.map { $0.link.name })
    return CommandFailure("mirror '\(name)' does not exist; this cluster has \(others)")
  }

  package static func lateRecords(of mirror: MirrorStatus) -> [String] {
    mirror.uncopiedPartitions(in: .promoted)
      + mirror.topics(in: .promoted).compactMap { topic in
        guard let count = Self.lag(topic.partitions.filter { $0.lagRecords > 0 }).records, count > 0 else { return nil }
        let bound: String = topic.partitions.contains { $0.lagRecords < 0 } ? "at least " : ""
        return "The source has \(bound)\(Readable.count(Int(count))) record(s) in \(topic.name) that were not copied before the promotion"
      }
  }

  /// One line for each kind of fault, and for each range of offsets that needs a resync.
  package static func problems(of mirror: MirrorStatus) -> [String] {
    var faults: [String: [(name: String, row: Partition)]] = [:]
    var problems: [String] = mirror.link.problems + Self.lateRecords(of: mirror)
    for topic in mirror.topics where topic.state != MirroredTopic.State.promoted.rawValue {
      for row in topic.partitions where !row.fault.isEmpty {
        let key: String = row.resyncOffset >= 0 ? "\(row.fault) \(row.faultMessage)" : row.fault
        faults[key, default: []].append(("\(topic.name)-\(row.partitionIndex)", row))
      }
    }
    for (_, found) in faults.sorted(by: { $0.key < $1.key }) {
      let others: String = found.count > 1 ? ". The same cause affects \(TopicPlan.list(found.dropFirst().map { $0.name }))" : ""
      let fix: String = found[0].row.resyncOffset >= 0 ? ". See `apus mirror resync \(mirror.link.name)`" : ""
      problems.append("\(found[0].name) (\(found[0].row.fault)): \(found[0].row.faultMessage)\(others)\(fix)")
    }
    return problems
  }

  /// Each is unknown if any part is.
  private static func lag(_ rows: [Partition]) -> (records: Int64?, milliseconds: Int64?) {
    (
      rows.contains { $0.lagRecords < 0 } ? nil : rows.reduce(0) { $0 &+ $1.lagRecords },
      rows.contains { $0.lagMs < 0 } ? nil : rows.map { $0.lagMs }.max()
    )
  }

  private static func state(_ rows: [Partition], of topic: MirrorStatus.Topic, in mirror: MirrorStatus) -> String {
    if let state = MirroredTopic.State(rawValue: topic.state), state != .copying { return "\(state)" }
    if rows.contains(where: { !$0.isCopying && MirrorFault.Kind(rawValue: $0.fault)?.isTransient == false }) { return "stopped" }
    if mirror.isPaused { return "paused" }
    return rows.allSatisfy { $0.isCopying } ? "copying" : rows.allSatisfy { $0.fault.isEmpty } ? "starting" : "retrying"
  }

  // MARK: - Text

  package var lines: [String] { Array(self.mirrors.map(self.lines).joined(separator: [""])) }

  private func lines(_ mirror: MirrorStatus) -> [String] {
    var settings: [String] = ["topics \(mirror[.topics] ?? "")"]
    if let excluded = mirror[.excludedTopics] { settings.append("except \(excluded)") }
    if let rate = mirror[.throttle].flatMap({ Int64($0) }) { settings.append("\(Readable.bytes(rate))/s per broker") }
    if mirror[.acls] == "true" { settings.append("with ACLs") }
    for config in mirror.link.configs where config.name.hasPrefix(ConfigOverrides.prefix) {
      settings.append("\(config.name.dropFirst(ConfigOverrides.prefix.count))=\(config.value)")
    }
    if mirror.isPaused || mirror.link.groupCount > 0 {
      settings.append(mirror.isPaused ? "paused" : "offsets of \(mirror.link.groupCount) group(s)")
    }
    let titles: [String] = self.showsPartitions ? ["PARTITION", "LEADER", "END", "SOURCE-END"] : ["PARTITIONS"]
    var table: TextTable = TextTable([("TOPIC", .left)] + (titles + ["LAG", "TIME-LAG"]).map { ($0, .right) } + [("STATE", .left)])
    for topic in mirror.topics {
      for rows in self.showsPartitions ? topic.partitions.map({ [$0] }) : [topic.partitions] {
        let lag: (records: Int64?, milliseconds: Int64?) = Self.lag(rows)
        let numbers: [Int64] =
          self.showsPartitions
          ? [Int64(rows[0].partitionIndex), Int64(rows[0].leaderId), rows[0].highWatermark, rows[0].sourceEnd] : [Int64(rows.count)]
        let cells: [String] = (numbers + [lag.records ?? -1]).map { $0 < 0 ? "-" : "\($0)" }
        table.add([topic.name] + cells + [lag.milliseconds.map(Readable.age) ?? "-", Self.state(rows, of: topic, in: mirror)])
      }
    }
    let title: String = "\(mirror.link.name): from \(mirror[.source] ?? ""), \(settings.joined(separator: ", "))"
    return [title] + (mirror.topics.isEmpty ? [] : table.lines) + Self.notes(on: mirror) + mirror.link.notes
      + (mirror.gaps + mirror.lateStarts).map { $0.line }
      + Self.problems(of: mirror).map { "Problem: \($0)" }
  }

  package static func notes(on mirror: MirrorStatus) -> [String] {
    let groups: [String] = mirror.link.groupsWithOwnOffsets
    return groups.isEmpty
      ? []
      : [
        "Groups that have run here keep their own offsets: \(TopicPlan.list(groups)). To follow the source, see `apus group delete-offsets`"
      ]
  }

  // MARK: - JSON

  package var json: JSONValue { .array(self.mirrors.map(Self.json)) }

  static func number(_ value: some BinaryInteger) -> JSONValue { value < 0 ? .null : .integer(Int64(value)) }

  private static func json(_ mirror: MirrorStatus) -> JSONValue {
    func lag(_ rows: [Partition]) -> [(String, JSONValue)] {
      [("lagRecords", ClusterText.json(Self.lag(rows).records)), ("lagMs", ClusterText.json(Self.lag(rows).milliseconds))]
    }
    let topics: [JSONValue] = mirror.topics.map { topic in
      let partitions: [JSONValue] = topic.partitions.map { row in
        let members: [(String, JSONValue)] = [
          ("partition", Self.number(row.partitionIndex)), ("leader", Self.number(row.leaderId)),
          ("state", .string(Self.state([row], of: topic, in: mirror))), ("endOffset", Self.number(row.highWatermark)),
          ("sourceEndOffset", Self.number(row.sourceEnd)), ("cause", row.fault.isEmpty ? .null : .string(row.fault)),
          ("message", row.fault.isEmpty ? .null : .string(row.faultMessage)),
        ]
        return .object(members + lag([row]))
      }
      let members: [(String, JSONValue)] = [
        ("topic", .string(topic.name)), ("state", .string(Self.state(topic.partitions, of: topic, in: mirror))),
      ]
      return .object(members + lag(topic.partitions) + [("partitions", .array(partitions))])
    }
    let members: [(String, JSONValue)] = [
      ("name", .string(mirror.link.name)), ("source", ClusterText.json(mirror[.source])),
      ("sourceClusterId", .string(mirror.link.sourceClusterId)),
      ("paused", .bool(mirror.isPaused)), ("configs", .object(mirror.link.configs.map { ($0.name, .string($0.value)) })),
      ("groups", Self.number(mirror.link.groupCount)),
      ("notCarried", .array((mirror.gaps + mirror.lateStarts).map { $0.json })), ("notes", .array(mirror.link.notes.map(JSONValue.string))),
      ("groupsWithOwnOffsets", .array(mirror.link.groupsWithOwnOffsets.map(JSONValue.string))),
      ("problems", .array(Self.problems(of: mirror).map(JSONValue.string))), ("topics", .array(topics)),
    ]
    return .object(members + lag(mirror.topics(in: .copying).flatMap { $0.partitions }))
  }
}
