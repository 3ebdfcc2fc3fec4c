import Base
import ConfigCore
import Environment
import Metadata
import Model
import Synchronization

/// What every part of a node may use: its environment, configuration, identity, event log and phase. It refers to no other part.
final class NodeContext: Sendable {
  private enum Phase: Int, Sendable, AtomicRepresentable { case loading, serving, shuttingDown, shuttingDownUnloaded }

  let environment: any Environment
  /// As the process was started; what topics inherit may be changed while it runs.
  let config: BrokerConfig
  let staticConfig: StaticConfig
  let dynamicConfig: DynamicConfigPublisher
  let clusterID: String
  let incarnationID: KafkaUUID
  let events: any BrokerEvents
  let authorization: NodeAuthorization
  /// Nil unless `audit.log.enable` is set.
  let audit: (any AuditRecorder)?
  let quotas: ClientQuotas
  let deadlines: DeadlineQueue
  /// Why the built-in schema registry cannot read its topic, and what is amiss in that topic. Empty if all is well, or it is off.
  let registryStatus: Mutex<(problem: String, warning: String)> = Mutex(("", ""))
  let schemas: KnownSchemas = KnownSchemas()
  private let phase = Atomic(Phase.loading)
  /// It was admitted to the cluster once, and could serve.
  private let hasStarted = Atomic(false)
  private let stalled: Atomic<Bool> = Atomic(false)
  private let epoch = Atomic(BrokerEpoch.unknown.rawValue)

  init(
    environment: any Environment, config: BrokerConfig, staticConfig: StaticConfig, clusterID: String, incarnationID: KafkaUUID,
    events: any BrokerEvents, authorization: NodeAuthorization, audit: (any AuditRecorder)? = nil
  ) {
    self.audit = audit
    (self.environment, self.config, self.staticConfig) = (environment, config, staticConfig)
    (self.clusterID, self.incarnationID, self.events) = (clusterID, incarnationID, events)
    (self.authorization, self.quotas) = (authorization, ClientQuotas(config: config, loops: environment.loops))
    self.dynamicConfig = DynamicConfigPublisher(config: config, staticConfig: staticConfig, events: events)
    self.deadlines = DeadlineQueue(environment: environment)
  }

  /// This broker's registration; `unknown` before it has one.
  var brokerEpoch: BrokerEpoch { BrokerEpoch(self.epoch.load(ordering: .acquiring)) }
  /// Until its partitions are loaded it has nothing to say to clients, even if it is told to stop meanwhile.
  var isLoading: Bool { self.isIn(.loading, or: .shuttingDownUnloaded) }
  var hasServed: Bool { self.hasStarted.load(ordering: .acquiring) }
  var isShuttingDown: Bool { self.isIn(.shuttingDown, or: .shuttingDownUnloaded) }

  private func isIn(_ first: Phase, or second: Phase) -> Bool {
    let phase: Phase = self.phase.load(ordering: .acquiring)
    return phase == first || phase == second
  }

  /// The broker has lost leaderships and cannot apply the metadata that says which, for example because its disk hangs.
  var isMetadataStalled: Bool {
    get { self.stalled.load(ordering: .relaxed) }
    set { self.stalled.store(newValue, ordering: .relaxed) }
  }

  /// After a failover, all groups and transactions of the lost broker wait for these.
  var coordinatorLoadingThreads: Int { max(self.config.recoveryThreads, min(self.environment.processorCount / 2, 16)) }

  func noteRegistration(_ epoch: BrokerEpoch) { self.epoch.store(epoch.rawValue, ordering: .releasing) }
  /// Unless a shutdown was asked for meanwhile.
  func beginServing() { _ = self.phase.compareExchange(expected: .loading, desired: .serving, ordering: .acquiringAndReleasing) }
  func noteServing() { self.hasStarted.store(true, ordering: .releasing) }
  func beginShutdown() {
    _ = self.phase.compareExchange(expected: .loading, desired: .shuttingDownUnloaded, ordering: .acquiringAndReleasing)
    _ = self.phase.compareExchange(expected: .serving, desired: .shuttingDown, ordering: .acquiringAndReleasing)
  }

  /// The configuration of this broker with what was set dynamically.
  func configLayers(_ image: MetadataImage) -> BrokerConfigLayers { self.dynamicConfig.layers(image) }

  func randomID() -> KafkaUUID {
    var generator = SeededGenerator(seed: self.environment.entropy())
    return KafkaUUID.random(using: &generator)
  }

  /// The broker that clients are told is the controller. Any broker forwards their requests.
  func advertisedController(_ endpoints: [BrokerEndpoint]) -> Int32 {
    let id = endpoints.contains { $0.nodeID == self.config.nodeID } ? self.config.nodeID : endpoints.first?.nodeID ?? .none
    return id.rawValue
  }
}
