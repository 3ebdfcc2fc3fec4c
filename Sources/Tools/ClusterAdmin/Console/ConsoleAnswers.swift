import CommandSupport
import Console
import JSON
import KafkaClient
import Metadata
import Model
import SchemaRegistry
import Schemas
import Synchronization

/// Answers the console's questions as any client of the cluster would: with the documents of the commands' `--json`.
package final class ConsoleAnswers: Sendable {
  private let configuration: ClientConfiguration
  package let admin: KafkaAdmin
  private let chronicle: ClusterChronicle
  private let views: ConsoleViews
  /// For a group's page, which would otherwise fetch the same records at every poll.
  private let lagReader: Mutex<LagReader> = Mutex(LagReader())
  /// The brokers of the last status, so that the console keeps working when its bootstrap brokers fail.
  private let knownBrokers = Mutex<[BrokerAddress]>([])

  package init(_ configuration: ClientConfiguration) {
    self.configuration = configuration
    self.admin = KafkaAdmin(configuration)
    self.chronicle = ClusterChronicle(self.admin)
    self.views = ConsoleViews(self.admin, configuration)
  }

  package func close() async { await self.admin.close() }

  package func answer(_ question: ConsoleQuestion, registry: RegistryClient?) async throws(ConsoleRefusal) -> JSONValue {
    do {
      return try await self.document(question, registry)
    } catch let refusal as ConsoleRefusal {
      throw refusal
    } catch let error as MetadataLogNotServed {
      throw ConsoleRefusal(error.isDenied ? 403 : 501, error.description)
    } catch let error as KafkaError {
      throw ConsoleRefusal(Self.status(of: error), error.description)
    } catch let error as RegistryFailure {
      throw ConsoleRefusal([403, 404, 409, 422].contains(error.status) ? error.status : 502, error.description)
    } catch let error where error is CommandFailure || error is SchemaError {
      throw ConsoleRefusal(400, "\(error)")
    } catch {
      throw ConsoleRefusal(500, "\(error)")
    }
  }

  private static func status(of error: KafkaError) -> Int {
    if error.isAuthorizationFailure { return 403 }
    if error.isAuthenticationFailure { return 502 }
    switch error.code {
    case .unknownTopicOrPartition, .groupIdNotFound: return 404
    case .some: return error.isRetriable ? 503 : 409
    case nil: return error.kind == .invalidArgument ? 400 : 503
    }
  }

  private func document(_ question: ConsoleQuestion, _ registry: RegistryClient?) async throws -> JSONValue {
    switch question {
    case .status: return try await self.clusterStatus()
    case .leaders:
      let topics = try await self.admin.describePartitions().compactMap { try? $0.get() }
      // Of a cluster that does not show its log, reasons and times are missing.
      let explained = try? await self.chronicle.read { history, _ in LeadersTable(topics, history, unhealthyOnly: false).json }
      return explained ?? LeadersTable(topics, nil, unhealthyOnly: false).json
    case .explain(let topic, let partition): return try await self.explain(topic, PartitionID(partition))
    case .events(let limit): return try await self.events(limit)
    case .topics: return .array(try await self.admin.describeTopics().compactMap { try? $0.get() }.map { .object(TopicUsage.summary($0)) })
    case .topic(let name): return try await self.topic(name)
    case .groups: return GroupReport.json(try await self.admin.listGroups())
    case .group(let name):
      let group = try await self.admin.describeGroup(name)
      if group.isShareGroup { return try await ShareGroupReport(group, self.admin).json }
      var reader = self.lagReader.withLock { $0 }
      let rows = try await GroupReport.rows(of: group, reader: &reader, self.admin)
      self.lagReader.withLock { [reader] in $0 = reader }
      return GroupReport.json(group, rows, now: WallClock.milliseconds())
    case .records(let query): return try await ConsoleRecords(self.configuration).read(query, registry.map { RecordDecoder($0) })
    case .view(let view, let arguments): return try await self.views.document(view, arguments, registry)
    case .action(let action, let arguments, let isPreview):
      return try await ConsoleChange(
        arguments: arguments, isPreview: isPreview, admin: self.admin, configuration: self.configuration, registry: registry
      ).run(action).json
    case .elect, .createTopic, .produce: return try await self.change(question, registry)
    }
  }

  /// `configs` is null for a user without DESCRIBE_CONFIGS, who still needs the partitions to read records.
  private func topic(_ name: String) async throws -> JSONValue {
    let topic = try await self.admin.describeTopics([name])[0].get()
    let measures = try await PartitionMeasures.take(of: [topic], self.admin)
    do {
      return TopicReport.json(topic, try await TopicReport.configs(of: topic, self.admin), measures)
    } catch let error as KafkaError where error.isAuthorizationFailure {
      return TopicReport.json(topic, nil, measures)
    }
  }

  private func clusterStatus() async throws -> JSONValue {
    var configuration = self.configuration
    let known = self.knownBrokers.withLock { $0 }
    configuration.bootstrap += known
    var state = try await ClusterState.gather(configuration)
    if state.topics.contains(where: { $0.name == InternalTopic.shareState.rawValue }) {
      state.shareGroupWarnings = await BlockedShareGroups.warnings(state, configuration, timeout: LivenessProber.defaultTimeout)
    }
    let brokers = state.cluster.brokers.filter { $0.isFenced != true }.map(\.address)
    if brokers != known {
      self.knownBrokers.withLock { $0 = brokers }
      // The shared client learns the brokers from a Metadata response.
      Task { [admin] in _ = try? await admin.describeTopics([]) }
    }
    return ClusterStatusReport(state, lagMax: 2_000).json
  }

  // MARK: History

  private func explain(_ topic: String, _ partition: PartitionID) async throws -> JSONValue {
    try await self.chronicle.read { history, entries in
      var story = PartitionStory(topic: topic, partition: partition)
      for entry in entries { story.take(entry) }
      guard let report = PartitionReport(story, history, since: nil, only: false) else {
        throw ConsoleRefusal(404, "partition \(topic)-\(partition) was not found in the metadata log")
      }
      return report.json
    }
  }

  private func events(_ limit: Int) async throws -> JSONValue {
    try await self.chronicle.read { _, entries in
      let newest = entries.suffix(limit)
      // Of no partition: it knows the brokers' fencings, which are the causes of others.
      var context = PartitionStory(topic: "", partition: PartitionID(-1))
      for entry in newest { context.take(entry) }
      return .array(newest.reversed().map { HistoryJSON.entry($0, gap: nil, fencing: context.fencing(of: $0)) })
    }
  }

  // MARK: Changes

  private func change(_ question: ConsoleQuestion, _ registry: RegistryClient?) async throws -> JSONValue {
    switch question {
    case .elect(let topic, let partition):
      let target = KafkaClient.TopicPartition(topic: topic, partition: partition)
      if let error = try await self.admin.electLeaders(.preferred, [target])[target].flatMap({ $0 }) { throw error }
    case .createTopic(let name, let partitions, let replicationFactor):
      _ = try await self.admin.createTopics([NewTopic(name, partitions: partitions, replicationFactor: replicationFactor)])[0].get()
    case .produce(let topic, let partition, let key, let value, let headers):
      let record = try await ProducerRecord(
        topic: topic, partition: partition, key: RecordEncoder.encode(key, isKey: true, for: topic, registry),
        value: RecordEncoder.encode(value, isKey: false, for: topic, registry),
        headers: headers.map { RecordHeader($0.name, $0.value.map { Array($0.utf8) }) })
      let place = try await RecordChange.send(record, self.configuration)
      return .object([("partition", .integer(Int64(place.partition.partition))), ("offset", .integer(place.offset))])
    default: break
    }
    return .object([])
  }
}
