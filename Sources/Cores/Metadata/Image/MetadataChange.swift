import AccessControl
import Model

/// One record of the metadata log in Apus' own terms. The Controller translates to and from Kafka's stored records.
public enum MetadataChange: Sendable, Hashable {
  case topic(name: String, id: KafkaUUID)
  case partition(TopicIDPartition, PartitionImage)
  case partitionChange(TopicIDPartition, PartitionChange)
  case removeTopic(id: KafkaUUID)
  case registerBroker(BrokerRegistration)
  case registerController(ControllerRegistration)
  case unregisterBroker(NodeID, epoch: BrokerEpoch)
  case unregisterController(NodeID)
  case brokerRegistrationChange(BrokerRegistrationChange)
  case fenceBroker(NodeID, epoch: BrokerEpoch)
  case unfenceBroker(NodeID, epoch: BrokerEpoch)
  /// A nil value removes the config.
  case config(ConfigResource, name: String, value: String?)
  case featureLevel(name: String, level: Int16)
  /// Producer ids below `next` have been given out.
  case producerIDs(broker: NodeID, epoch: BrokerEpoch, next: ProducerID)
  /// Empties the ELR and the last known ELR of every partition of one topic, or of all topics if the name is nil.
  case clearEligibleLeaderReplicas(topicName: String?)
  /// Stored in tagged fields of a NoOpRecord, which older nodes and Kafka skip.
  case receipt(RequestReceipt)
  /// Also stored in a NoOpRecord.
  case leaderRestriction(LeaderRestriction)
  indirect case security(SecurityChange)
  indirect case kafka(KafkaChange)
  /// Stored in a NoOpRecord.
  indirect case mirror(MirrorChange)
  /// Stored in a NoOpRecord. It is appended to the history.
  indirect case bucket(BucketHistory)
  case noOp
}

/// What changes of a partition; nil leaves a field as it is.
public struct PartitionChange: Sendable, Hashable {
  public var inSyncReplicas: [NodeID]?
  /// Setting it begins a new leader epoch. `.none`: nobody leads.
  public var leader: NodeID?
  public var assignedReplicas: [NodeID]?
  public var removingReplicas: [NodeID]?
  public var addingReplicas: [NodeID]?
  public var leaderRecoveryState: PartitionImage.LeaderRecoveryState?
  public var directories: [KafkaUUID]?
  public var eligibleLeaderReplicas: [NodeID]?
  public var lastKnownEligibleLeaderReplicas: [NodeID]?
  public var unconfirmedReplicas: [NodeID]?
  public var suspectReplicas: [NodeID]?
  /// Applies only with a leader that may lack committed records.
  public var electedLogStart: Offset = .zero
  public var targetReplicationFactor: Int16?
  /// Says nothing about the partition itself: it goes along with the change.
  public var reason: PartitionChangeReason = .unspecified
  /// The measurement behind `slowBroker` and `loadBalance`.
  public var cause: MoveCause?
  public init() {}

  /// Whether nothing of the partition would be changed but its epoch.
  public var isEmpty: Bool {
    var same = PartitionChange()
    (same.reason, same.cause) = (self.reason, self.cause)
    return self == same
  }
}

/// What changes of a broker's registration without a new incarnation; nil leaves a field as it is.
public struct BrokerRegistrationChange: Sendable, Hashable {
  public var nodeID: NodeID
  public var epoch: BrokerEpoch
  public var isFenced: Bool?
  /// The record can only say that a shutdown begins: it ends with a new registration.
  public var beginsControlledShutdown = false
  public var logDirectories: [KafkaUUID]?
  public var directoryGenerations: [DirectoryGeneration]?
  public var cordonedDirectories: [KafkaUUID]?
  public var floating: AddressPlacement?
  /// Why it is fenced: explains the change and is no part of what is.
  public var cause: FencingCause?
  public init(_ nodeID: NodeID, epoch: BrokerEpoch) { (self.nodeID, self.epoch) = (nodeID, epoch) }

  /// A cause alone changes nothing. It precedes the slices in which several brokers are fenced together.
  var announcesFencing: Bool { self.cause != nil && self.isFenced == nil }
}

/// What a config is set on, with the numbers of Kafka's `ConfigResource.Type`.
public struct ConfigResource: Sendable, Hashable, Comparable, CustomStringConvertible {
  public enum Kind: Int8, Sendable, Hashable {
    case topic = 2, broker = 4, brokerLogger = 8, clientMetrics = 16, group = 32

    /// The resource type as error messages spell it.
    var displayName: String {
      switch self {
      case .topic: "topic"
      case .broker: "broker"
      case .brokerLogger: "broker-logger"
      case .clientMetrics: "client-metrics"
      case .group: "group"
      }
    }
  }
  public var kind: Kind
  /// A topic's name, a broker's id, or empty for the default of all brokers.
  public var name: String
  public init(_ kind: Kind, _ name: String) { (self.kind, self.name) = (kind, name) }

  public static func topic(_ name: String) -> ConfigResource { ConfigResource(.topic, name) }
  public static func broker(_ id: NodeID) -> ConfigResource { ConfigResource(.broker, String(id.rawValue)) }
  public static let defaultBroker = ConfigResource(.broker, "")

  public var description: String { "\(self.kind.displayName) \(self.name.isEmpty ? "<default>" : self.name)" }

  /// Group IDs are compared by their bytes, as ACLs and coordinators compare them.
  public static func == (a: ConfigResource, b: ConfigResource) -> Bool {
    a.kind == b.kind && (a.kind == .group ? ExactName(a.name) == ExactName(b.name) : a.name == b.name)
  }

  public static func < (a: ConfigResource, b: ConfigResource) -> Bool {
    a.kind == .group && b.kind == .group ? ExactName(a.name) < ExactName(b.name) : (a.kind.rawValue, a.name) < (b.kind.rawValue, b.name)
  }
}
