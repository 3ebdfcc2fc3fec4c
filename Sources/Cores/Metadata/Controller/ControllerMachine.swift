import AccessControl
import Base
import ConfigCore
import Model

/// The active controller's state: the image, and what decisions need besides it.
///
/// A request is decided on it without changing it (`ControllerRequest.decide`); the records decided are appended to the metadata
/// log, and `replay` of those records is the only way the state changes. So every node that replays the log comes to the same state.
public struct ControllerMachine: Sendable {
  public private(set) var image: MetadataImage
  public var settings: ControllerSettings
  /// Where each broker stands in the partitions of `image`.
  public private(set) var index: ReplicaIndex
  /// What only the active controller knows: who was heard of, and when. Not in the log, and nothing that is replayed rests on it.
  public var sessions = BrokerSessions()
  /// The quorum's voters, which the image does not have. Nil: every registered controller is taken to be one.
  public var voters: [NodeID]?
  /// Of the record with which each broker registered, was last fenced or last lost a leadership, whichever is latest.
  private var catchUpOffsets: [NodeID: Offset] = [:]
  /// Of the last record by which a broker in controlled shutdown lost a partition.
  private var shutdownOffsets: [NodeID: Offset] = [:]
  /// No config or new partition comes after this offset.
  public private(set) var configOffset: Offset
  /// Of the last change of `min.insync.replicas` or `min.insync.racks` that was replayed.
  private(set) var minimumOffset: Offset = .unknown
  private(set) var deletedTopics: DeletedTopicNames
  /// The floating addresses of unregistered brokers that an heir held, by owner. The heir's command may still be moving one.
  private(set) var orphanedAddresses: [NodeID: AddressPlacement] = [:]
  /// The partitions whose current leader was chosen by load. `BalanceLeaders` leaves them alone in that mode.
  private(set) var placedByLoad: PartitionSet = []
  public var mutant: ControllerMutant? {
    didSet { self.sessions.mutant = self.mutant }
  }
  /// With the log's next offset it gives the entropy of one decision, so that a run with the same seed decides the same.
  private let seed: UInt64

  public init(image: MetadataImage, settings: ControllerSettings, seed: UInt64) {
    self.image = image
    self.settings = settings
    self.index = ReplicaIndex(image)
    self.seed = seed
    self.configOffset = image.offset
    self.deletedTopics = DeletedTopicNames(unknownUpTo: image.offset)
    for id in self.index.imbalanced where image.partition(id)?.reason == .loadBalance { self.placedByLoad.insert(id) }
    // The records behind the image are not known one by one; they all are at or before its offset.
    for broker in image.brokers {
      self.catchUpOffsets[broker.nodeID] = image.offset
      if broker.isInControlledShutdown { self.shutdownOffsets[broker.nodeID] = image.offset }
    }
  }

  /// Applies one record of the log. `image` may be inspected before and after; `delta` collects what changed.
  public mutating func replay(_ change: MetadataChange, at offset: Offset, into delta: inout MetadataDelta) throws(ReplayError) {
    let transitionCount = delta.transitions.count
    let removed: TopicImage? = if case .removeTopic(let id) = change { self.image.topic(id) } else { nil }
    // A broker that loses an address gets no lease before it has read that.
    if case .brokerRegistrationChange(let move) = change, let new = move.floating?.holder,
      let old = self.image.broker(move.nodeID)?.floating?.holder, old != new, self.catchUpOffsets[old] != nil
    {
      self.catchUpOffsets[old] = offset
    }
    if case .unregisterBroker(let id, _) = change, let placement = self.image.broker(id)?.floating, placement.holder != id {
      self.orphanedAddresses[id] = placement
    }
    try self.image.apply(change, at: offset, into: &delta)
    if let removed {
      self.index.remove(removed)
      self.deletedTopics.add(removed.name, at: offset)
      return self.placedByLoad.removeTopic(removed.id)
    }
    for transition in delta.transitions[transitionCount...] {
      self.index.replace(transition.before, by: transition.after, transition.partition)
      if transition.reason == .loadBalance {
        self.placedByLoad.insert(transition.partition)
      } else if !self.placedByLoad.isEmpty, transition.leaderChanged {
        self.placedByLoad.remove(transition.partition)
      }
      if transition.reason == .isrExpand { self.sessions.expanded(transition) }
      guard let loser = transition.before?.leader, loser != transition.after.leader else { continue }
      if self.catchUpOffsets[loser] != nil { self.catchUpOffsets[loser] = offset }
      if self.shutdownOffsets[loser] != nil { self.shutdownOffsets[loser] = offset }
    }
    switch change {
    case .registerBroker(let registration):
      self.catchUpOffsets[registration.nodeID] = offset
      self.orphanedAddresses[registration.nodeID] = nil
      if !registration.isInControlledShutdown { self.shutdownOffsets[registration.nodeID] = nil }
      self.sessions.registered(registration)
    case .unregisterBroker(let id, _):
      self.catchUpOffsets[id] = nil
      self.shutdownOffsets[id] = nil
      self.sessions.unregistered(id)
    case .brokerRegistrationChange(let change):
      if change.beginsControlledShutdown { self.shutdownOffsets[change.nodeID] = offset }
      if change.announcesFencing { self.sessions.partlyFenced.append(change.nodeID) }
      if let isFenced = change.isFenced { self.noteFencing(change.nodeID, change.epoch, isFenced, offset) }
    case .fenceBroker(let id, let epoch): self.noteFencing(id, epoch, true, offset)
    case .unfenceBroker(let id, let epoch): self.noteFencing(id, epoch, false, offset)
    case .config(_, let name, _):
      self.configOffset = offset
      if MinInSyncReplicasChange.keys.contains(name) { self.minimumOffset = offset }
    case .partition, .featureLevel: self.configOffset = offset
    case .topic, .partitionChange, .removeTopic, .producerIDs, .clearEligibleLeaderReplicas,
      .registerController, .unregisterController, .mirror, .bucket, .receipt, .leaderRestriction, .security, .kafka, .noOp:
      break
    }
  }

  /// Applies records that were decided on this very state.
  public mutating func replay(decided records: [MetadataChange], at first: Offset) -> MetadataDelta {
    var delta = MetadataDelta()
    delta.transitions.reserveCapacity(records.count)
    for (index, record) in records.enumerated() {
      do throws(ReplayError) { try self.replay(record, at: first + Int64(index), into: &delta) } catch {
        fatalError("invariant broken: a decided record does not fit: \(error)")
      }
    }
    return delta
  }

  /// Takes over the state that another thread has replayed on a copy. Heartbeats have arrived since, so the sessions stay.
  public mutating func adopt(_ replayed: OffloadedRequest.Replayed) -> MetadataDelta {
    let sessions = self.sessions
    self = replayed.machine
    self.sessions = sessions
    return replayed.delta
  }

  private mutating func noteFencing(_ id: NodeID, _ epoch: BrokerEpoch, _ isFenced: Bool, _ offset: Offset) {
    guard isFenced else { return self.sessions.unfenced(id, epoch) }
    self.sessions.fenced(id, epoch)
    // With its lease back it would go on leading what it lost here, unless it has read of it.
    self.catchUpOffsets[id] = offset
  }

  /// The records a new cluster's log begins with. `min.insync.replicas` is set for the cluster, since with an ELR all nodes must mean
  /// the same by it.
  ///
  /// - Parameter minInSyncReplicas: what the controller's own configuration says.
  public static func bootstrapRecords(minInSyncReplicas: String = "1") -> [MetadataChange] {
    [
      .featureLevel(name: MetadataVersion.feature, level: MetadataVersion.initial),
      .featureLevel(name: EligibleLeaderReplicasVersion.feature, level: EligibleLeaderReplicasVersion.latest),
      .featureLevel(name: TransactionVersion.feature, level: TransactionVersion.latest),
      .config(.defaultBroker, name: ControllerConfig.minInSyncReplicas, value: minInSyncReplicas),
    ]
  }

  /// Nobody is heard of any more: this node is not active from now on.
  public mutating func forgetSessions() {
    let partlyFenced = self.sessions.partlyFenced
    self.sessions = BrokerSessions()
    (self.sessions.mutant, self.sessions.partlyFenced) = (self.mutant, partlyFenced)
  }

  /// The offset of the metadata from which on the broker knows of its own registration, of its last fencing and of every leadership
  /// that it has lost, but by the deletion of a topic. Before that it is not unfenced, and its lease is not renewed. A broker whose
  /// metadata stays late has to reach its peers too.
  public func catchUpOffset(of broker: NodeID) -> Offset {
    max(self.catchUpOffsets[broker] ?? self.image.offset, self.sessions.metadataLag.overdueOffset(of: broker) ?? .unknown)
  }

  /// What everybody must have read before a broker in controlled shutdown may go; nil if it is in none.
  public func shutdownOffset(of broker: NodeID) -> Offset? { self.shutdownOffsets[broker] }

  /// Whether partitions have an ELR.
  public var keepsEligible: Bool { (self.image.featureLevel(EligibleLeaderReplicasVersion.feature) ?? 0) >= 1 }

  /// The random choices of the decision whose first record will be at `offset`.
  func generator(at offset: Offset) -> SeededGenerator {
    SeededGenerator(seed: self.seed ^ UInt64(bitPattern: offset.rawValue) &* 0x9E37_79B9_7F4A_7C15)
  }

  /// The broker configuration's layers with those that the log holds.
  public var layers: BrokerConfigLayers { self.layers(nodeConfigs: self.image.configs(of: .broker(self.settings.nodeID))) }

  func layers(nodeConfigs: ConfigValues) -> BrokerConfigLayers {
    BrokerConfigLayers(
      staticConfig: self.settings.staticConfig, dynamicDefault: self.image.configs(of: .defaultBroker), dynamicBroker: nodeConfigs)
  }

  /// What a topic without overrides gets. Dynamic values were checked when they were set, the static ones at start.
  func topicDefaults() -> TopicConfig { (try? self.layers.topicDefaults()) ?? TopicConfig() }
}

/// What the controller takes from its node's own configuration.
public struct ControllerSettings: Sendable {
  public var nodeID: NodeID
  public var staticConfig: StaticConfig
  public var numPartitions: Int32
  public var defaultReplicationFactor: Int16
  public var deleteTopicsEnabled: Bool
  public var allowsTiering: Bool
  /// `controller.max.records.per.step`
  public var sliceSize: Int
  /// `broker.metadata.lag.max.ms`
  public var metadataLagMax: Duration
  public var delegationTokens: DelegationTokenConfig
  /// See `CreateInitialUsers`.
  public var initialUsers: [ScramUser] = []
  /// Random bytes for the credential of `ScramCredentials.decoyName`. Nil: none is written.
  public var scramDecoyKey: Secret?
  /// The records for a new cluster, if Kafka formatted the directory.
  public var formattedRecords: [MetadataChange] = []
  /// What a new cluster's `min.insync.replicas` is, as text.
  public var minInSyncReplicas: String { self.staticConfig[ControllerConfig.minInSyncReplicas] ?? "1" }

  public init(_ config: BrokerConfig, staticConfig: StaticConfig) {
    self.nodeID = config.nodeID
    self.staticConfig = staticConfig
    self.numPartitions = config.numPartitions
    self.defaultReplicationFactor = config.defaultReplicationFactor
    self.deleteTopicsEnabled = config.deleteTopicsEnabled
    self.allowsTiering = trimmed(staticConfig[Keys.tiering.systemEnable] ?? "").lowercased() == "true"
    self.sliceSize = config.cluster.controllerSliceSize
    self.metadataLagMax = config.cluster.metadataLagMax
    self.delegationTokens = config.security.delegationTokens
  }
}

/// Something the controller is asked to do. One type per request, each saying what it writes and what it answers.
public protocol ControllerRequest: Sendable {
  associatedtype Response: Sendable
  /// Reads `state` and writes nothing. `nextOffset` is where the first of the records will be.
  ///
  /// - Throws: the answer to a request that is refused as a whole. Refusals of single topics or resources are in the response.
  func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Response>
  /// By default the request is small, and waits for all others.
  func schedule(on state: ControllerMachine) -> RequestSchedule
}

extension ControllerRequest {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule() }
}

/// The names of configs that decide over partitions.
enum ControllerConfig {
  static let minInSyncReplicas = Keys.topic.minInSyncReplicas.name
  static let uncleanLeaderElection = Keys.topic.uncleanLeaderElectionEnable.name
}

/// The records of one client's request, bounded as in Kafka so that one request cannot occupy the log.
struct BoundedRecords {
  static let countMax = 10_000
  private(set) var records: [MetadataChange] = []

  mutating func append(_ record: MetadataChange) throws(ApiError) {
    if self.records.count >= Self.countMax { throw Self.tooMany }
    self.records.append(record)
  }
  mutating func append(contentsOf more: [MetadataChange]) throws(ApiError) {
    for record in more { try self.append(record) }
  }

  static let tooMany = ApiError(
    .policyViolation, "The request is too large: it would write more than \(countMax) metadata records. Split it into several.")
}
