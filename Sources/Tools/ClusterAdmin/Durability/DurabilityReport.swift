import CommandSupport
import JSON
import KafkaClient

/// The output of `apus cluster durability`.
package struct DurabilityReport {
  private let settings: DurabilitySettings
  private let voters: [Int32]
  /// Brokers whose configuration is unknown.
  private let unread: [Int32]
  private let findings: [Diagnosis]

  /// Throws if there is nothing to judge by: an empty report would read as an all-clear.
  package init(_ state: ClusterState) throws(CommandFailure) {
    guard !state.isStale else { throw CommandFailure("there is no active controller; see `apus cluster status`") }
    let check = DurabilityCheck(state)
    guard !check.settings.brokers.isEmpty else {
      throw CommandFailure("cannot read the configuration of any broker; this needs DESCRIBE_CONFIGS on the cluster")
    }
    self.settings = check.settings
    self.voters = (try? state.quorum.get())?.voters.map(\.id) ?? []
    self.unread = state.cluster.brokers.map(\.id).filter { check.settings.brokers[$0] == nil }
    let command = "apus cluster durability --apply" + ClusterText.bootstrapOption(state.source)
    self.findings = state.internalRepairs.map { Diagnosis(kind: .internalTopic, problem: $0.problem, command: command) } + check.findings
  }

  package var lines: [String] {
    var table = TextTable([("SETTING", .left), ("IN THE FILES", .left), ("IN EFFECT", .left)])
    for key in DurabilitySettings.keys {
      let files = self.settings.explicit(key).isEmpty ? "-" : DurabilitySettings.text(self.settings.configured(key))
      table.add([key, files, DurabilitySettings.text(self.settings.effective(key))])
    }
    var lines = table.lines + ["", "voters: \(ClusterText.list(self.voters))"]
    if !self.unread.isEmpty { lines.append("not checked, because their configuration cannot be read: \(ClusterText.list(self.unread))") }
    if self.findings.isEmpty { return lines + ["every configured durability setting is in effect"] }
    return lines + ["", "not in effect:"] + self.findings.flatMap(\.lines)
  }

  /// - Parameter applied: the changes that the command made.
  package func json(applied: [String]) -> JSONValue {
    func byNode(_ values: [Int32: String]) -> JSONValue {
      .object(values.sorted { $0.key < $1.key }.map { ("\($0.key)", .string($0.value)) })
    }
    let settings = DurabilitySettings.keys.map { key in
      JSONValue.object([
        ("key", .string(key)), ("files", byNode(self.settings.explicit(key))), ("effective", byNode(self.settings.effective(key))),
      ])
    }
    return .object([
      ("settings", .array(settings)), ("voters", ClusterText.json(self.voters)), ("unreadBrokers", ClusterText.json(self.unread)),
      ("findings", .array(self.findings.map(\.json))), ("applied", .array(applied.map(JSONValue.string))),
    ])
  }
}
