import CommandSupport
import Controller
import JSON
import LogCore
import Metadata
import Model
import Raft

/// What `apus quorum recover` found and did, as text or JSON.
package struct QuorumRecoveryReport {
  let copies: [MetadataCopy]
  let source: MetadataCopy
  var warnings: [String]
  /// Partition directories that the source does not know.
  let strays: [String]
  /// Why `--confirm` would be rejected.
  var obstacle: String?
  var plan: (voter: NodeID, recovery: QuorumRecovery)?
  var backup: String?
  var isDone: Bool = false

  /// Topics that only other copies know.
  private var missingTopics: [String] {
    Set(self.copies.flatMap { $0.image.topicsByName }.filter { self.source.image.topic($0.id) == nil }.map(\.name)).sorted()
  }

  /// The voters and brokers whose copies were not compared.
  private var uncompared: [NodeID] {
    Set(self.source.voters + self.source.image.brokers.map(\.nodeID)).subtracting(self.copies.map(\.identity.nodeID)).sorted()
  }

  private func role(of copy: MetadataCopy) -> String {
    if copy.path == self.source.path { return "source" }
    if copy.conflicts(with: self.source) { return "other history" }
    return copy.end == self.source.end ? "equal" : copy.end < self.source.end ? "older" : "newer"
  }

  private static func list(_ items: [some CustomStringConvertible]) -> String {
    items.prefix(20).map(\.description).joined(separator: ", ") + (items.count > 20 ? " and \(items.count - 20) more" : "")
  }

  package var lines: [String] {
    var table = TextTable([
      ("NODE", .right), ("EPOCH", .right), ("END OFFSET", .right), ("LAST RECORD", .left), ("TOPICS", .right), ("COPY", .left),
      ("DIRECTORY", .left),
    ])
    for copy in self.copies {
      let cells: [String] = [
        "\(copy.identity.nodeID)", "\(copy.end.term)", "\(copy.end.index)",
        copy.lastRecordTime.map { TimeArgument.text(milliseconds: $0.rawValue) } ?? "-",
        "\(copy.image.topicCount)", self.role(of: copy), copy.path,
      ]
      table.add(cells.map(TerminalText.escaped))
    }
    let notes: [String] = self.warnings.map { "warning: \($0)" } + self.losses + [""] + self.outcome
    return table.lines + [""] + notes.map(TerminalText.escaped)
  }

  private var losses: [String] {
    var lines: [String] = [
      "Metadata changes after offset \(self.source.end.index) are lost, if there were any: topics, reassignments, configs, users and ACLs."
    ]
    if !self.uncompared.isEmpty {
      lines.append(
        "Not compared: nodes \(Self.list(self.uncompared)). Run this command there: the highest epoch, then end offset, is best.")
    }
    if !self.missingTopics.isEmpty { lines.append("Topics that only other copies have: \(Self.list(self.missingTopics)).") }
    if !self.strays.isEmpty { lines.append("Partitions that become strays, and stay on disk: \(Self.list(self.strays)).") }
    return lines
  }

  private var outcome: [String] {
    guard let (voter, recovery) = self.plan else { return ["Nothing was changed. Cannot recover here: \(self.obstacle ?? "")."] }
    let quorum: String = "the only voter of a \(recovery.isDynamic ? "dynamic" : "static") quorum"
    guard self.isDone else {
      return ["Nothing was changed. With --confirm, node \(voter) becomes \(quorum). Stop all nodes first, and confirm on one node only."]
    }
    var lines: [String] = ["Node \(voter) is now \(quorum). Start it first, and then the other nodes."]
    if let backup { lines.append("Its previous metadata log is in \(backup).") }
    if recovery.isDynamic { lines.append("Other controllers join as observers. Promote them with `apus cluster voters add`.") }
    let command: String = "`apus cluster elect --unclean --all`"
    if RecoveredMetadata.electsAutomatically(self.source.image), !self.source.image.isAdopted {
      return lines + ["A partition gets a leader when all its replicas are back. If some are lost for good, run \(command)."]
    }
    return lines + ["When the brokers are back, all on Apus, run \(command): it elects the longest log of each partition."]
  }

  package var json: String {
    let copies: [JSONValue] = self.copies.map { copy in
      let members: [(String, JSONValue)] = [
        ("directory", .string(copy.path)), ("node", .integer(Int64(copy.identity.nodeID.rawValue))),
        ("epoch", .integer(Int64(copy.end.term.rawValue))), ("endOffset", .integer(copy.end.index.rawValue)),
        ("lastRecordTime", copy.lastRecordTime.map { .integer($0.rawValue) } ?? .null), ("topics", .integer(Int64(copy.image.topicCount))),
        ("copy", .string(self.role(of: copy))),
      ]
      return .object(members)
    }
    let members: [(String, JSONValue)] = [
      ("recovered", .bool(self.isDone)), ("cluster", .string(self.source.identity.clusterID)), ("source", .string(self.source.path)),
      ("copies", .array(copies)), ("notCompared", .array(self.uncompared.map { .integer(Int64($0.rawValue)) })),
      ("missingTopics", .array(self.missingTopics.map(JSONValue.string))), ("strays", .array(self.strays.map(JSONValue.string))),
      ("dynamic", self.plan.map { .bool($0.recovery.isDynamic) } ?? .null), ("backup", self.backup.map(JSONValue.string) ?? .null),
      ("obstacle", self.obstacle.map(JSONValue.string) ?? .null), ("warnings", .array(self.warnings.map(JSONValue.string))),
    ]
    return JSONValue.object(members).text
  }
}
