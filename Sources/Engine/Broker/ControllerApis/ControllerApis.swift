import AccessControl
import Controller
import Environment
import NIOCore
import Wire

/// The handlers of the controller listeners. `RouteTable` says which one serves which API.
final class ControllerApis: Sendable {
  let common: CommonApis
  let raft: RaftApis
  let quorumAdmin: QuorumAdminApis
  let heartbeats: BrokerHeartbeatApi
  let registrations: RegistrationApis
  let replicaState: ReplicaStateApis
  let partitionAdmin: PartitionAdminApis
  let topics: TopicApis
  let alterConfigs: AlterConfigsApis
  let features: UpdateFeaturesApi
  let mirrors: AlterMirrorApi
  let securityAlter: SecurityAlterApis
  let tokens: DelegationTokenApis
  let cluster: DescribeClusterApi
  private let envelopes: EnvelopeApi
  private let metadata: MetadataSubscription

  init(
    node: NodeContext, cache: MetadataCache, controller: ControllerDriver, metadata: MetadataSubscription,
    common: CommonApis, security: SecurityAdminSetup
  ) {
    (self.common, self.metadata) = (common, metadata)
    let (quorum, rejector) = (controller.quorum, common.rejector)
    let decisions = ControllerDecisions(node: node, controller: controller)
    self.raft = RaftApis(node: node, quorum: quorum, rejector: rejector, metadataLog: common.metadataLog)
    self.quorumAdmin = QuorumAdminApis(node: node, quorum: quorum, rejector: rejector, decisions: decisions)
    self.heartbeats = BrokerHeartbeatApi(node: node, controller: controller, rejector: rejector)
    self.registrations = RegistrationApis(controller: controller, rejector: rejector, decisions: decisions)
    self.replicaState = ReplicaStateApis(rejector: rejector, decisions: decisions)
    self.partitionAdmin = PartitionAdminApis(controller: controller, decisions: decisions, staticConfig: node.staticConfig)
    self.topics = TopicApis(controller: controller, decisions: decisions, mutations: MutationQuotas(node: node, controller: controller))
    self.alterConfigs = AlterConfigsApis(loggers: common.loggers, decisions: decisions)
    self.features = UpdateFeaturesApi(quorum: quorum, decisions: decisions)
    self.mirrors = AlterMirrorApi(node: node, decisions: decisions)
    self.securityAlter = SecurityAlterApis(
      decisions: decisions, hasAuthorizer: node.authorization.authorizer != nil, keyDeriver: security.keyDeriver)
    self.tokens = DelegationTokenApis(node: node, controller: controller, decisions: decisions, signer: security.tokenSigner)
    self.cluster = DescribeClusterApi(node: node, cache: cache, controller: controller, replicator: nil)
    self.envelopes = EnvelopeApi(node: node, controller: controller, routes: common.routes)
  }

  func handle(_ frame: ByteBuffer, from client: ClientContext, reply: Reply) {
    self.common.router.route(frame, from: client, reply: reply) { route, context, body throws(WireError) in
      try route.dispatch(to: self, context, body: body, frame: frame)
    }
  }

  func handleEnvelope(_ context: RequestContext, _ request: EnvelopeRequest) {
    self.envelopes.handleEnvelope(context, request) { self.handle($0, from: $1, reply: $2) }
  }

  func handleDescribeAcls(_ context: RequestContext, _ request: DescribeAclsRequest) {
    self.metadata.afterChanges { self.common.securityDescribe.handleDescribeAcls(context, request) }
  }

  func handleDescribeUserScramCredentials(_ context: RequestContext, _ request: DescribeUserScramCredentialsRequest) {
    self.metadata.afterChanges { self.common.securityDescribe.handleDescribeUserScramCredentials(context, request) }
  }

  func handleDescribeConfigs(_ context: RequestContext, _ request: DescribeConfigsRequest) {
    // A client sees the change that it has just made.
    self.metadata.afterChanges { self.common.configs.handleDescribeConfigs(context, request) }
  }
}
