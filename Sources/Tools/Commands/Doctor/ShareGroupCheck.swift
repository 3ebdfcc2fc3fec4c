import ClusterAdmin
import KafkaClient

/// Reports the share groups that cannot make progress without an operator.
enum ShareGroupCheck {
  static func all(_ configuration: ClientConfiguration) async -> [Finding] {
    let blocked: BlockedShareGroups = await BlockedShareGroups(configuration)
    var findings: [Finding] = blocked.problems.map { .bad("share group", $0, fix: "see `apus group describe`") }
    if let error = blocked.failure { findings.append(.doubtful("share groups", "not checked: \(error)", fix: "see `apus group list`")) }
    return findings
  }
}
