import ArgumentParser
import ClusterAdmin
import CommandSupport
import Commands
import ConfigCore
import Controller
import JSON
import KafkaClient
import Metadata
import Model
import Records

/// `apus migrate status`
struct MigrateStatus: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "status", abstract: "Show the state of the migration from Kafka, and which nodes still run Kafka.",
    discussion: """
      The state is adopted (any node can restart as Kafka), finalized, or native (Apus created the cluster). A stopped node is listed \
      with the program that it last ran. Stored settings that Kafka would reject are listed with the command that removes them.

      The command reads the metadata log, so at least one broker must run Apus. It requires DESCRIBE and DESCRIBE_CONFIGS on the cluster \
      and on all topics.

      Exit codes: 0 success; 1 the metadata cannot be read; 64 usage error.
      """)

  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    let configuration = try ClusterCommand.configuration(self.client)
    let (brokers, quorum) = try await ClusterCommand.withAdmin(configuration) {
      (try await $0.describeCluster().brokers, try await $0.describeQuorum())
    }
    var failure: KafkaError?
    for broker in brokers {
      do {
        let single = try self.client.configuration(address: "\(broker.address)")
        let image = try await ClusterCommand.withAdmin(single) { try await Self.image(from: $0) }
        let rules = try await ClusterCommand.withAdmin(configuration) { await Self.rules(from: $0, image, leader: quorum.leader) }
        return self.print(image, voters: quorum.voters.map { NodeID($0.id) }, rejected: image.settingsKafkaRejects(on: rules))
      } catch let error as KafkaError {
        if error.isAuthorizationFailure || failure?.isAuthorizationFailure != true { failure = error }
      }
    }
    throw CommandFailure("no broker served the metadata log, which only Apus brokers do" + (failure.map { ": \($0.message)" } ?? ""))
  }

  private static func image(from admin: KafkaAdmin) async throws -> MetadataImage {
    var reader = MetadataLogReader(admin)
    var replay = MetadataReplay()
    while true {
      switch try await reader.next(wait: .zero) {
      case .snapshot(let batches, let end): replay = try MetadataReplay(snapshot: batches.map { $0.bytes }, endOffset: Offset(end))
      case .batches(let batches, let highWatermark):
        for batch in batches { try replay.append(batch) }
        if batches.isEmpty || replay.endOffset.rawValue >= highWatermark { return replay.image }
      }
    }
  }

  /// The rules of every broker, the active controller first. A broker that does not answer is assumed to have the file of one that does.
  private static func rules(from admin: KafkaAdmin, _ image: MetadataImage, leader: Int32?) async -> [KafkaNodeRules] {
    let brokers = image.brokers.filter { $0.nodeID.rawValue == leader } + image.brokers.filter { $0.nodeID.rawValue != leader }
    guard image.configuredResources.contains(where: { $0.kind != .topic }) else { return [] }
    var files: [ConfigValues?] = []
    for broker in brokers {
      let values = broker.isFenced ? nil : try? await admin.describeStaticConfigs(broker: broker.nodeID.rawValue)
      if values == nil { StandardError.notice("The file of broker \(broker.nodeID) was not checked: it did not describe its configs.") }
      files.append(values?.reduce(into: ConfigValues()) { $0[$1.key] = $1.value })
    }
    let assumed = files.compactMap { $0 }.first ?? [:]
    return zip(brokers, files).map { KafkaNodeRules(nodeID: $0.nodeID, file: $1 ?? assumed) }
  }

  private func entry(for setting: RejectedSetting) -> JSONValue {
    .object([
      ("resourceType", .string("\(setting.resource.kind)")), ("resourceName", .string(setting.resource.name)),
      ("name", .string(setting.name)), ("reason", .string(setting.reason)),
      ("command", .string(setting.removalCommand(bootstrap: self.client.bootstrap))),
    ])
  }

  private func print(_ image: MetadataImage, voters: [NodeID], rejected: [RejectedSetting]) {
    var table = TextTable([("NODE", .right), ("ROLE", .left), ("PROGRAM", .left)])
    var nodes: [JSONValue] = []
    func add(_ id: NodeID, _ role: String, isKafka: Bool) {
      let program = isKafka ? "kafka" : "apus"
      table.add(["\(id)", role, program])
      nodes.append(.object([("id", .integer(Int64(id.rawValue))), ("role", .string(role)), ("program", .string(program))]))
    }
    for broker in image.brokers { add(broker.nodeID, "broker", isKafka: broker.isKafka) }
    for voter in image.controllers where voters.contains(voter.nodeID) { add(voter.nodeID, "controller", isKafka: voter.isKafka) }
    let state = image.isAdopted ? "adopted" : image.hasKafkaOrigin ? "finalized" : "native"
    let blockers = image.isAdopted ? image.finalizeBlockers(voters: voters) : []
    if self.json {
      var members: [(String, JSONValue)] = [
        ("state", .string(state)), ("metadataVersion", .integer(Int64(image.metadataVersion))), ("nodes", .array(nodes)),
        ("blockers", .array(blockers.map { .string($0) })),
      ]
      if !rejected.isEmpty { members.append(("rejectedSettings", .array(rejected.map { self.entry(for: $0) }))) }
      return ClusterText.print(.object(members))
    }
    let restart = rejected.isEmpty ? "Any node can restart as Kafka." : "Remove the settings below before a node restarts as Kafka."
    let wayBack = image.isAdopted ? restart : "Kafka needs `apus migrate export` on every node."
    var lines = ["State: \(state). \(wayBack)", "metadata.version: \(image.metadataVersion)", ""] + table.lines
    if !rejected.isEmpty { lines += ["", "Before you go back to Kafka, remove these settings:"] }
    for setting in rejected {
      lines += ["  \(setting.summary).", "    " + setting.removalCommand(bootstrap: self.client.bootstrap)].map { TerminalText.escaped($0) }
    }
    if image.isAdopted {
      lines += [
        "", blockers.isEmpty ? "Ready for `apus migrate finalize`." : "Not ready to finalize: \(blockers.joined(separator: ", ")).",
      ]
    }
    for line in lines { ClusterText.print(line) }
  }
}
