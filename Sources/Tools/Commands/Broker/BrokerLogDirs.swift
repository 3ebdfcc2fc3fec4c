import ArgumentParser
import CommandSupport
import JSON
import KafkaClient
import Model
import Wire

/// `apus broker log-dirs`
struct BrokerLogDirs: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "log-dirs", abstract: "Show the log directories of brokers, with their free space and replicas.",
    discussion: "Exit codes: 0 success; 1 a directory has failed, or a broker is unknown or unreachable; 64 usage error.")

  @Argument(help: ArgumentHelp("Broker IDs. Default: all live brokers.", valueName: "node")) var nodes: [Int32] = []
  @Flag(name: .long, help: "List each replica. A future replica is the copy of one that is moving.") var replicas: Bool = false
  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("List the replicas of this topic; may be repeated.", valueName: "name"))
  var topic: [PartitionSelection] = []
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let selected = Set(try await PartitionSelection.resolve(self.topic, admin))
      let listsReplicas = self.replicas || !self.topic.isEmpty
      let keys =
        listsReplicas
        ? ["topic", "partition", "broker", "path", "sizeBytes", "offsetLag", "future"]
        : ["broker", "path", "state", "replicas", "sizeBytes", "usableBytes", "totalBytes", "cordoned"]
      var table = ResultTable(keys)
      for broker in try await BrokerCommand.brokers(self.nodes, admin) {
        var directories: [DescribeLogDirsResponse.DescribeLogDirsResult] = []
        do throws(KafkaError) { directories = try await admin.logDirectories(of: broker) } catch { table.errors.append(error) }
        for directory in directories {
          let isOnline = directory.errorCode == .none
          if !isOnline {
            table.errors.append(KafkaError(directory.errorCode, about: "log directory \(directory.logDir) of broker \(broker)"))
          }
          let (place, replicas) = ([JSONValue.integer(Int64(broker)), .string(directory.logDir)], directory.replicas)
          for (id, replica) in replicas where listsReplicas && (selected.isEmpty || selected.contains(id)) {
            table.add(id, place + [.integer(replica.partitionSize), .nonNegative(replica.offsetLag), .bool(replica.isFutureKey)])
          }
          if listsReplicas { continue }
          let size = replicas.reduce(Int64(0)) { $0 &+ $1.replica.partitionSize }
          let numbers: [JSONValue] = [Int64(replicas.count), size, directory.usableBytes, directory.totalBytes].map { .nonNegative($0) }
          table.add(place + [.string(isOnline ? "online" : "failed")] + numbers + [.bool(directory.isCordoned)])
        }
      }
      try table.finish(json: self.json)
    }
  }
}

/// `apus broker move-replicas`
struct BrokerMoveReplicas: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "move-replicas", abstract: "Move a broker's replicas to another of its log directories.",
    discussion: """
      The command waits for completion. If it is interrupted, the moves continue; to cancel one, move the replica to its current \
      directory. The broker config replica.alter.log.dirs.io.max.bytes.per.second limits the rate.

      Example: apus broker move-replicas 1 orders:0,2 --to /disk2/apus

      Exit codes: 0 success; 1 a move was rejected or did not finish; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The broker ID.", valueName: "node")) var node: Int32
  @Argument(help: PartitionSelection.help) var topics: [PartitionSelection]
  @Option(name: .long, help: ArgumentHelp("The target, as `apus broker log-dirs` prints it.", valueName: "path")) var to: String
  @Flag(name: .long, help: "Start the moves and return.") var noWait: Bool = false
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      _ = try await BrokerCommand.brokers([self.node], admin)
      let directories = try await admin.logDirectories(of: self.node)
      let paths = directories.map { $0.logDir }
      guard let path = paths.first(where: { $0 == self.to || $0 + "/" == self.to }) else {
        throw CommandFailure("broker \(self.node) has no log directory \(self.to); it has \(paths.joined(separator: ", "))")
      }
      let partitions = try await PartitionSelection.resolve(self.topics, on: self.node, admin)
      if partitions.isEmpty { throw CommandFailure("broker \(self.node) has no replica of these partitions") }
      var errors = try await admin.moveReplicas(partitions, of: self.node, to: path)
      // A replica is unavailable while an earlier move switches over.
      let deadline = ContinuousClock.now + self.client.timeout.duration
      while .now < deadline, errors.values.contains(where: { $0.isRetriable || $0.code == .replicaNotAvailable }) {
        try await Task.sleep(for: .milliseconds(250))
        errors = try await admin.moveReplicas(Array(errors.keys), of: self.node, to: path)
      }
      if !errors.isEmpty, directories.contains(where: { $0.logDir == path && $0.isCordoned }) {
        StandardError.line("Note: \(path) is in cordoned.log.dirs of broker \(self.node), and accepts no replicas")
      }
      let started = partitions.filter { errors[$0] == nil }
      var table = ResultTable(["topic", "partition", "outcome"])
      table.errors = partitions.compactMap { errors[$0] }
      if !self.noWait { try await self.wait(for: Set(started), in: path, admin) }
      for partition in started { table.add(partition, [.string(self.noWait ? "started" : "moved")]) }
      try table.finish(json: self.json)
    }
  }

  private func wait(for partitions: Set<KafkaClient.TopicPartition>, in path: String, _ admin: KafkaAdmin) async throws {
    var bar = ProgressBar("KiB")
    defer { bar.clear() }
    var lastCopy = ContinuousClock.now
    while true {
      var (left, copied, total) = (partitions, Int64(0), Int64(0))
      for directory in try await admin.logDirectories(of: self.node) {
        for (id, replica) in directory.replicas where partitions.contains(id) {
          if !replica.isFutureKey { total &+= replica.partitionSize }
          guard directory.logDir == path else { continue }
          copied &+= replica.partitionSize
          if replica.isFutureKey { lastCopy = .now } else { left.remove(id) }
        }
      }
      guard let first = left.min() else { return }
      // A replica is in neither directory while it switches over.
      if .now - lastCopy > self.client.timeout.duration {
        throw CommandFailure("the move of \(first) failed or was canceled; see the log of broker \(self.node)")
      }
      bar.show(Int(copied >> 10), of: Int(total >> 10))
      try await Task.sleep(for: .milliseconds(250))
    }
  }
}

extension DescribeLogDirsResponse.DescribeLogDirsResult {
  fileprivate var replicas: [(id: KafkaClient.TopicPartition, replica: DescribeLogDirsResponse.DescribeLogDirsPartition)] {
    self.topics.sorted { $0.name < $1.name }.flatMap { topic in
      topic.partitions.sorted { $0.partitionIndex < $1.partitionIndex }.map { (.init(topic: topic.name, partition: $0.partitionIndex), $0) }
    }
  }
}
