import AccessControl
import ConfigCore
import Console
import JSON
import KafkaClient
import SchemaRegistry
import Synchronization
import Wire

/// Makes the document of each `ConsoleView`.
final class ConsoleViews: Sendable {
  private let admin: KafkaAdmin
  private let configuration: ClientConfiguration
  /// Keeps the record times of the groups that have not moved.
  private let lagReader: Mutex<LagReader> = Mutex(LagReader())

  init(_ admin: KafkaAdmin, _ configuration: ClientConfiguration) { (self.admin, self.configuration) = (admin, configuration) }

  func document(_ view: ConsoleView, _ arguments: ConsoleArguments, _ registry: RegistryClient?) async throws -> JSONValue {
    switch view {
    case .search:
      var search: ConsoleSearch = try ConsoleSearch(arguments, self.configuration, registry)
      return try await search.step(self.admin)
    case .record: return try await WholeRecord(arguments, self.configuration).json(registry.map { RecordDecoder($0) })
    case .lag: return try await self.lag(arguments)
    case .usage: return Self.json(await TopicUsage(try await self.admin.describeTopics().compactMap { try? $0.get() }, self.admin))
    case .configs: return try await self.configs(arguments)
    case .disks: return DiskUse.json(try await MonitoringAdmin(self.admin).storage())
    case .moves: return try await self.moves()
    case .history: return try await self.history(arguments)
    case .subjects:
      return .object([("hasRegistry", .bool(registry != nil)), ("subjects", try await registry?.call("GET", ["subjects"]) ?? .array([]))])
    case .schema:
      guard let registry else { throw ConsoleRefusal(404, "this console has no schema registry") }
      return try await SubjectReport(
        arguments.text("subject"), version: arguments.optionalNumber("version"), against: arguments.optionalNumber("against"), registry
      ).json
    case .mirrors: return Self.json(try await MirrorReport(self.admin))
    case .clients: return Self.json(try await ApplicationsReport(self.admin))
    case .subscriptions: return try await ClientSubscriptions(self.admin).json
    case .users: return .array(try await self.admin.describeScramCredentials().map(UserAccount.json))
    case .acls: return .array(try await self.admin.describeAcls().map(AclReport.json))
    case .quotas: return .array(try await self.admin.describeQuotas().map { QuotaReport.json($0.entity, $0.values) })
    }
  }

  private static func json(_ report: some TableReport) -> JSONValue {
    .object([("rows", report.json), ("warnings", .array(report.warnings.map(JSONValue.string)))])
  }

  private func lag(_ arguments: ConsoleArguments) async throws -> JSONValue {
    let readsTimes: Bool = try arguments.flag("times")
    var reader: LagReader = readsTimes ? self.lagReader.withLock { $0 } : LagReader(readsTimes: false)
    let overview: GroupOverview = try await GroupOverview(topics: arguments.optionalText("topic").map { [$0] }, reader: &reader, self.admin)
    if readsTimes { self.lagReader.withLock { [reader] in $0 = reader } }
    return Self.json(overview)
  }

  private func configs(_ arguments: ConsoleArguments) async throws -> JSONValue {
    let (scope, definition): (ConfigScope, (String) -> ConfigDefinition?)
    if let broker = try arguments.optionalID("broker") {
      (scope, definition) = (.resource(.broker(broker)), { ConfigRegistry.brokerConfig($0) })
    } else if let group = try arguments.optionalText("group") {
      (scope, definition) = (.group(group), { ConfigRegistry.groupConfig($0) })
    } else {
      (scope, definition) = (.resource(.topic(try arguments.text("topic"))), { ConfigRegistry.topicConfig($0) })
    }
    return .array(try await self.admin.describeConfigs(in: scope).map { ConfigListing.json($0, definition($0.name)) })
  }

  private func history(_ arguments: ConsoleArguments) async throws -> JSONValue {
    let (topic, group): (String?, String?) = (try arguments.optionalText("topic"), try arguments.optionalText("group"))
    let query: ActivityQuery = topic != nil ? .topicHistory : group != nil ? .groupHistory : .brokerHistory
    var responses: ActivityReport.Responses = try await MonitoringAdmin(self.admin).activity(query, of: topic ?? group ?? "")
    if let broker = try arguments.optionalID("broker") {
      responses.received.removeAll { $0.broker != broker }
      responses.missing.removeAll { $0 != broker }
    }
    return ActivityReport.json(responses)
  }

  private func moves() async throws -> JSONValue {
    let moving: [TopicPartition: Reassignment] = try await self.admin.listReassignments()
    let topics: [String] = Set(moving.keys.map { $0.topic }).sorted()
    let survey: ReplicaSurvey = topics.isEmpty ? ReplicaSurvey() : try await ReplicaSurvey.take(self.admin, topics: topics)
    let leaving: [Int32: BrokerPlacement] = try await BrokerPlacement.byBroker(self.admin).filter { $1.isDecommissioning }
    let brokers: [JSONValue] = leaving.sorted { $0.key < $1.key }.map { broker, placement in
      .object([
        ("broker", .integer(Int64(broker))), ("replicas", ClusterText.json(placement.replicaCount.map(Int64.init))),
        ("moving", .integer(Int64(moving.values.count { $0.removing.contains(broker) }))),
      ])
    }
    return .object([("underWay", .array(survey.progress(moving).map { $0.json })), ("decommissioning", .array(brokers))])
  }
}
