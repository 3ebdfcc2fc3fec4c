import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Records
import Replication
import Synchronization
import Wire

/// Makes clients refresh their metadata after a broker fell silent. It runs a `ConnectionPromptMachine` for each client connection.
final class ClientPrompts: Sendable {
  private typealias Machine = ConnectionPromptMachine<TopicReference>

  private struct Client: Sendable {
    var machine: Machine
    let sink: any ResponseSink
  }

  private struct Sweep: Sendable {
    var detector: BrokerLossDetector
    /// The connections with a pending prompt. A timer runs while there are any.
    var pending: Set<UInt64> = []
  }

  private static var closeReason: String { "prompted to refresh its metadata, because another broker fell silent" }
  private static var tickInterval: Duration { .milliseconds(30) }
  /// Bounds the work of one tick.
  private static var promptsPerTick: Int { 250 }

  private let node: NodeContext
  private let cache: MetadataCache
  private let connectionWaits: ConnectionWaits
  private let clients: PerLoop<[UInt64: Client]>
  private let budget: Mutex<ReconnectBudget>
  private let sweep: Mutex<Sweep>

  /// Nil if `client.prompt.enable` is off.
  init?(node: NodeContext, cache: MetadataCache, connectionWaits: ConnectionWaits) {
    guard node.config.cluster.promptsClients else { return nil }
    (self.node, self.cache, self.connectionWaits) = (node, cache, connectionWaits)
    self.clients = PerLoop(node.environment.loops) { [:] }
    self.budget = Mutex(ReconnectBudget(perSecond: node.config.cluster.promptReconnectRate))
    self.sweep = Mutex(Sweep(detector: BrokerLossDetector(nodeID: node.config.nodeID, config: node.config.cluster)))
  }

  // MARK: Requests

  func identify(_ context: RequestContext, _ request: ApiVersionsRequest) {
    let library = ClientLibrary(softwareName: request.clientSoftwareName, version: request.clientSoftwareVersion)
    // With SASL, Java names itself only in its second request.
    let id: UInt64 = context.client.connectionID
    self.shard(id).state.withLock { clients in
      if clients[id]?.machine.library != library { clients[id] = Self.client(context, library) }
    }
  }

  /// Returns whether the prompt has ended the request.
  func interceptProduce(_ context: RequestContext, _ request: ProduceRequest) -> Bool {
    let (now, batches) = (self.node.environment.now(), ProducedBatches(request))
    let prompt: Machine.Prompt? = self.withMachine(context) { machine in
      for topic in request.topicData { self.use(context.version >= 13 ? .id(topic.topicId) : .name(topic.name), &machine, context) }
      return machine.produce(batches.kind, continuesSequence: batches.continuesSequence, now: now) { self.mayReconnect($0, now: now) }
    }
    guard let prompt else { return false }
    if prompt == .close, !self.node.environment.makes(.rejectsPlainProducers) {
      context.reply.sink.closeGracefully(reason: Self.closeReason)
    } else {
      context.reject(request, ApiError(.notLeaderOrFollower, "Another broker fell silent. Refresh the metadata and retry."))
    }
    return true
  }

  /// Returns whether one partition of this fetch must be rejected.
  func rejectsFetch(_ context: RequestContext, _ request: FetchRequest) -> Bool {
    let now: Instant = self.node.environment.now()
    return self.withMachine(context) { machine in
      for topic in request.topics { self.use(context.version >= 13 ? .id(topic.topicId) : .name(topic.topic), &machine, context) }
      return machine.fetch(now: now) == .reject
    }
  }

  /// Returns whether the response must be REBOOTSTRAP_REQUIRED.
  func requiresRebootstrap(_ context: RequestContext, _ request: MetadataRequest) -> Bool {
    let now: Instant = self.node.environment.now()
    return self.withMachine(context) { machine in
      if request.topics == nil { machine.use(nil) }
      for topic in request.topics ?? [] { self.use(topic.name.map { .name($0) } ?? .id(topic.topicId), &machine, context) }
      return machine.metadata(now: now)
    }
  }

  func library(of connectionID: UInt64) -> ClientLibrary? {
    self.shard(connectionID).state.withLock { $0[connectionID]?.machine.library }
  }

  func disconnected(_ connectionID: UInt64) { _ = self.shard(connectionID).state.withLock { $0.removeValue(forKey: connectionID) } }

  private func use(_ topic: TopicReference, _ machine: inout Machine, _ context: RequestContext) {
    machine.use(topic) { topic in
      switch topic {
      // No topic has a longer name, so none is kept.
      case .name(let name): name.utf8.count < 256 && context.mayList(.topic, name)
      case .id: context.access == nil || self.cache.catalog.topic(topic).map { context.mayList(.topic, $0.name) } == true
      }
    }
  }

  private func shard(_ connectionID: UInt64) -> PerLoop<[UInt64: Client]>.Part { self.clients.part(of: connectionID) }

  private func withMachine<Result: Sendable>(_ context: RequestContext, _ body: (inout Machine) -> Result) -> Result {
    let id: UInt64 = context.client.connectionID
    return self.shard(id).state.withLock { body(&$0[id, default: Self.client(context, .other)].machine) }
  }

  private static func client(_ context: RequestContext, _ library: ClientLibrary) -> Client {
    Client(machine: Machine(library: library, isEncrypted: context.client.securityProtocol.usesTLS), sink: context.reply.sink)
  }

  private func mayReconnect(_ count: Int, now: Instant) -> Bool { self.budget.withLock { $0.take(count, now: now) } }

  // MARK: Metadata

  func apply(_ update: MetadataUpdate) {
    let now: Instant = self.node.environment.now()
    let losses: [BrokerLoss<TopicReference>] = self.sweep.withLock { $0.detector.losses(in: update, now: now) }
    for node in BrokerLossDetector.returns(in: update) {
      for id in self.sweep.withLock({ $0.pending }) { self.shard(id).state.withLock { $0[id]?.machine.brokerReturned(node) } }
    }
    for loss in losses where !self.node.environment.makes(.promptsNobody) { self.begin(loss) }
  }

  private func begin(_ loss: BrokerLoss<TopicReference>) {
    var affected: [UInt64] = []
    for shard in self.clients.parts {
      shard.state.withLock { clients in
        for id in Array(clients.keys) {
          if self.node.environment.makes(.promptsEverybody) { clients[id]?.machine.use(nil) }
          if clients[id]?.machine.brokerLost(loss) == true { affected.append(id) }
        }
      }
    }
    if affected.isEmpty { return }
    self.node.events.record(.promptingClients(lost: loss.node, connectionCount: affected.count))
    let wasIdle: Bool = self.sweep.withLock { sweep in
      defer { sweep.pending.formUnion(affected) }
      return sweep.pending.isEmpty
    }
    if wasIdle { self.scheduleTick() }
  }

  private func scheduleTick() { _ = self.node.environment.schedule(after: Self.tickInterval) { [weak self] in self?.tick() } }

  private func tick() {
    let now: Instant = self.node.environment.now()
    var prompts: [(id: UInt64, prompt: Machine.Prompt, sink: any ResponseSink)] = []
    let continues: Bool = self.sweep.withLock { sweep in
      for id in sweep.pending.ordered() where prompts.count < Self.promptsPerTick {
        let (prompt, client): (Machine.Prompt?, Client?) = self.shard(id).state.withLock { clients in
          (clients[id]?.machine.tick(now: now) { self.mayReconnect($0, now: now) }, clients[id])
        }
        if let prompt, let client { prompts.append((id, prompt, client.sink)) }
        if client?.machine.isPending != true { sweep.pending.remove(id) }
      }
      return !sweep.pending.isEmpty
    }
    for (id, prompt, sink) in prompts {
      if prompt == .close { sink.closeGracefully(reason: Self.closeReason) } else { self.connectionWaits.finishFetches(connectionID: id) }
    }
    if continues, !self.node.isShuttingDown { self.scheduleTick() }
  }
}

/// What the batch headers of a produce request say about its producer.
private struct ProducedBatches {
  var kind: ProducerKind = .plain
  var continuesSequence: Bool = true

  init(_ request: ProduceRequest) {
    for topic in request.topicData {
      for partition in topic.partitionData {
        guard case .bytes(let records)? = partition.records, let header = records.withUnsafeReadableBytes({ BatchHeader(reading: $0) })
        else { continue }
        if header.producerID.rawValue >= 0 { self.kind = .idempotent(origin: ProducerIDOrigin.of(header.producerID)) }
        if header.baseSequence <= 0 { self.continuesSequence = false }
      }
    }
    if request.transactionalId != nil { self.kind = .transactional }
    if request.acks == 0 { self.kind = .unacknowledged }
  }
}
