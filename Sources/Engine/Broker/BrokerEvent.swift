import ConfigCore
import Controller
import Environment
import Groups
import Model
import RemoteLog
import Replication
import Storage
import Transactions

/// Where the broker reports what it did. Called from any thread, at times with a lock held: it must be quick and must not call back.
public protocol BrokerEvents: Sendable {
  func record(_ event: BrokerEvent)
}

/// A state change worth explaining to the person who runs the broker, with its cause.
///
/// Indirect, because the flight recorder keeps thousands, and each would take the room of the largest.
public indirect enum BrokerEvent: Sendable {
  /// A log directory was opened; its partitions are being loaded.
  case logDirectoryOpened(path: String, partitionCount: Int, wasClosedCleanly: Bool)
  /// Something in a log directory was found or repaired.
  case storageNotice(StorageNotice)
  /// A log was not closed cleanly, and what may be torn of it was read again.
  case logRecovered(RecoveryReport)
  /// All partitions are loaded and the broker serves.
  case started(node: NodeID, clusterID: String, partitionCount: Int, took: Duration)
  case partitionCreated(TopicPartition, topicID: KafkaUUID)
  case partitionDeleted(TopicPartition, topicID: KafkaUUID)
  /// A directory of a partition that the metadata does not know. It is left as it is and not served.
  case strayPartition(path: String, reason: String)
  /// This broker leads the partition; its own epoch begins at `logEndOffset`.
  case becameLeader(TopicPartition, LeaderEpoch, logEndOffset: Offset, highWatermark: Offset)
  /// What a partition's replica tells of itself: changes of the in-sync replicas, whom it follows, what it cut.
  case replica(TopicPartition, ReplicationEvent)
  /// The fetch session with a broker that leads something for us was lost, and is opened anew.
  case fetchSessionLost(leader: NodeID, ErrorCode)
  /// This broker cannot connect to another one to replicate from it. Reported once per outage.
  case leaderUnreachable(NodeID, reason: String)
  case leaderReachable(NodeID)
  /// A broker fell silent, and the clients of so many connections will be prompted to refresh their metadata.
  case promptingClients(lost: NodeID, connectionCount: Int)
  /// Probes of another broker keep failing. Reported once per outage.
  case brokerUnreachable(NodeID, reason: String)
  /// The partition is not served. If it could not be opened because the disk refused, that is tried again; otherwise it stays so until
  /// the broker is started again.
  case partitionOffline(TopicPartition, cause: StorageError)
  /// A log directory could not be opened, or its disk failed, and with it all its partitions. The controller is told. If it was the last
  /// one, or has the metadata log, the process ends.
  case logDirectoryFailed(path: String, cause: StorageError)
  /// A log directory that the node last ran with is gone, empty or an old copy. One that lacked an intact roster counts as an old copy.
  case logDirectoryReplaced(path: String, isOldCopy: Bool, lackedRoster: Bool = false)
  /// A replica stays offline: its log is missing or outdated, and may have been the only complete copy.
  case replicaHeld(TopicPartition, node: NodeID, reason: String)
  /// An operator gave up the missing log of such a replica.
  case replicaGivenUp(TopicPartition, clientID: String?)
  /// The metadata log is empty, and this controller may only join an existing cluster.
  case awaitingExistingCluster(path: String)
  /// A disk has less room than `disk.reserve.bytes`, so that records are refused; or has enough again.
  case diskReserve(path: String, isShort: Bool, usableByteCount: Int64, reserve: Int64)
  /// A replica lies in another log directory now.
  case replicaMoved(TopicPartition, logDirectory: String)
  /// A partition that could not be opened has been opened after all.
  case partitionBackOnline(TopicPartition)
  /// A flush found no descriptor for its files and is tried again: said once until one succeeds.
  case flushDeferred(TopicPartition, cause: StorageError)
  /// The disk refused an append and the log is as before: said once until an append succeeds.
  case appendRefused(TopicPartition, cause: StorageError)
  /// A read that found no descriptor is said once until one succeeds.
  case readFailed(TopicPartition, Offset, cause: StorageError)
  /// The start of a log moved forward.
  case recordsDeleted(TopicPartition, logStartOffset: Offset, cause: DeletionCause)
  /// A log was compacted, or as much of it as the map of keys had room for.
  case compacted(TopicPartition, CompactionReport, took: Duration)
  /// A closed segment was compressed, or is left as it is because it would not have shrunk.
  case sealed(TopicPartition, SealingReport)
  /// A compaction or sealing that takes long has read so many bytes.
  case rewriting(TopicPartition, byteCount: Int64, of: Int64)
  /// The log is neither compacted nor sealed until the retry or, without one, the next start of the broker.
  case rewritingFailed(TopicPartition, cause: StorageError, retryAfter: Duration?)
  /// Stored bytes are not what was written. They are fetched from another replica.
  case damageFound(TopicPartition, [DamagedRange])
  /// All of it is as it was. The replica that had it is nil if nothing was lost.
  case damageRepaired(TopicPartition, [DamagedRange], from: NodeID?)
  /// No other replica had it: these offsets cannot be read. It is tried again.
  case damageRemains(TopicPartition, [DamagedRange], reason: String)
  /// Everything that this broker holds was read once.
  case scrubbed(byteCount: Int64, damageCount: Int, took: Duration)
  /// Something happened to a group that this broker coordinates.
  case group(GroupEvent)
  /// Something happened to a transaction that this broker coordinates.
  case transaction(TransactionEvent)
  /// This broker coordinates the groups or transactions of the partition from now on.
  case coordinatorLoaded(TopicPartition, recordCount: Int, took: Duration)
  /// They could not be read, which is tried again.
  case coordinatorNotLoaded(TopicPartition, reason: String)
  /// The state or the dead letters of a share partition cannot be written. At most once a minute for each.
  case shareGroupBlocked(group: String, TopicPartition, ApiError)
  /// A record of a group or transaction that cannot be understood. The others are served.
  case coordinatorRecordIgnored(TopicPartition, Offset, reason: String)
  case tiering(TieringEvent)
  /// A mirror or one of its partitions has a new problem. Nil: the partition is copied again.
  case mirror(String, TopicPartition?, problem: String?)
  case topicConfigChanged(topic: String)
  /// A client changes how much a logger says, until the process ends.
  case logLevelChanged(logger: String, LogLevel, clientID: String?)
  /// A topic has a config that cannot be used; it counts as not set.
  case topicConfigIgnored(topic: String, ConfigError)
  case checkpointFailed(logDirectory: String, cause: StorageError)
  /// Work in the background failed; it will be tried again.
  case backgroundWorkFailed(what: String, cause: StorageError)
  /// A connection is closed because of what it sent: once in a while for each host and API.
  case connectionRefused(client: ClientContext, clientID: String?, reason: String)
  /// Another node, or what takes itself for one, was refused: once in a while for each error. `isOrdinary`: that happens whenever leaders
  /// and incarnations change.
  case controlRequestRefused(client: ClientContext, node: NodeID, api: String, error: ErrorCode, isOrdinary: Bool)
  case accessDenied(AccessDenial)
  /// A setting of this broker has no effect in this cluster, or cannot be met.
  case configWarning(String)
  /// Of this node as a controller.
  case controllerRegistration(ControllerRegistrationEvent)
  /// The node has no quorum yet: too few of its controllers are there, or they take it for one of another cluster.
  /// `isNewcomer`: the node is a voter with an empty disk, which has to hear of all others first.
  case waitingForQuorum(node: NodeID, isNewcomer: Bool)
  case membership(BrokerLifecycleEvent)
  /// The controller knows this broker from now on, under this epoch.
  case registered(BrokerEpoch)
  /// The broker has left the cluster, or gave up waiting for its leave.
  case leftCluster(BrokerLeaving)
  /// The process cannot go on and should end.
  case failed(BrokerStartError)
  case controller(ControllerEvent)
  case metadataCloseFailed(MetadataLogError)
  case shutdownBegan
  case shutdownEnded(took: Duration)

  public enum DeletionCause: Sendable, Hashable {
    case retention
    case deleteRecords(clientID: String?)
  }
}
