import JSON
import KafkaClient

/// The result of `apus cluster decommission`, for people and for programs.
package struct DecommissionReport {
  /// The raw values appear in `--json` output.
  package enum Outcome: String {
    case planned
    /// No target fits some replica, so nothing was changed.
    case rejected
    /// The decommission has begun, and some replicas could not move.
    case blocked
    case completed, cancelled
  }
  enum Voter { case `static`, dynamic }

  package let outcome: Outcome
  let survey: DecommissionSurvey
  var moves: ReassignmentMoves = ReassignmentMoves([])
  var obstacles: [TopicPartition: DecommissionPlan.Obstacle] = [:]
  /// Nil if the node is not a voter.
  var voter: Voter?
  /// Errors that do not keep a replica on the broker, such as a throttle that is still set. They have been logged.
  package internal(set) var hasErrors: Bool = false

  package var hasObstacles: Bool { !self.obstacles.isEmpty }
  package var canStop: Bool { self.outcome == .completed && self.voter == nil }

  /// One line for each cause.
  package var errors: [String] {
    let byText = Dictionary(grouping: self.obstacles.keys.sorted()) { self.obstacles[$0]?.text ?? "" }
    return byText.sorted { $0.value[0] < $1.value[0] }.map { "cannot move \(AssignedReplicas.names($1)): \($0)" }
  }

  package var lines: [String] {
    let node = self.survey.node
    let left = AssignedReplicas.replicas(self.survey.replicaCount)
    switch self.outcome {
    case .planned: return (self.moves.moves.isEmpty ? [] : self.moves.summary) + self.voterLines + ["nothing was changed"]
    case .rejected: return ["broker \(node) cannot be decommissioned; nothing was changed"]
    case .blocked:
      let hidden = self.obstacles.count < self.survey.replicaCount ? ["moving all replicas needs DESCRIBE on every topic"] : []
      return ["broker \(node) still has \(left), so keep its data; run this command again to resume, or add --cancel"] + hidden
    case .cancelled: return ["broker \(node) is not being decommissioned; replicas that have moved stay where they are"]
    case .completed:
      if self.voter != nil { return ["broker \(node) has no replicas, but must not stop yet"] + self.voterLines }
      guard let own = self.survey.own else { return ["broker \(node) has no replicas and is not registered; nothing is left to do"] }
      return ["broker \(node) has no replicas and \(own.isDown ? "is down;" : "can stop; then") run `apus cluster unregister \(node)`"]
    }
  }

  private var voterLines: [String] {
    let node = self.survey.node
    switch self.voter {
    case nil: return []
    case .dynamic: return ["node \(node) is a voter of the controller quorum: run `apus cluster voters remove \(node)` before it stops"]
    case .static:
      return [
        "node \(node) is a voter of a static quorum: restart it with process.roles=controller, or make the quorum dynamic with "
          + "`apus cluster features --upgrade kraft.version=1` and run `apus cluster voters remove \(node)`"
      ]
    }
  }

  package var json: JSONValue {
    let blocked = self.obstacles.sorted { $0.key < $1.key }.map { id, obstacle in
      JSONValue.object(AssignedReplicas.members(id) + [("cause", .string(obstacle.kind.rawValue)), ("error", .string(obstacle.text))])
    }
    let moves = ReassignmentMoves(self.moves.moves.filter { self.obstacles[$0.id] == nil })
    return .object([
      ("node", .integer(Int64(self.survey.node))), ("outcome", .string(self.outcome.rawValue)), ("canStop", .bool(self.canStop)),
      ("voter", .bool(self.voter != nil)), ("left", .integer(Int64(self.survey.replicaCount))),
      ("moves", moves.json(self.outcome == .planned || self.outcome == .cancelled ? self.outcome.rawValue : "moved")),
      ("blocked", .array(blocked)),
    ])
  }
}
