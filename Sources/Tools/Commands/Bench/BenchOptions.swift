import ArgumentParser
import CommandSupport
import KafkaClient
import Model

/// What every benchmark takes.
struct BenchOptions: ParsableArguments {
  @Option(name: .long, help: ArgumentHelp("The topic.", valueName: "name")) var topic = "apus-bench"
  @Option(name: .long, help: ArgumentHelp("Connections, spread over the partitions.", valueName: "n")) var connections = 1
  @Option(name: .long, help: ArgumentHelp("Threads that drive the connections.", valueName: "n")) var threads = 1
  @Option(name: .long, help: ArgumentHelp("Stop after this many records.", valueName: "n")) var records: Int?
  @Option(name: .long, help: ArgumentHelp("Stop after this time.", valueName: "duration")) var duration: DurationArgument?
  @Option(name: .long, help: ArgumentHelp("The broker's process id, to measure its CPU time and memory. Linux only.", valueName: "pid"))
  var brokerPid: Int?
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.connections < 1 || self.connections > 10000 { throw ValidationError("--connections must be between 1 and 10000.") }
    if self.threads < 1 || self.threads > 256 { throw ValidationError("--threads must be between 1 and 256.") }
    if let records, records < 1 { throw ValidationError("--records must be at least 1.") }
    if let brokerPid, ProcessMeter(pid: brokerPid).read() == nil {
      throw ValidationError("--broker-pid: no process \(brokerPid) was found, or /proc cannot be read.")
    }
  }

  /// The address of each partition's leader with its id.
  ///
  /// - Parameter new: the topic to create if it is missing; nil refuses then.
  func prepare(creating new: NewTopic? = nil) async throws -> BenchTarget {
    let configuration = try self.client.configuration()
    let admin = KafkaAdmin(configuration)
    do {
      let target = try await self.prepare(creating: new, with: admin)
      await admin.close()
      return target
    } catch {
      await admin.close()
      throw error
    }
  }

  /// A leader with a busy disk learns of a new topic later than the other brokers, and a benchmark does not retry.
  private func leadersKnow(_ partitions: [Int32], _ admin: KafkaAdmin) async throws -> Bool {
    let specs = partitions.map { (TopicPartition(topic: self.topic, partition: $0), OffsetSpec.earliest) }
    for case .failure(let error) in try await admin.listOffsets(Dictionary(uniqueKeysWithValues: specs)).values {
      if error.kind == .broker(code: 3, name: "UNKNOWN_TOPIC_OR_PARTITION") { return false }
    }
    return true
  }

  private func prepare(creating new: NewTopic?, with admin: KafkaAdmin) async throws -> BenchTarget {
    if case .failure(let error) = try await admin.describeTopics([self.topic])[0] {
      guard error.kind == .broker(code: 3, name: "UNKNOWN_TOPIC_OR_PARTITION") else { throw error }
      guard let new else {
        throw CommandFailure("topic \(self.topic) does not exist: create and fill it with `apus bench produce --topic \(self.topic)`")
      }
      // The topic may be so new that the broker which was asked does not know it yet.
      if case .failure(let error) = try await admin.createTopics([new])[0], error.kind != .broker(code: 36, name: "TOPIC_ALREADY_EXISTS") {
        throw error
      }
    }
    // Leaders follow within moments of the creation.
    var leaders: [Int32: Int32] = [:]
    for _ in 0..<100 {
      if case .success(let topic) = try await admin.describeTopics([self.topic])[0], !topic.partitions.isEmpty {
        leaders = Dictionary(uniqueKeysWithValues: topic.partitions.compactMap { entry in entry.leader.map { (entry.partition, $0) } })
        if leaders.count == topic.partitions.count, try await self.leadersKnow(Array(leaders.keys), admin) {
          let brokers = try await admin.describeCluster().brokers
          return BenchTarget(
            topic: topic.name, topicID: topic.id.flatMap { KafkaUUID($0) } ?? .zero, leaders: leaders,
            addresses: Dictionary(uniqueKeysWithValues: brokers.map { ($0.id, $0.address) }))
        }
      }
      try await Task.sleep(for: .milliseconds(100))
    }
    throw KafkaError(.timeout, "topic \(self.topic) has partitions without a leader; see `apus topic describe \(self.topic)`")
  }
}
