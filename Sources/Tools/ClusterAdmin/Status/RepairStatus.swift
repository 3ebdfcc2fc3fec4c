import JSON
import Metadata
import Wire

/// What the controller's self-repair is doing.
struct RepairStatus {
  private let repairs: [ListPartitionReassignmentsResponse.Repair]
  private let obstacle: String?

  /// Nil if there is nothing to report.
  init?(_ report: ListPartitionReassignmentsResponse) {
    if report.repairs.isEmpty, report.repairObstacle.isEmpty { return nil }
    (self.repairs, self.obstacle) = (report.repairs, report.repairObstacle.isEmpty ? nil : report.repairObstacle)
  }

  var warnings: [Diagnosis] {
    let advice: String = "remove the cause, or move the replicas with `apus cluster reassign`"
    return self.obstacle.map { [Diagnosis(kind: .selfRepair, problem: "self-repair is blocked: \($0)", advice: advice)] } ?? []
  }

  var lines: [String] {
    if self.repairs.isEmpty { return [] }
    return ["", "self-repair is moving \(RackLoss.partitions(self.repairs.count)); `apus cluster reassign status` shows the progress:"]
      + self.repairs.prefix(10).map { "  \($0.topic)-\($0.partition): \(Self.cause($0))" }
  }

  var json: JSONValue {
    let moves: [JSONValue] = self.repairs.map {
      .object([("topic", .string($0.topic)), ("partition", .integer(Int64($0.partition))), ("cause", .string(Self.cause($0)))])
    }
    return .object([("moves", .array(moves)), ("blocked", ClusterText.json(self.obstacle))])
  }

  private static func cause(_ repair: ListPartitionReassignmentsResponse.Repair) -> String {
    switch PartitionChangeReason(rawValue: repair.reason) {
    case .deadBrokerRepair: "dead broker"
    case .fullDiskRepair: "nearly full disk"
    case .rackSpreadRepair: "rack spread"
    default: "unknown"
    }
  }
}
