import ArgumentParser
import ClusterAdmin
import CommandSupport
import ConfigCore
import JSON
import KafkaClient
import Model
import Wire

/// `apus cluster bucket`
struct ClusterBucket: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "bucket", abstract: "Decide about objects that the cluster will not change on its own.",
    discussion: "`apus cluster status` says when a decision is needed.\n\n" + MirrorCommand.exitCodes,
    subcommands: [BucketClaim.self, BucketDiscard.self])

  fileprivate static func stores(_ admin: KafkaAdmin) async throws -> [DescribeLogDirsResponse.RemoteStore] {
    let stores: [DescribeLogDirsResponse.RemoteStore] = try await MonitoringAdmin(admin).storage().received.map { $0.response.remoteStore }
    if stores.allSatisfy({ $0.url.isEmpty }) { throw CommandFailure("tiered storage is off in this cluster") }
    return stores
  }
}

/// `apus cluster bucket claim`
struct BucketClaim: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "claim", abstract: "Confirm that this cluster owns its prefix, after its disks were copied or moved.",
    discussion: """
      Never run it on a test copy. Stop the other cluster first, or the dispute returns. Uploaded records that this cluster lacks are no \
      longer served. To keep them, restore the prefix into a new cluster instead.

      \(MirrorCommand.exitCodes)
      """)

  @Flag(help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      guard let store = try await ClusterBucket.stores(admin).first(where: { $0.disputeId != .zero }) else {
        throw CommandFailure(
          "no copy of this cluster disputes its prefix. Moved brokers ask for a claim within five task intervals of their start; "
            + "see `apus cluster status`")
      }
      try self.confirmation.ask("Does this cluster have the latest records of \(store.url)?")
      try await admin.alterConfigs(.allBrokers, [Keys.tiering.claim.name: .set("\(store.disputeId)")])
      if self.json { return ClusterText.print(JSONValue.object([("url", .string(store.url))])) }
      ClusterText.print("Claimed \(store.url). Uploads continue within three task intervals.")
    }
  }
}

/// `apus cluster bucket discard`
struct BucketDiscard: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "discard", abstract: "Delete the objects of topics that this cluster does not know.",
    discussion: """
      Without --execute, it only lists them. To get one back, run `apus cluster restore --from URL --topic NAME` with the cluster's own URL.

      \(MirrorCommand.exitCodes)
      """)

  @Argument(help: ArgumentHelp("Their names or IDs. Default: all.", valueName: "topic")) var topics: [String] = []
  @Flag(help: "Delete the objects.") var execute: Bool = false
  @Flag(help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let unknown: [[String]] = Set(try await ClusterBucket.stores(admin).flatMap { $0.unknownTopics }.map { [$0.name, "\($0.topicId)"] })
        .sorted { $0.lexicographicallyPrecedes($1) }
      if let other = self.topics.first(where: { !unknown.joined().contains($0) }) {
        throw CommandFailure("'\(other)' is not one of the unknown topics in the object store; nothing was deleted")
      }
      // The value of a config is limited.
      let rows: [[String]] = Array(unknown.filter { self.topics.isEmpty || $0.contains(where: self.topics.contains) }.prefix(500))
      if self.execute, !rows.isEmpty {
        let key: String = Keys.tiering.discardedTopics.name
        let earlier: [String] = configList(try await admin.describeConfigs(.allBrokers).first { $0.name == key }?.value ?? "")
        let ids: Set<String> = Set(earlier.filter(unknown.joined().contains) + rows.map { $0[1] })
        try await admin.alterConfigs(.allBrokers, [key: .set(ids.sorted().joined(separator: ","))])
      }
      self.report(rows)
    }
  }

  private func report(_ rows: [[String]]) {
    let objects: [JSONValue] = rows.map {
      .object([("topic", .string($0[0])), ("id", .string($0[1])), ("discarded", .bool(self.execute))])
    }
    if self.json { return ClusterText.print(JSONValue.array(objects)) }
    if rows.isEmpty { return ClusterText.print("The brokers report no unknown topic.") }
    Listing.print(["TOPIC", "ID"], rows)
    if self.execute { return ClusterText.print("Deleting the objects of \(rows.count) topic(s).") }
    ClusterText.print("Nothing was deleted. These may be the only copies; add --execute to delete them.")
  }
}
