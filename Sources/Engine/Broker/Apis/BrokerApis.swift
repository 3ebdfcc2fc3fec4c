import AccessControl
import ConfigCore
import Environment
import Metadata
import NIOCore
import Wire

/// The handlers of the broker listeners, Kafka's `KafkaApis`. `RouteTable` says which one serves which API.
final class BrokerApis: Sendable {
  let common: CommonApis
  let telemetry: ClientTelemetry
  let activity: ActivityApi
  private let floating: FloatingConnections?
  let forwarding: ForwardingManager
  let topicCreator: TopicCreator
  let produce: ProduceApi
  let fetch: FetchApi
  let offsets: OffsetApis
  let topicMetadata: MetadataApis
  let topicPartitions: DescribeTopicPartitionsApi
  let deleteRecords: DeleteRecordsApi
  let logDirs: LogDirApis
  let replicaLogInfo: ReplicaLogInfoApi
  let cluster: DescribeClusterApi
  let localConfigs: LocalConfigApis
  let findCoordinator: FindCoordinatorApi
  let classicGroups: ClassicGroupApis
  let consumerGroups: ConsumerGroupApis
  let shares: ShareApis
  let mirrors: MirrorApis
  let groupAdmin: GroupAdminApis
  let committedOffsets: CommittedOffsetApis
  let initProducerID: InitProducerIdApi
  let transactions: TransactionApis
  let transactionAdmin: TransactionAdminApis
  let txnOffsetCommit: TxnOffsetCommitApi
  let markerWriter: TransactionMarkerWriter
  private let node: NodeContext
  private let cache: MetadataCache
  private let prompts: ClientPrompts?

  init(
    shared: SharedServer, services: BrokerServices, replicas: ReplicaManager, replicator: Replicator,
    coordinators: CoordinatorManager, doubts: LeaderDoubts, tiering: TieredStorage
  ) {
    let (node, cache, logs, common) = (shared.node, shared.cache, shared.logs, shared.apis)
    let (rejector, groups, transactions) = (common.rejector, coordinators.groups, coordinators.transactions)
    (self.node, self.common, self.markerWriter) = (node, common, coordinators.markerWriter)
    (self.telemetry, self.prompts) = (services.telemetry, services.prompts)
    (self.forwarding, self.topicCreator) = (services.forwarding, services.topicCreator)
    let (producerIDs, fetchSessions): (ProducerIDBlock, FetchSessions) = (services.producerIDs, services.fetchSessions)
    self.cache = cache
    self.activity = ActivityApi(node: node, cache: cache, telemetry: self.telemetry, coordinators: coordinators, latest: services.activity)
    self.floating = services.addresses?.connections
    self.produce = ProduceApi(
      appender: services.appender, transactionalAppender: services.transactionalAppender, relay: services.relay, prompts: self.prompts)

    let responder = FetchResponder(
      node: node, cache: cache, traffic: services.traffic, connectionWaits: shared.connectionWaits, fetchSessions: fetchSessions)
    let followerFetch: FollowerFetchApi = FollowerFetchApi(
      node: node, cache: cache, responder: responder, followerSessions: replicator.followerSessions,
      leaderThrottle: replicator.leaderThrottle)
    self.fetch = FetchApi(
      node: node, cache: cache, connectionWaits: shared.connectionWaits, fetchSessions: fetchSessions, responder: responder,
      followerFetch: followerFetch, metadataLog: common.metadataLog, prompts: self.prompts)

    self.offsets = OffsetApis(node: node, cache: cache, metadataLog: common.metadataLog)
    self.topicMetadata = MetadataApis(node: node, cache: cache, doubts: doubts, topicCreator: self.topicCreator, prompts: self.prompts)
    self.topicPartitions = DescribeTopicPartitionsApi(node: node, cache: cache)
    self.deleteRecords = DeleteRecordsApi(node: node, cache: cache)
    self.logDirs = LogDirApis(
      node: node, cache: cache, directories: logs.directories, background: logs.background, rewriter: logs.rewriter, replicas: replicas,
      tiering: tiering)
    self.replicaLogInfo = ReplicaLogInfoApi(node: node, cache: cache)
    self.cluster = DescribeClusterApi(node: node, cache: cache, controller: shared.controller, replicator: replicator)
    self.localConfigs = LocalConfigApis(node: node, cache: cache, forwarding: self.forwarding, loggers: common.loggers)

    self.findCoordinator = FindCoordinatorApi(node: node, cache: cache, doubts: doubts, rejector: rejector, topicCreator: self.topicCreator)
    self.classicGroups = ClassicGroupApis(node: node, groups: groups)
    self.consumerGroups = ConsumerGroupApis(node: node, cache: cache, groups: groups, rejector: rejector)
    self.shares = ShareApis(shared: shared, services: services, coordinators: coordinators)
    self.mirrors = MirrorApis(manager: services.mirrors, forwarding: self.forwarding)
    self.groupAdmin = GroupAdminApis(groups: groups, rejector: rejector)
    self.committedOffsets = CommittedOffsetApis(cache: cache, groups: groups, rejector: rejector)
    self.initProducerID = InitProducerIdApi(producerIDs: producerIDs, transactions: transactions)
    self.transactions = TransactionApis(cache: cache, producerIDs: producerIDs, topicCreator: self.topicCreator, transactions: transactions)
    self.transactionAdmin = TransactionAdminApis(node: node, cache: cache, rejector: rejector, transactions: transactions)
    self.txnOffsetCommit = TxnOffsetCommitApi(
      node: node, cache: cache, groups: groups, verifier: coordinators.verifier, committedOffsets: self.committedOffsets)
  }

  func handle(_ frame: ByteBuffer, from client: ClientContext, reply: Reply) {
    self.common.router.route(frame, from: client, reply: reply) { route, context, body throws(WireError) in
      // Who asks for the versions learns that the process lives; anything else would be told of a cluster that is not known yet.
      if self.node.isLoading, route.key != .apiVersions { return context.close(reason: "the broker is starting") }
      // Clients find the new leaders only if they ask another broker.
      if self.node.isMetadataStalled, route.key == .metadata || route.key == .fetch {
        return context.close(reason: "the broker's metadata updates are stalled")
      }
      if self.node.quotas.isEnabled {
        return try QuotaDispatcher.dispatch(route, context, body: body, node: self.node, cache: self.cache) { charged throws(WireError) in
          try route.dispatch(to: self, charged, body: body, frame: frame)
        }
      }
      try route.dispatch(to: self, context, body: body, frame: frame)
    }
  }

  func handleProduce(_ context: RequestContext, _ request: ProduceRequest) {
    self.common.auditor?.noteAccess(context, request)
    self.produce.handleProduce(context, request)
  }

  func handleFetch(_ context: RequestContext, _ request: FetchRequest) {
    self.common.auditor?.noteAccess(context, request)
    self.fetch.handleFetch(context, request)
  }

  func handleMetadata(_ context: RequestContext, _ request: MetadataRequest) {
    self.common.auditor?.noteAccess(context, request)
    self.topicMetadata.handleMetadata(context, request)
  }

  func handleShareFetch(_ context: RequestContext, _ request: ShareFetchRequest) {
    self.common.auditor?.noteAccess(context, request)
    self.shares.fetch.handleShareFetch(context, request)
  }

  func handleDescribeCluster(_ context: RequestContext, _ request: DescribeClusterRequest) {
    if request.connectionsVersion >= 0, let floating = self.floating { return floating.handle(context, request) }
    guard let query = ActivityQuery(rawValue: request.activity) else { return self.cluster.handleDescribeCluster(context, request) }
    self.activity.handle(query, context, request)
  }

  func handleApiVersions(_ context: RequestContext, _ request: ApiVersionsRequest) {
    self.prompts?.identify(context, request)
    self.telemetry.identify(context.client.connectionID, request)
    self.common.apiVersions.handleApiVersions(context, request)
  }
}
