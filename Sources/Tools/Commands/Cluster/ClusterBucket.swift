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
      Stop the other cluster first. Give a test cluster its own copy of the prefix before you run this there.

      It refuses, and lists the partitions, if this cluster would delete uploaded records or lacks some. To keep those, restore the \
      prefix into a new cluster instead. The objects of topics that were deleted meanwhile stay until you discard them.

      \(MirrorCommand.exitCodes)
      """)

  @Flag(help: "Claim the prefix although uploaded records would be deleted or no longer served. Claiming back does not undo it.") var force:
    Bool = false
  @Flag(help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let stores: [DescribeLogDirsResponse.RemoteStore] = try await ClusterBucket.stores(admin)
      guard let store = stores.first(where: { $0.disputeId != .zero }) else {
        if let failing = stores.first(where: { !$0.fault.isEmpty }) { throw CommandFailure("nothing was claimed: \(failing.fault)") }
        throw CommandFailure(
          "no copy of this cluster disputes its prefix. Moved brokers ask for a claim within five task intervals of their start; "
            + "see `apus cluster status`")
      }
      let losses: [String] = try await Self.losses(admin)
      for line in losses { StandardError.line(TerminalText.escaped(line)) }
      guard losses.isEmpty || self.force else {
        throw CommandFailure(
          "\(store.url) was not claimed. To keep those records, claim it on the cluster that has them, or restore it into a new "
            + "cluster. If you are undoing a rollback, follow Docs/tiered-storage.md. To give them up for good, add --force")
      }
      try self.confirmation.ask("Does this cluster have the latest records of \(store.url)?")
      try await admin.alterConfigs(.allBrokers, [Keys.tiering.claim.name: .set("\(store.disputeId)")])
      if self.json { return ClusterText.print(JSONValue.object([("url", .string(store.url))])) }
      ClusterText.print("Claimed \(store.url). Uploads continue within three task intervals.")
    }
  }

  private static func losses(_ admin: KafkaAdmin) async throws -> [String] {
    var lines: [String] = []
    for broker in try await admin.liveBrokers() {
      let store: DescribeLogDirsResponse.RemoteStore = try await admin.storage(of: broker).remoteStore
      if store.unknownPartitionCount > 0 { lines.append("broker \(broker) has not checked all its partitions yet; try again") }
      for loss in store.losses {
        if loss.partitionIndex < 0 {
          lines.append("\(loss.topic): it is not tiered here, so its uploads would be neither served nor restored")
        }
        for (count, fate) in [(loss.deletedCount, "be deleted"), (loss.unservedCount, "no longer be served")] where count > 0 {
          lines.append("\(loss.topic)-\(loss.partitionIndex): up to \(count) uploaded \(count == 1 ? "offset" : "offsets") would \(fate)")
        }
      }
    }
    for topic in try await admin.describeTopics().map({ try $0.get() }) where topic.partitions.contains(where: { $0.leader == nil }) {
      lines.append("\(topic.name): partitions without a leader cannot be checked")
    }
    return Set(lines).sorted()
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
