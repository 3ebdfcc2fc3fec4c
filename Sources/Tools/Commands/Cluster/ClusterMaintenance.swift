import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster maintenance`
struct ClusterMaintenance: AsyncParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "maintenance", abstract: "Keep leadership away from a broker, also across restarts.",
    discussion: """
      A broker in maintenance keeps replicating and stays in the ISR. It leads only partitions that have no other eligible in-sync \
      replica. `enable` waits until leadership has moved, and lists the partitions that the broker still leads. Run `apus cluster \
      can-stop` before you stop the broker.

      Exit codes: 0 success; 1 rejected or failed; 2 enabled, but the broker still leads partitions; 64 usage error.
      """)

  enum Action: String, CaseIterable, ExpressibleByArgument { case enable, disable }

  @Argument(help: "Whether to begin or end maintenance.") var action: Action
  @Argument(help: ArgumentHelp("The broker ID.", valueName: "node")) var node: Int32
  @Option(name: .long, help: ArgumentHelp("How long to wait for leadership to move.", valueName: "duration"))
  var wait: DurationArgument = .init(.seconds(30))
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.node < 0 { throw ValidationError("The broker ID must not be negative.") }
  }

  func run() async throws {
    let isEnabled = self.action == .enable
    let led = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      try await admin.setMaintenance(isEnabled, of: self.node)
      return isEnabled ? try await self.waitForLeaders(admin) : []
    }
    if self.json {
      let names: JSONValue = isEnabled ? .array(led.map(JSONValue.string)) : .null
      ClusterText.print(.object([("node", .integer(Int64(self.node))), ("maintenance", .bool(isEnabled)), ("stillLeads", names)]))
    } else if !isEnabled {
      ClusterText.print("broker \(self.node) is not in maintenance")
    } else if led.isEmpty {
      ClusterText.print("broker \(self.node) is in maintenance and leads no partition")
    } else {
      let names = led.prefix(20).joined(separator: ", ") + (led.count > 20 ? " and \(led.count - 20) more" : "")
      ClusterText.print("broker \(self.node) is in maintenance, but no other in-sync replica has taken over \(names)")
    }
    if !led.isEmpty { throw ExitCode(2) }
  }

  /// Returns the partitions that the broker still leads.
  private func waitForLeaders(_ admin: KafkaAdmin) async throws -> [String] {
    let start = ContinuousClock.now
    while true {
      var (led, canMove) = ([String](), false)
      for result in try await admin.describePartitions() {
        let topic = try result.get()
        for partition in topic.partitions where partition.leader == self.node {
          led.append("\(topic.name)-\(partition.partition)")
          canMove = canMove || partition.replicas.count > 1
        }
      }
      if !canMove || .now - start >= self.wait.duration { return led }
      try await Task.sleep(for: .milliseconds(200))
    }
  }
}
