import AccessControl
import Auditing
import Base
import Broker
import BuildInfo
import ConfigCore
import Console
import Dispatch
import Environment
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

/// The built-in schema registry of a broker, under the cluster's ACLs. It is idle until its listener opens, or a topic validates.
struct NodeRegistry: Sendable {
  private let registry: BuiltInRegistry
  private let broker: Broker
  private let authorizer: Authorizer?
  private let worker: SchemaWorker
  /// Its own, so that searches do not delay registrations.
  private let consoleWorker: SchemaWorker

  init(_ broker: Broker, listeners: [Listener], security: NodeSecurity, log: Logger) {
    let limits: SchemaWorker.Limits = .init(
      time: broker.config.console.schemaWorkerTimeout, byteCount: broker.config.console.schemaWorkerBytes)
    (self.broker, self.worker, self.consoleWorker) = (broker, SchemaWorker(limits, log: log), SchemaWorker(limits, log: log))
    self.authorizer = broker.config.security.authorizer.map {
      Authorizer(superUsers: $0.superUsers, allowsEveryoneIfNoAclFound: $0.allowsEveryoneIfNoAclFound)
    }
    let copies: SchemaCopyFiles = SchemaCopyFiles(disk: broker.environment.disk, directories: broker.config.logDirectories, log: log)
    self.registry = BuiltInRegistry(identity: (broker.clusterID, BuildInfo.version), worker: self.worker, copies: copies, log: log) {
      var cluster: RegistryReplica.Cluster = .init()
      guard let image = broker.securityImage else { return cluster }
      (cluster.brokerCount, cluster.isAdopted) = (image.brokers.count, image.isAdopted)
      // Conditional appends came with mirrors.
      cluster.outdatedBroker = image.brokers.first { !$0.features.contains { $0.name == MirrorVersion.feature } }?.nodeID.rawValue
      cluster.takeoverCount = image.schemaTakeoverCount
      cluster.usedIDs = image.configs(of: .defaultBroker)[Keys.cluster.usedSchemaIDs.name].flatMap(UsedIDs.init)
      // Clients register schemas on old disks before the operator has claimed the prefix, or restored the topic that they lack.
      let store: TieringMeasures? = broker.tieringMeasures
      let lost: [KafkaUUID] = store?.unknownTopics.filter { $0.name == TopicName.schemas }.map { $0.topicId } ?? []
      for id in lost + [store?.disputeID ?? .zero] where id != .zero {
        cluster.takeoverCount = (cluster.takeoverCount ?? 0) &- 1 &- Int32(id.low % 1_000_000_000)
      }
      return cluster
    } client: {
      guard broker.securityImage != nil, broker.condition.isReady else { return nil }
      var client: ClientConfiguration = ConsoleClients.configuration(KnownSchemas.clientID, broker, listeners, security)
      (client.connectTimeout, client.requestTimeout) = (.seconds(1), .seconds(5))
      (client.operationTimeout, client.unreachableTimeout) = (.seconds(5), .seconds(5))
      return client
    } readBackup: {
      await Self.readBackup(of: broker)
    } report: { problem, warnings in
      let lines: [String] = warnings.map { String($0.unicodeScalars.prefix(500)).filter { !$0.isNewline } }
      broker.noteRegistry(problem: problem, warning: lines.joined(separator: "\n"))
    }
    broker.schemas.connect { [self] in self.refresh($0) }
    broker.schemas.reviewWrites { [registry = self.registry] clientID, connectionID, batch, end, done in
      Task {
        let verdict: KnownSchemas.Verdict = await registry.review(batch, from: (clientID, connectionID), after: end)
        DispatchQueue.global().async { done(verdict) }
      }
    }
  }

  /// A produce request waits for this, and so does the rest of its connection.
  private func refresh(_ done: @escaping @Sendable (String?) -> Void) {
    let (results, sink): (AsyncStream<String?>, AsyncStream<String?>.Continuation) = AsyncStream.makeStream()
    Task { sink.yield(await self.registry.refresh { state in self.broker.schemas.publish { state.has($0, inAnyOf: $1) } }) }
    let timer: Task<Void, any Error> = Task {
      try await Task.sleep(for: .seconds(3))
      sink.yield("topic \(TopicName.schemas) does not respond")
    }
    Task {
      let failure: String? = await results.first { _ in true }.flatMap { $0 }
      timer.cancel()
      DispatchQueue.global().async { done(failure) }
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

  func start() { Task { await self.registry.start() } }
  func stop() async { await self.registry.stop() }

  func service(_ authentication: ConsoleAuthentication?) -> RESTService {
    RESTService(
      contentType: RegistryClient.contentType, bodyByteCountMax: RegistryRequest.bodyBytesMax, hosts: self.broker.config.console.hosts,
      authentication: authentication,
      errorBody: { JSONValue.object([("error_code", .integer(Int64($0.status))), ("message", .string($0.reason))]).bytes },
      handle: { method, target, body, header, user in
        var request: RegistryRequest = RegistryRequest(method: method, target: target, body: body)
        // Confluent's Java client sends a content type with every request, and its newer versions say what they accept.
        request.isFromOldJavaClient =
          header("Content-Type") == RegistryClient.contentType
          && header("User-Agent")?.split(separator: " ").last?.hasPrefix("Java/") == true
          && header("Confluent-Accept-Unknown-Properties") ?? header("Confluent-Client-Version") == nil
        return await self.handle(request, user)
      })
  }

  /// For the console: of another registry, or else of this one, within the process.
  func client(for user: AclSubject, remote: RegistryClient?) -> RegistryClient {
    var client: RegistryClient = remote ?? RegistryClient { await self.handle(RegistryRequest(method: $0, target: $1, body: $2), user) }
    (client.worker, client.isShared) = (self.consoleWorker, remote != nil)
    return client
  }

  var families: [MetricFamily] {
    let measures: BuiltInRegistry.Measures = self.registry.measures.withLock { $0 }
    return [
      MetricFamily("apus_schema_registry_current", .gauge, "1 while the registry can read its topic.", Int64(measures.isCurrent ? 1 : 0)),
      MetricFamily("apus_schema_registry_versions", .gauge, "Versions of all subjects.", Int64(measures.versionCount)),
      MetricFamily(
        "apus_schema_worker_faults_total", .counter, "Requests on which a schema worker crashed or exceeded a limit.",
        Int64(self.worker.faultCount.load(ordering: .relaxed) + self.consoleWorker.faultCount.load(ordering: .relaxed))),
    ]
  }

  private func handle(_ request: RegistryRequest, _ user: AclSubject) async -> (status: Int, body: [UInt8]) {
    let acls: AclIndex? = self.broker.securityImage?.acls
    let decision: RegistryDecision = await self.registry.handle(request) { permission in
      guard let authorizer = self.authorizer else { return true }
      let (operation, type, name): (AclOperation, AclResourceType, String) = permission.acl
      return acls.map { authorizer.authorize(user, operation, type, name, in: $0).isAllowed } ?? false
    }
    if let audit = self.broker.audit, let (operation, subject, details) = request.change {
      audit.record(
        .changes, by: user, via: "registry", AuditEvent(operation, "subject", subject, details: details), status: decision.status)
    }
    return (decision.status, decision.body)
  }
}
