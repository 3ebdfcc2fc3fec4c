import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster maintenance`
struct ClusterMaintenance: AsyncParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "maintenance", abstract: "Keep leadership away from a broker or a rack, also across restarts.",
    discussion: """
      A broker in maintenance keeps replicating and stays in the ISR. It leads only partitions that have no other eligible in-sync \
      replica. `enable` waits until leadership has moved, and lists the partitions that the broker still leads. Run `apus cluster \
      can-stop` before you stop the broker. Self-repair leaves its replicas alone.

      Exit codes: 0 success; 1 rejected or failed; 2 enabled, but the broker still leads partitions; 64 usage error.
      """)

  enum Action: String, CaseIterable, ExpressibleByArgument { case enable, disable }

  @Argument(help: "Whether to begin or end maintenance.") var action: Action
  @Argument(help: ArgumentHelp("The broker ID.", valueName: "node")) var node: Int32?
  @Option(name: .long, help: ArgumentHelp("All brokers of this rack.", valueName: "name")) var rack: String?
  @Option(name: .long, help: ArgumentHelp("How long to wait for leadership to move.", valueName: "duration"))
  var wait: DurationArgument = .init(.seconds(30))
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if (self.node == nil) == (self.rack == nil) { throw ValidationError("Specify either a broker or --rack.") }
    if self.node ?? 0 < 0 { throw ValidationError("The broker ID must not be negative.") }
  }

  func run() async throws {
    let isEnabled = self.action == .enable
    let (nodes, led) = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let nodes: [Int32] = try await self.brokers(admin)
      for node in nodes { try await admin.setMaintenance(isEnabled, of: node) }
      return (nodes, isEnabled ? try await self.waitForLeaders(of: nodes, admin) : [])
    }
    let subject: String = self.rack.map { "rack \(TerminalText.escaped($0))" } ?? "broker \(nodes[0])"
    if self.json {
      let names: JSONValue = isEnabled ? .array(led.map(JSONValue.string)) : .null
      let head: [(String, JSONValue)] =
        self.rack.map { [("rack", .string($0)), ("nodes", ClusterText.json(nodes))] } ?? [("node", .integer(Int64(nodes[0])))]
      ClusterText.print(.object(head + [("maintenance", .bool(isEnabled)), ("stillLeads", names)]))
    } else if !isEnabled {
      ClusterText.print("\(subject) is not in maintenance")
    } else if led.isEmpty {
      ClusterText.print("\(subject) is in maintenance and leads no partition")
    } else {
      let names = led.prefix(20).joined(separator: ", ") + (led.count > 20 ? " and \(led.count - 20) more" : "")
      ClusterText.print("\(subject) is in maintenance, but no other in-sync replica has taken over \(names)")
    }
    if !led.isEmpty { throw ExitCode(2) }
  }

  /// At least one.
  private func brokers(_ admin: KafkaAdmin) async throws -> [Int32] {
    if let node { return [node] }
    let (layout, rack): (RackLayout, String) = (try await RackLayout(admin), self.rack ?? "")
    if layout.nodes(in: rack).isEmpty { throw CommandFailure("among the brokers, " + layout.unknownRack(rack)) }
    return layout.nodes(in: rack)
  }

  /// Returns the partitions that the brokers still lead.
  private func waitForLeaders(of nodes: [Int32], _ admin: KafkaAdmin) async throws -> [String] {
    let start = ContinuousClock.now
    while true {
      var (led, canMove) = ([String](), false)
      for result in try await admin.describePartitions() {
        let topic = try result.get()
        for partition in topic.partitions where partition.leader.map(nodes.contains) == true {
          led.append("\(topic.name)-\(partition.partition)")
          canMove = canMove || !partition.replicas.allSatisfy(nodes.contains)
        }
      }
      if !canMove || .now - start >= self.wait.duration { return led }
      try await Task.sleep(for: .milliseconds(200))
    }
  }
}
