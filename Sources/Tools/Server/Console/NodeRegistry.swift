import AccessControl
import Broker
import ConfigCore
import Console
import JSON
import KafkaClient
import Logging
import Metadata
import Model
import Observability
import RemoteLog
import SchemaRegistry
import Subjects
import Synchronization
import Tiering
import Wire

/// The built-in schema registry of a broker, under the cluster's ACLs.
struct NodeRegistry: Sendable {
  private let registry: BuiltInRegistry
  private let broker: Broker
  private let authorizer: Authorizer?

  init(_ broker: Broker, clients: ConsoleClients, log: Logger) {
    self.broker = broker
    self.authorizer = broker.config.security.authorizer.map {
      Authorizer(superUsers: $0.superUsers, allowsEveryoneIfNoAclFound: $0.allowsEveryoneIfNoAclFound)
    }
    self.registry = BuiltInRegistry(log: log) {
      var cluster: RegistryReplica.Cluster = .init()
      guard let image = broker.securityImage else { return cluster }
      (cluster.brokerCount, cluster.isAdopted) = (image.brokers.count, image.isAdopted)
      // Conditional appends came with mirrors.
      cluster.outdatedBroker = image.brokers.first { !$0.features.contains { $0.name == MirrorVersion.feature } }?.nodeID.rawValue
      cluster.takeoverCount = image.schemaTakeoverCount
      // Clients register schemas on old disks before the operator has claimed the prefix, or restored the topic that they lack.
      let store: TieringMeasures? = broker.tieringMeasures
      let lost: [KafkaUUID] = store?.unknownTopics.filter { $0.name == TopicName.schemas }.map { $0.topicId } ?? []
      for id in lost + [store?.disputeID ?? .zero] where id != .zero {
        cluster.takeoverCount = (cluster.takeoverCount ?? 0) &- 1 &- Int32(id.low % 1_000_000_000)
      }
      return cluster
    } client: {
      guard broker.securityImage != nil, broker.condition.isReady else { return nil }
      var client: ClientConfiguration = clients.nodeConfiguration("apus-schema-registry")
      (client.connectTimeout, client.requestTimeout) = (.seconds(1), .seconds(5))
      (client.operationTimeout, client.unreachableTimeout) = (.seconds(5), .seconds(5))
      return client
    } readBackup: {
      await Self.readBackup(of: broker)
    }
  }

  private static func readBackup(of broker: Broker) async -> RegistryReplica.Backup? {
    var backup: RegistryReplica.Backup = .init()
    guard broker.config.tiering != nil, let id = broker.securityImage?.topicID(TopicName.schemas) else { return backup }
    let found: RemoteManifest? = await withCheckedContinuation { continuation in
      broker.readManifest(of: TopicIDPartition(id, PartitionID(0)), timeout: .seconds(3)) { continuation.resume(returning: $0) }
    }
    guard let manifest = found else { return nil }
    backup.end = manifest.endOffset.rawValue
    (backup.lastUpload, backup.lastLostUpload) = (
      manifest.segment(holding: manifest.endOffset + -1)?.id.nonce, manifest.diverged.last?.id.nonce
    )
    return backup
  }

  func start() -> Task<Void, Never> { Task { await self.registry.run(report: self.broker.noteRegistryProblem) } }

  func service(_ authentication: ConsoleAuthentication?) -> RESTService {
    RESTService(
      contentType: RegistryClient.contentType, bodyByteCountMax: RegistryRequest.bodyBytesMax, authentication: authentication,
      errorBody: { JSONValue.object([("error_code", .integer(Int64($0.status))), ("message", .string($0.reason))]).bytes },
      handle: self.handle)
  }

  /// For the console, within the process.
  func client(for user: AclSubject) -> RegistryClient { RegistryClient { await self.handle($0, $1, $2, user) } }

  var families: [MetricFamily] {
    let measures: BuiltInRegistry.Measures = self.registry.measures.withLock { $0 }
    return [
      MetricFamily("apus_schema_registry_current", .gauge, "1 while the registry can read its topic.", Int64(measures.isCurrent ? 1 : 0)),
      MetricFamily("apus_schema_registry_versions", .gauge, "Versions of all subjects.", Int64(measures.versionCount)),
    ]
  }

  private func handle(_ method: String, _ target: String, _ body: [UInt8], _ user: AclSubject) async -> (status: Int, body: [UInt8]) {
    let acls: AclIndex? = self.broker.securityImage?.acls
    let decision: RegistryDecision = await self.registry.handle(method: method, target: target, body: body) { permission in
      guard let authorizer = self.authorizer else { return true }
      let (operation, type, name): (AclOperation, AclResourceType, String) = permission.acl
      return acls.map { authorizer.authorize(user, operation, type, name, in: $0).isAllowed } ?? false
    }
    return (decision.status, decision.body)
  }
}
