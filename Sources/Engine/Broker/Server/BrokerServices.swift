import ConfigCore
import Environment
import Takeover

/// The services that request handlers use. `BrokerServer` owns, starts and stops them. Each handler receives only the ones that it uses.
final class BrokerServices: Sendable {
  let traffic: Traffic
  let telemetry: ClientTelemetry
  let activity: LatestActivity = LatestActivity()
  let producerIDs: ProducerIDBlock
  let forwarding: ForwardingManager
  let topicCreator: TopicCreator
  let prompts: ClientPrompts?
  let appender: ProduceAppender
  let transactionalAppender: TransactionalAppender
  let relay: ProduceRelay
  let fetchSessions: FetchSessions
  let shareStates: ShareStateClient
  let sharePartitions: SharePartitions
  let mirrors: MirrorManager
  let addresses: FloatingAddresses?

  init(
    shared: SharedServer, channel: QuorumChannel, logWork: LogWorkQueue, coordinators: CoordinatorManager, addressHost: (any AddressHost)?,
    seed: UInt64
  ) {
    let (node, cache): (NodeContext, MetadataCache) = (shared.node, shared.cache)
    self.traffic = Traffic(loops: node.environment.loops)
    self.telemetry = ClientTelemetry(node: node, cache: cache)
    self.addresses = FloatingAddresses(node: node, cache: cache, host: addressHost)

    let controller: ControllerClient = ControllerClient(node: node, channel: channel, metadata: shared.metadata, logWork: logWork)
    self.producerIDs = ProducerIDBlock(node: node, controllerClient: controller)
    self.forwarding = ForwardingManager(node: node, channel: channel, controllerClient: controller)
    self.topicCreator = TopicCreator(node: node, cache: cache, controllerClient: controller, forwarding: self.forwarding)

    self.prompts = ClientPrompts(node: node, cache: cache, connectionWaits: shared.connectionWaits)
    self.appender = ProduceAppender(node: node, cache: cache, traffic: self.traffic, rejector: shared.apis.rejector)
    self.transactionalAppender = TransactionalAppender(node: node, cache: cache, appender: self.appender, verifier: coordinators.verifier)
    self.relay = ProduceRelay(node: node, cache: cache, appender: self.appender, transactionalAppender: self.transactionalAppender)
    self.fetchSessions = FetchSessions(sessionsMax: node.config.fetchSessionsMax, seed: seed)

    self.shareStates = ShareStateClient(node: node, cache: cache, local: coordinators.shares, topicCreator: self.topicCreator)
    let deadLetters: DeadLetterWriter = DeadLetterWriter(node: node, cache: cache, appender: self.appender, topicCreator: self.topicCreator)
    coordinators.groups.connect(to: self.shareStates)
    self.sharePartitions = SharePartitions(
      services: ShareServices(node: node, states: self.shareStates, deadLetters: deadLetters), cache: cache)
    self.mirrors = MirrorManager(
      MirrorContext(
        node: node, cache: cache, controller: controller, groups: coordinators.groups, topicCreator: self.topicCreator,
        shareStates: self.shareStates))
  }
}
