import AccessControl
import Base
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
  /// The partitions whose current leader was chosen by load. `BalanceLeaders` leaves them alone in that mode.
  private(set) var placedByLoad: Set<TopicIDPartition> = []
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
    self.placedByLoad = self.index.imbalanced.filter { image.partition($0)?.reason == .loadBalance }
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
    try self.image.apply(change, at: offset, into: &delta)
    if let removed {
      for (number, partition) in removed.partitions.enumerated() {
        self.index.replace(partition, by: nil, TopicIDPartition(removed.id, PartitionID(Int32(number))))
        self.placedByLoad.remove(TopicIDPartition(removed.id, PartitionID(Int32(number))))
      }
      return
    }
    for transition in delta.transitions[transitionCount...] {
      self.index.replace(transition.before, by: transition.after, transition.partition)
      if transition.reason == .loadBalance {
        self.placedByLoad.insert(transition.partition)
      } else if !self.placedByLoad.isEmpty, transition.leaderChanged {
        self.placedByLoad.remove(transition.partition)
      }
      guard let loser = transition.before?.leader, loser != transition.after.leader else { continue }
      if self.catchUpOffsets[loser] != nil { self.catchUpOffsets[loser] = offset }
      if self.shutdownOffsets[loser] != nil { self.shutdownOffsets[loser] = offset }
    }
    switch change {
    case .registerBroker(let registration):
      self.catchUpOffsets[registration.nodeID] = offset
      if !registration.isInControlledShutdown { self.shutdownOffsets[registration.nodeID] = nil }
      self.sessions.registered(registration)
    case .unregisterBroker(let id, _):
      self.catchUpOffsets[id] = nil
      self.shutdownOffsets[id] = nil
      self.sessions.unregistered(id)
    case .brokerRegistrationChange(let change):
      if change.beginsControlledShutdown { self.shutdownOffsets[change.nodeID] = offset }
      if let isFenced = change.isFenced { self.noteFencing(change.nodeID, change.epoch, isFenced, offset) }
    case .fenceBroker(let id, let epoch): self.noteFencing(id, epoch, true, offset)
    case .unfenceBroker(let id, let epoch): self.noteFencing(id, epoch, false, offset)
    case .topic, .partition, .partitionChange, .removeTopic, .config, .featureLevel, .producerIDs, .clearEligibleLeaderReplicas,
      .registerController, .receipt, .leaderRestriction, .security, .kafka, .noOp:
      break
    }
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
      .featureLevel(name: MetadataVersion.feature, level: MetadataVersion.latest),
      .featureLevel(name: EligibleLeaderReplicasVersion.feature, level: EligibleLeaderReplicasVersion.latest),
      .featureLevel(name: TransactionVersion.feature, level: TransactionVersion.latest),
      .config(.defaultBroker, name: ControllerConfig.minInSyncReplicas, value: minInSyncReplicas),
    ]
  }

  /// Nobody is heard of any more: this node is not active from now on.
  public mutating func forgetSessions() {
    self.sessions = BrokerSessions()
    self.sessions.mutant = self.mutant
  }

  /// The offset of the metadata from which on the broker knows of its own registration, of its last fencing and of every leadership
  /// that it has lost, but by the deletion of a topic. Before that it is not unfenced, and its lease is not renewed.
  public func catchUpOffset(of broker: NodeID) -> Offset { self.catchUpOffsets[broker] ?? self.image.offset }

  /// Takes over what a machine knows that has replayed the same log, and further. An image alone does not tell who lost what when, so that
  /// brokers which lag would wait for their leases though they have lost nothing.
  public mutating func adoptCatchUpOffsets(from ahead: ControllerMachine) {
    for broker in self.image.brokers {
      self.catchUpOffsets[broker.nodeID] = min(self.catchUpOffset(of: broker.nodeID), ahead.catchUpOffset(of: broker.nodeID))
    }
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
  /// See `CreateInitialUsers`.
  public var initialUsers: [ScramUser] = []
  /// Random bytes for the credential of `ScramCredentials.decoyName`. Nil: none is written.
  public var scramDecoyKey: Secret?
  /// The records of `bootstrap.checkpoint`, if Kafka formatted the directory.
  public var formattedRecords: [MetadataChange] = []
  /// What a new cluster's `min.insync.replicas` is, as text.
  public var minInSyncReplicas: String { self.staticConfig[ControllerConfig.minInSyncReplicas] ?? "1" }

  public init(_ config: BrokerConfig, staticConfig: StaticConfig) {
    self.nodeID = config.nodeID
    self.staticConfig = staticConfig
    self.numPartitions = config.numPartitions
    self.defaultReplicationFactor = config.defaultReplicationFactor
    self.deleteTopicsEnabled = config.deleteTopicsEnabled
  }
}

/// Something the controller is asked to do. One type per request, each saying what it writes and what it answers.
public protocol ControllerRequest: Sendable {
  associatedtype Response: Sendable
  /// Reads `state` and writes nothing. `nextOffset` is where the first of the records will be.
  ///
  /// - Throws: the answer to a request that is refused as a whole. Refusals of single topics or resources are in the response.
  func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Response>
}

/// Records to append, and the answer once they are committed. Without records the answer holds as soon as everything decided before
/// is committed.
public struct Decision<Response: Sendable>: Sendable {
  /// As Kafka bounds a batch of its metadata log.
  public static var batchCountMax: Int { BoundedRecords.countMax }

  public var records: [MetadataChange]
  public var response: Response
  /// Each prefix of the records is a state the cluster may be left in, so that they need not be one batch.
  public var isDivisible: Bool
  /// That many of the last records are one batch in any case.
  private var atomicTail: Int

  init(_ records: [MetadataChange], _ response: Response, isDivisible: Bool = false, atomicTail: Int = 0) {
    (self.records, self.response, self.isDivisible, self.atomicTail) = (records, response, isDivisible, atomicTail)
    let atomic = isDivisible ? atomicTail : records.count
    invariant(atomic <= Self.batchCountMax, "\(atomic) records in one batch")
  }

  /// Adds the receipt to the batch that completes the change. It does not count towards `batchCountMax`.
  mutating func append(_ receipt: RequestReceipt) {
    self.records.append(.receipt(receipt))
    self.atomicTail = min(max(self.atomicTail, 1) + 1, self.records.count)
  }

  /// The records by batch, to be appended in this order, each all or none.
  public var batches: [[MetadataChange]] {
    if !self.isDivisible || self.records.count <= Self.batchCountMax { return self.records.isEmpty ? [] : [self.records] }
    let head = self.records.count - self.atomicTail
    var batches = stride(from: 0, to: head, by: Self.batchCountMax).map {
      Array(self.records[$0..<min($0 + Self.batchCountMax, head)])
    }
    if self.atomicTail > 0 { batches.append(Array(self.records[head...])) }
    return batches
  }

  /// The last records of a divisible decision, where they have to be one batch.
  public var tail: ArraySlice<MetadataChange> { self.records.suffix(self.isDivisible ? self.atomicTail : 0) }

  /// Two batches in place of the one with these `records`, for a log that does not take so many bytes at once; nil if it has to stay whole.
  public func divide(_ range: Range<Int>) -> [[MetadataChange]]? {
    let cut = min(range.lowerBound + range.count / 2, self.records.count - self.atomicTail)
    guard self.isDivisible, cut > range.lowerBound else { return nil }
    return [Array(self.records[range.lowerBound..<cut]), Array(self.records[cut..<range.upperBound])]
  }
}

/// The names of configs that decide over partitions.
enum ControllerConfig {
  static let minInSyncReplicas = "min.insync.replicas"
  static let uncleanLeaderElection = "unclean.leader.election.enable"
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
