import CommandSupport
import JSON
import KafkaClient

/// The state of a cluster for people and for programs.
package struct ClusterStatusReport {
  let state: ClusterState
  package let health: ClusterHealth

  package init(_ state: ClusterState, lagMax: Int64) {
    self.state = state
    self.health = ClusterHealth(state, lagMax: lagMax)
  }

  // MARK: Text

  package var lines: [String] {
    let id = self.state.cluster.id.map { "cluster \($0): " } ?? ""
    var lines = [id + "\(self.health.verdict)"]
    for (_, text, fix) in self.health.found.sorted(by: { $0.verdict > $1.verdict }) {
      lines += ["  " + text] + (fix.map { ["    fix: " + $0] } ?? [])
    }
    for (title, diagnoses) in [("causes:", self.health.causes), ("warnings:", self.health.warnings)] where !diagnoses.isEmpty {
      lines += ["", title] + diagnoses.flatMap(\.lines)
    }
    if self.state.isStale {
      let source = self.state.source.map { " to \($0)" } ?? ""
      lines += ["", "stale data: the leaders and partition counts below are the last ones known\(source)"]
    }
    lines += [""] + self.quorumLines + [""] + self.brokerLines + [""]
    lines += self.loadLines + self.partitionLines
    if !self.health.racks.losses.isEmpty { lines += ["", "racks:"] + self.health.racks.losses.map { "  " + $0.summary } }
    lines += self.state.selfRepair?.lines ?? []
    if let tiering = self.health.tiering { lines += ["", "tiered storage: " + tiering.summary] }
    return lines
  }

  private var quorumLines: [String] {
    guard let quorum = try? self.state.quorum.get() else { return ["controllers: unknown"] }
    let leader = quorum.leader.map { "leader \($0)" } ?? "no leader"
    let watermark = quorum.highWatermark.map { ", high watermark \($0)" } ?? ""
    var table = TextTable([
      ("CONTROLLER", .right), ("ROLE", .left), ("END", .right), ("LAG", .right), ("FETCHED", .right), ("CAUGHT UP", .right),
      ("LISTENS AT", .left),
    ])
    for (replica, isVoter) in quorum.voters.map({ ($0, true) }) + quorum.observers.map({ ($0, false) }) {
      let isLeader = replica.id == quorum.leader
      func ago(_ milliseconds: Int64?) -> String {
        isLeader ? "-" : milliseconds.map { HistoryWords.duration(milliseconds: $0) } ?? "never"
      }
      let endpoint = quorum.endpoints.first { $0.node == replica.id && isVoter }
      table.add([
        "\(replica.id)", isLeader ? "leader" : isVoter ? "voter" : "observer", replica.logEndOffset.map { "\($0)" } ?? "?",
        quorum.lag(replica).map { "\($0)" } ?? "?", ago(quorum.silent(replica, now: self.state.now)),
        ago(quorum.behind(replica, now: self.state.now)), endpoint.map { "\($0.address)" } ?? "",
      ])
    }
    return ["controllers: \(leader), epoch \(quorum.leaderEpoch)\(watermark)"] + table.lines
  }

  private func standing(_ broker: BrokerDescription) -> String {
    if self.state.unreachableBrokers.contains(broker.id) { return "unreachable" }
    return broker.isFenced == true ? "fenced" : broker.isInControlledShutdown == true ? "stopping" : "alive"
  }

  private var brokerLines: [String] {
    var table = TextTable([
      ("BROKER", .right), ("STATE", .left), ("RACK", .left), ("ADDRESS", .left), ("LEADS", .right), ("HOLDS", .right),
    ])
    for broker in self.state.cluster.brokers {
      let standing =
        self.standing(broker) + (self.state.loads[broker.id]?.restriction.map { ", \($0)" } ?? "")
        + (self.state.loads[broker.id]?.placement.ban.map { ", \($0)" } ?? "")
      table.add([
        "\(broker.id)", standing, TerminalText.escaped(broker.rack ?? "-"), "\(broker.address)", "\(self.health.leaders[broker.id] ?? 0)",
        "\(self.health.replicas[broker.id] ?? 0)",
      ])
    }
    let hidden = self.state.cluster.brokers.filter { self.standing($0) == "alive" && self.state.probeFailures[$0.id] != nil }
    let addresses: [String] = AddressStatus.all(self.state).map { $0.text }
    return table.lines + addresses + hidden.map { "broker \($0.id) is running, but this machine cannot reach it at \($0.address)" }
  }

  private var loadLines: [String] {
    guard self.state.loads.values.contains(where: \.hasReport) else { return [] }
    var table = TextTable((["BROKER"] + BrokerLoadStatus.titles).map { ($0, .right) })
    for broker in self.state.cluster.brokers {
      if let load = self.state.loads[broker.id] { table.add(["\(broker.id)"] + load.cells) }
    }
    return table.lines + [""]
  }

  private var partitionLines: [String] {
    let counts = self.health.counts
    var table = TextTable([(self.state.isStale ? "PARTITIONS (stale)" : "PARTITIONS", .left), ("", .right)])
    let rows = [
      ("all", counts.total), ("without a leader", counts.offline), ("under-replicated", counts.underReplicated),
      ("below min.insync.replicas", counts.underMinInSync), ("not led by the preferred leader", counts.notPreferred),
      ("being reassigned", counts.reassigning),
    ]
    for (name, count) in rows { table.add([name, Readable.count(count)]) }
    return table.lines
  }

  // MARK: JSON

  package static func unavailable(_ reason: String) -> JSONValue {
    .object([("health", .string("unavailable")), ("reasons", .array([.string(reason)]))])
  }

  /// For a client that may not look at the cluster.
  package static func unknown(_ reason: String) -> JSONValue {
    .object([("health", .string("unknown")), ("reasons", .array([.string(reason)]))])
  }

  package var json: JSONValue {
    let counts = self.health.counts
    var members: [(String, JSONValue)] = [
      ("health", .string("\(self.health.verdict)")), ("reasons", .array(self.health.reasons.map(JSONValue.string))),
      ("cluster", ClusterText.json(self.state.cluster.id)), ("quorum", self.quorumJSON),
      ("brokers", .array(self.state.cluster.brokers.map(self.json))),
      (
        "partitions",
        .object([
          ("total", .integer(Int64(counts.total))), ("offline", .integer(Int64(counts.offline))),
          ("underReplicated", .integer(Int64(counts.underReplicated))),
          ("underMinIsr", .integer(Int64(counts.underMinInSync + counts.underMinRacks))),
          ("notPreferred", .integer(Int64(counts.notPreferred))), ("reassigning", .integer(Int64(counts.reassigning))),
        ])
      ),
      ("stale", .bool(self.state.isStale)), ("repairs", .array(self.health.repairs.map(\.json))),
      ("causes", .array((self.health.storage + self.health.causes).map(\.json))), ("warnings", .array(self.health.warnings.map(\.json))),
    ]
    if !self.health.racks.losses.isEmpty { members.append(("racks", .array(self.health.racks.losses.map(\.json)))) }
    if let repair = self.state.selfRepair { members.append(("selfRepair", repair.json)) }
    if let tiering = self.health.tiering { members.append(("tiering", tiering.json)) }
    return .object(members)
  }

  private var quorumJSON: JSONValue {
    guard let quorum = try? self.state.quorum.get() else { return .null }
    func replica(_ replica: QuorumReplica) -> JSONValue {
      .object([
        ("id", .integer(Int64(replica.id))), ("directoryId", ClusterText.json(replica.directoryID)),
        ("endOffset", ClusterText.json(replica.logEndOffset)), ("lag", ClusterText.json(quorum.lag(replica))),
        ("sinceFetchMs", ClusterText.json(quorum.silent(replica, now: self.state.now))),
        ("sinceCaughtUpMs", ClusterText.json(quorum.behind(replica, now: self.state.now))),
        ("endpoints", .array(quorum.endpoints.filter { $0.node == replica.id }.map { .string("\($0.listener)://\($0.address)") })),
      ])
    }
    return .object([
      ("leader", ClusterText.json(quorum.leader)), ("epoch", .integer(Int64(quorum.leaderEpoch))),
      ("highWatermark", ClusterText.json(quorum.highWatermark)), ("voters", .array(quorum.voters.map(replica))),
      ("observers", .array(quorum.observers.map(replica))),
    ])
  }

  private func json(_ broker: BrokerDescription) -> JSONValue {
    let load = self.state.loads[broker.id]
    var members: [(String, JSONValue)] = [
      ("id", .integer(Int64(broker.id))), ("rack", ClusterText.json(broker.rack)), ("address", .string("\(broker.address)")),
      ("fenced", ClusterText.json(broker.isFenced)), ("inControlledShutdown", ClusterText.json(broker.isInControlledShutdown)),
      ("leaders", .integer(Int64(self.health.leaders[broker.id] ?? 0))),
      ("replicas", .integer(Int64(self.health.replicas[broker.id] ?? 0))),
      ("state", .string(self.standing(broker))), ("reachable", .bool(self.state.probeFailures[broker.id] == nil)),
      ("maintenance", ClusterText.json(load?.isInMaintenance)), ("demotion", load?.demotion.map(HistoryJSON.measurement) ?? .null),
      ("load", load?.json ?? .null),
      ("unreachableFrom", ClusterText.json(load?.unreachableFrom)),
      ("decommissioning", ClusterText.json(load?.placement.isDecommissioning)), ("cordoned", ClusterText.json(load?.placement.isCordoned)),
    ]
    for address in AddressStatus.all(self.state) where address.owner == broker.id { members.append(("floatingAddress", address.json)) }
    return .object(members)
  }
}
