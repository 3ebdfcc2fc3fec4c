import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster voters`
struct ClusterVoters: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "voters",
    abstract: "Add or remove voters in the controller quorum (KIP-853).",
    discussion: """
      Requires a dynamic quorum. A static quorum, configured with controller.quorum.voters, cannot be changed with this command.

      Exit codes: 0 success; 1 rejected; 64 usage error.
      """,
    subcommands: [VotersAdd.self, VotersRemove.self])
}

/// `NAME://host:port`, or `host:port` for a listener called CONTROLLER.
struct EndpointArgument: ExpressibleByArgument, Hashable {
  var listener: String
  var address: BrokerAddress

  init?(argument: String) {
    var rest = argument[...]
    self.listener = "CONTROLLER"
    if let sign = argument.firstRange(of: "://") {
      self.listener = String(argument[..<sign.lowerBound])
      rest = argument[sign.upperBound...]
    }
    // Kafka's default port is a broker's: a controller's has to be said.
    guard !self.listener.isEmpty, let address = BrokerAddress(rest), rest.hasSuffix(":\(address.port)") else { return nil }
    self.address = address
  }
}

/// A quorum that was started with a list of its voters.
private enum FixedVoters {
  static let failure = CommandFailure(
    "the quorum is static: controller.quorum.voters fixes its voters. First run `apus cluster features --upgrade kraft.version=1`")

  static func explained(_ body: () async throws(KafkaError) -> Void) async throws {
    do throws(KafkaError) { try await body() } catch {
      // UNSUPPORTED_VERSION: of `kraft.version`.
      if case .broker(35, _) = error.kind { throw Self.failure }
      throw error
    }
  }
}

private func voterJSON(_ node: Int32, _ directory: String, _ outcome: String) -> JSONValue {
  .object([("node", .integer(Int64(node))), ("directoryId", .string(directory)), ("outcome", .string(outcome))])
}

/// `apus cluster voters add`
struct VotersAdd: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "add", abstract: "Add a controller as a voter. It must already be running as an observer.",
    discussion: "Exit codes: 0 success; 1 rejected; 64 usage error.")

  @Argument(help: ArgumentHelp("The controller's node ID.", valueName: "node")) var node: Int32
  @Option(
    name: .long, parsing: .singleValue,
    help: ArgumentHelp(
      "The controller's endpoint; may be repeated. The listener name defaults to CONTROLLER.", valueName: "name://host:port"))
  var endpoint: [EndpointArgument]
  @Option(
    name: .long, help: ArgumentHelp("The directory.id in its meta.properties. Default: the ID it reports.", valueName: "id"))
  var directoryID: String?
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: QuorumOptions

  func validate() throws {
    if self.endpoint.isEmpty { throw ValidationError("--endpoint host:port is required.") }
  }

  func run() async throws {
    try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let directory: String
      if let directoryID {
        directory = directoryID
      } else {
        directory = try await self.runningDirectory(admin)
      }
      let endpoints = self.endpoint.map { QuorumEndpoint(node: self.node, listener: $0.listener, address: $0.address) }
      try await FixedVoters.explained { () async throws(KafkaError) in
        try await admin.addVoter(self.node, directoryID: directory, endpoints: endpoints)
      }
      if self.json { ClusterText.print(voterJSON(self.node, directory, "added")) }
    }
  }

  /// The leader lists a replaced disk as an observer for minutes. The directory that is in use is the one whose fetches go on.
  private func runningDirectory(_ admin: KafkaAdmin) async throws -> String {
    let deadline: ContinuousClock.Instant = .now + .seconds(10)
    var earlier: [QuorumReplica]?
    while true {
      let quorum: QuorumDescription = try await admin.describeQuorum()
      let observers: [QuorumReplica] = quorum.observers.filter { $0.id == self.node }
      if let voter = quorum.voters.first(where: { $0.id == self.node }) {
        let isReplaced: Bool = observers.contains { $0.lastFetch ?? 0 > voter.lastFetch ?? 0 }
        let advice: String = isReplaced ? " with its previous disk: run `apus cluster voters remove \(self.node)` first" : ""
        throw CommandFailure("node \(self.node) is already a voter\(advice)")
      }
      // The leader derives the times from two clocks, so an unchanged one can differ by a few milliseconds.
      let running: [String] = observers.filter { observer in
        earlier?.contains { $0.directoryID == observer.directoryID && ($0.lastFetch ?? 0) + 20 < observer.lastFetch ?? 0 } == true
      }.compactMap(\.directoryID)
      if running.count == 1 { return running[0] }
      if running.count > 1 {
        let ids: String = running.joined(separator: ", ")
        throw CommandFailure("several running nodes have ID \(self.node) (directory IDs \(ids)): stop one, or specify --directory-id")
      }
      guard ContinuousClock.now < deadline else {
        throw CommandFailure(
          "node \(self.node) is not an observer of the quorum: start it with this cluster's controllers in its configuration, "
            + "or specify --directory-id")
      }
      earlier = observers
      try await Task.sleep(for: .milliseconds(250))
    }
  }
}

/// `apus cluster voters remove`
struct VotersRemove: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "remove", abstract: "Remove a voter from the quorum. The controller may be offline.",
    discussion: """
      It is rejected if the remaining voters would have no running majority.

      Exit codes: 0 success; 1 rejected; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The controller's node ID.", valueName: "node")) var node: Int32
  @Option(
    name: .long, help: ArgumentHelp("The directory ID, if several voters have this node ID.", valueName: "id"))
  var directoryID: String?
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: QuorumOptions

  func run() async throws {
    try self.confirmation.ask("Remove node \(self.node) from the controller quorum?")
    try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let directory: String
      if let directoryID {
        directory = directoryID
      } else {
        let found = try await admin.describeQuorum().voters.filter { $0.id == self.node }
        guard let first = found.first else { throw CommandFailure("node \(self.node) is not a voter") }
        guard found.count == 1 else {
          let ids = found.map { $0.directoryID ?? "?" }.joined(separator: ", ")
          throw CommandFailure("node \(self.node) matches several voters (directory IDs \(ids)): select one with --directory-id")
        }
        guard let known = first.directoryID else { throw FixedVoters.failure }
        directory = known
      }
      try await self.requireMajority(without: directory, admin)
      do {
        try await FixedVoters.explained { () async throws(KafkaError) in try await admin.removeVoter(self.node, directoryID: directory) }
      } catch let error as KafkaError {
        // DUPLICATE_VOTER
        guard case .broker(126, _) = error.kind else { throw error }
        throw CommandFailure("two running nodes have ID \(self.node): stop one of them first")
      }
      if self.json { ClusterText.print(voterJSON(self.node, directory, "removed")) }
    }
  }

  /// The change takes effect before it commits, so without such a majority the quorum stops. A running voter fetches within moments.
  private func requireMajority(without directory: String, _ admin: KafkaAdmin) async throws {
    let first = try await admin.describeQuorum()
    let remaining = first.voters.filter { $0.id != self.node || $0.directoryID != directory }
    if remaining.isEmpty || remaining.count == first.voters.count { return }
    var silent = remaining
    // The last fetch of a voter that has just died may still be served. Its time also varies between responses, as two clocks make it.
    let proof: Int64 = (first.voters.compactMap { $0.lastFetch }.max() ?? 0) &+ 1_000
    for _ in 0..<50 {
      let now = try await admin.describeQuorum()
      for voter in now.voters where voter.id == now.leader || voter.lastFetch ?? 0 > proof {
        silent.removeAll { ($0.id, $0.directoryID) == (voter.id, voter.directoryID) }
      }
      if silent.count * 2 < remaining.count { return }
      try await Task.sleep(for: .milliseconds(100))
    }
    let names = silent.map { "\($0.id)" }.joined(separator: ", ")
    throw CommandFailure("without node \(self.node) the quorum would have no majority: voter \(names) is down. Start or remove it first")
  }
}
