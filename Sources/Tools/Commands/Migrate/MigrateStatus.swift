import ArgumentParser
import ClusterAdmin
import CommandSupport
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
      with the program that it last ran.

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
        return self.print(image, voters: quorum.voters.map { NodeID($0.id) })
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

  private func print(_ image: MetadataImage, voters: [NodeID]) {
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
      let members: [(String, JSONValue)] = [
        ("state", .string(state)), ("metadataVersion", .integer(Int64(image.metadataVersion))), ("nodes", .array(nodes)),
        ("blockers", .array(blockers.map { .string($0) })),
      ]
      return ClusterText.print(.object(members))
    }
    let wayBack = image.isAdopted ? "Any node can restart as Kafka." : "Kafka needs `apus migrate export` on every node."
    var lines = ["State: \(state). \(wayBack)", "metadata.version: \(image.metadataVersion)", ""] + table.lines
    if image.isAdopted {
      lines += [
        "", blockers.isEmpty ? "Ready for `apus migrate finalize`." : "Not ready to finalize: \(blockers.joined(separator: ", ")).",
      ]
    }
    for line in lines { ClusterText.print(line) }
  }
}
