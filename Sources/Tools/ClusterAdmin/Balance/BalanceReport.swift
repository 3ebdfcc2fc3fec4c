import CommandSupport
import JSON
import KafkaClient

/// A balance plan, with each broker's share before and after it.
package struct BalanceReport {
  private struct Share {
    var replicas: Int64 = 0
    var leaders: Int64 = 0
    var bytes: Int64 = 0
    var rate: Double = 0

    var bytesPerSecond: Int64 { Int64(exactly: self.rate.rounded()) ?? .max }
    var cells: [String] { ["\(self.replicas)", "\(self.leaders)", Readable.bytes(self.bytes), Readable.bytes(self.bytesPerSecond)] }
    var json: JSONValue {
      .object([
        ("replicas", .integer(self.replicas)), ("preferredLeaders", .integer(self.leaders)), ("bytes", .integer(self.bytes)),
        ("bytesPerSecond", .integer(self.bytesPerSecond)),
      ])
    }
  }

  package let moves: ReassignmentMoves
  private let survey: BalanceSurvey
  private let before: [Share]
  private let after: [Share]

  package init(_ survey: BalanceSurvey, tolerance: Double) {
    let plan = BalancePlanner.plan(survey.partitions, on: survey.brokers, tolerance: tolerance)
    self.survey = survey
    self.before = Self.shares(survey.partitions.map(\.replicas), survey)
    self.after = Self.shares(plan, survey)
    self.moves = ReassignmentMoves(
      plan.indices.filter { plan[$0] != survey.partitions[$0].replicas }.map {
        .init(id: survey.ids[$0], from: survey.partitions[$0].replicas, to: plan[$0], byteCount: survey.partitions[$0].byteCount)
      })
  }

  private static func shares(_ assignments: [[Int32]], _ survey: BalanceSurvey) -> [Share] {
    var shares: [Int32: Share] = [:]
    for (replicas, partition) in zip(assignments, survey.partitions) {
      for broker in replicas {
        var share = shares[broker] ?? Share()
        share.replicas += 1
        share.leaders += broker == replicas.first ? 1 : 0
        share.bytes += partition.byteCount
        share.rate += partition.bytesPerSecond
        shares[broker] = share
      }
    }
    return survey.brokers.map { shares[$0.id] ?? Share() }
  }

  package var lines: [String] {
    var table = TextTable([
      ("BROKER", .right), ("RACK", .left), ("REPLICAS", .right), ("PREFERRED LEADERS", .right), ("DISK", .right), ("WRITES/S", .right),
    ])
    for (index, broker) in self.survey.brokers.enumerated() {
      let changes = zip(self.before[index].cells, self.after[index].cells).map { $0 == $1 ? $0 : "\($0) -> \($1)" }
      table.add(["\(broker.id)", TerminalText.escaped(broker.rack ?? "-")] + changes)
    }
    let summary = self.moves.moves.isEmpty ? ["nothing to move: no allowed move improves the balance"] : self.moves.summary
    return table.lines + [""] + self.survey.notes + summary
  }

  /// Also a valid reassignment plan.
  package func json(outcome: String) -> JSONValue {
    let brokers = self.survey.brokers.enumerated().map { index, broker in
      JSONValue.object([
        ("id", .integer(Int64(broker.id))), ("rack", ClusterText.json(broker.rack)), ("before", self.before[index].json),
        ("after", self.after[index].json),
      ])
    }
    let plan = ReassignmentFile(Dictionary(uniqueKeysWithValues: self.moves.moves.map { ($0.id, $0.to) })).json
    return .object([
      ("outcome", .string(outcome)), ("bytesToCopy", .integer(self.moves.byteCount)), ("brokers", .array(brokers)),
      ("notes", .array(self.survey.notes.map(JSONValue.string))), ("version", plan["version"] ?? .null),
      ("partitions", plan["partitions"] ?? .null),
    ])
  }
}
