import AccessControl
import Base
import Metadata
import Model
import Raft

/// Who acts on the metadata: the broker of this node. Calls come one at a time on the node's control line, with no lock held: the metadata
/// in the order of the log, and before the request that caused the change is answered.
public protocol MetadataListener: AnyObject, Sendable {
  /// `image` is committed; `delta` is what changed since the last call. The first call, when the node has caught up with the quorum, has
  /// everything.
  func metadataChanged(_ image: MetadataImage, _ delta: MetadataDelta)
  /// Something the operator should know.
  func controllerEvent(_ event: ControllerEvent)
  /// What is known of the quorum's leader changed.
  func quorumLeaderChanged(_ leader: QuorumLeader)
}

/// Who leads the quorum, as far as this node knows.
public struct QuorumLeader: Hashable, Sendable, CustomStringConvertible {
  /// Nil: nobody, or nobody that this node has heard of.
  public var node: NodeID?
  /// The quorum's; -1 before the first.
  public var epoch: LeaderEpoch
  public init(node: NodeID?, epoch: LeaderEpoch) { (self.node, self.epoch) = (node, epoch) }
  public var description: String { "\(self.node.map { "node \($0)" } ?? "none") in epoch \(self.epoch)" }
}

/// What an operator should hear of, once.
public enum ControllerEvent: Sendable {
  /// `renewed` stands for any new expiry time.
  public enum TokenChange: Sendable { case created, renewed, removed }

  /// The metadata is known as far as it was committed when this node joined the quorum. `recordCount`: of the log, behind the snapshot.
  indirect case loaded(recordCount: Int, image: MetadataImage)
  /// The metadata was taken from the leader's snapshot, as records before its end are not there any more.
  case snapshotLoaded(endOffset: Offset)
  /// The leader's snapshot is malformed. The log stays as it was, and behind, until a leader has a better one.
  case snapshotRefused(endOffset: Offset, reason: String)
  case snapshotTaken(endOffset: Offset, took: Duration)
  /// There is none, and the log grows until one succeeds.
  case snapshotFailed(MetadataLogError)
  /// What snapshots replaced takes up room until the next one.
  case cleanUpFailed(MetadataLogError)

  case quorumLeaderChanged(QuorumLeader)
  /// What this node's replica of the quorum decided: votes, elections, refusals.
  case quorum(RaftTrace)
  /// This node decides from now on. `took`: since it won the election.
  case becameActive(epoch: LeaderEpoch, took: Duration)
  /// This node decides no more; `unanswered` requests were refused with an outcome that is not known.
  case steppedDown(epoch: LeaderEpoch, unanswered: Int)

  // Told by the active controller alone, once they are committed.
  case controllerRegistered(NodeID, incarnationID: KafkaUUID)
  case brokerRegistered(NodeID, BrokerEpoch, incarnationID: KafkaUUID)
  /// `cause`: why the controller fenced it of its own accord; nil where the broker asked for it, by its registration or by shutting down.
  case brokerFenced(NodeID, BrokerEpoch, cause: FencingCause?)
  case brokerUnfenced(NodeID, BrokerEpoch)
  case brokerShutsDown(NodeID, BrokerEpoch)
  case brokerUnregistered(NodeID)
  /// `directories` is empty if the whole broker is demoted.
  case brokerDemoted(MoveCause, directories: [KafkaUUID])
  case demotionEnded(NodeID)
  case maintenanceChanged(NodeID, isEnabled: Bool)
  case decommissionChanged(NodeID, isEnabled: Bool)
  case cordonChanged(NodeID, count: Int)
  /// These brokers now report that they cannot connect to the broker.
  case reachabilityChanged(NodeID, from: [NodeID])
  /// This node is slow and resigns as the quorum's leader.
  case handingOver(reason: String)
  /// The leader or the ISR of a partition changed, it is new, or its move was sent to another broker.
  indirect case partitionChanged(TopicPartition, PartitionTransition)
  /// Nobody of those who might lead the partition, though not without loss, answered.
  case uncleanElectionGaveUp(TopicIDPartition)
  indirect case tokenChanged(DelegationToken, TokenChange)
  case initialUsersCreated(count: Int)
  case initialUsersDelayed(ApiError)
  /// A cluster that came from Kafka has ACLs, and this node has no authorizer.
  case aclsNotEnforced

  /// Changes wait to be committed, which is tried again and again.
  case commitDelayed(MetadataLogError)
  /// This node cannot go on: its metadata would be wrong. The process should end.
  case failed(ControllerLoadError)
}

extension ControllerEvent: CustomStringConvertible {
  public var description: String {
    switch self {
    case .loaded(let recordCount, let image):
      "metadata loaded: \(recordCount) records, \(image.topicCount) topics, \(image.partitionCount) partitions, offset \(image.offset)"
    case .snapshotLoaded(let end): "loaded the leader's metadata snapshot up to offset \(end)"
    case .snapshotRefused(let end, let reason):
      "rejected the active controller's snapshot up to offset \(end): \(reason). This node cannot catch up until there is a newer "
        + "snapshot or another active controller"
    case .snapshotTaken(let end, let took): "metadata snapshot up to offset \(end) written in \(took.wholeMilliseconds) ms"
    case .snapshotFailed(let error): "cannot write a metadata snapshot: \(error)"
    case .cleanUpFailed(let error): "cannot delete obsolete metadata segments or snapshots: \(error)"
    case .quorumLeaderChanged(let leader): "quorum leader: \(leader)"
    case .quorum(let trace): "quorum: \(trace)"
    case .becameActive(let epoch, let took): "became the active controller in epoch \(epoch) after \(took.wholeMilliseconds) ms"
    case .steppedDown(let epoch, let unanswered):
      "no longer the active controller of epoch \(epoch); the outcome of \(unanswered) pending requests is unknown"
    case .controllerRegistered(let id, let incarnation): "controller \(id) registered, incarnation \(incarnation)"
    case .brokerRegistered(let id, let epoch, let incarnation):
      "broker \(id) registered with epoch \(epoch), incarnation \(incarnation)"
    case .brokerFenced(let id, let epoch, let cause):
      switch cause {
      case .sessionEnded: "broker \(id) (epoch \(epoch)) fenced: no heartbeat within broker.session.timeout.ms"
      case .processDead: "broker \(id) (epoch \(epoch)) fenced: its process is dead"
      case .lateMetadata: "broker \(id) (epoch \(epoch)) fenced: its metadata stayed behind the controller's"
      case .ownWish: "broker \(id) (epoch \(epoch)) fenced at its own request"
      case .controlledShutdown: "broker \(id) (epoch \(epoch)) completed its controlled shutdown"
      case .directoriesFailed: "broker \(id) (epoch \(epoch)) fenced: all its log directories failed"
      case nil: "broker \(id) (epoch \(epoch)) fenced"
      }
    case .brokerUnfenced(let id, let epoch): "broker \(id) (epoch \(epoch)) unfenced"
    case .brokerShutsDown(let id, let epoch): "broker \(id) (epoch \(epoch)) is in controlled shutdown"
    case .brokerUnregistered(let id): "broker \(id) unregistered"
    case .brokerDemoted(let cause, let directories):
      "broker \(cause.nodeID) demoted\(directories.isEmpty ? "" : " for log directories \(directories)"): \(cause)"
    case .demotionEnded(let id): "broker \(id) is no longer demoted"
    case .maintenanceChanged(let id, let isEnabled): "broker \(id) \(isEnabled ? "entered" : "left") maintenance"
    case .decommissionChanged(let id, let isEnabled): "the decommission of broker \(id) \(isEnabled ? "began" : "was cancelled")"
    case .cordonChanged(let id, let count): "broker \(id) has \(count) cordoned log \(count == 1 ? "directory" : "directories")"
    case .reachabilityChanged(let id, from: []): "broker \(id) is no longer reported as unreachable"
    case .reachabilityChanged(let id, let from): "brokers \(from) cannot connect to broker \(id): other replicas lead its partitions"
    case .handingOver(let reason): "the active controller is slow and hands over: \(reason)"
    case .partitionChanged(let partition, let change):
      "\(partition): leader \(change.after.leader) in epoch \(change.after.leaderEpoch), ISR \(change.after.inSyncReplicas)"
        + " (\(change.reason))"
    case .uncleanElectionGaveUp(let partition): "\(partition): unclean leader election failed: no replica responded"
    case .tokenChanged(let token, let change): Self.text(token, change)
    case .initialUsersCreated(let count): "created \(count) initial SCRAM \(count == 1 ? "user" : "users") from the configuration"
    case .initialUsersDelayed(let error): "the initial SCRAM users are not created yet: \(error)"
    case .aclsNotEnforced: "the cluster has ACLs, but authorizer.class.name is not set: this node allows every request"
    case .commitDelayed(let error): "metadata commit delayed, retrying: \(error)"
    case .failed(let error): "fatal controller error: \(error)"
    }
  }

  /// A debug bundle finds user names by the word and the quotes before them.
  private static func text(_ token: DelegationToken, _ change: TokenChange) -> String {
    func user(_ principal: Principal) -> String { "user '\(principal.name.unicodeScalars.map { $0.escaped(asASCII: true) }.joined())'" }
    let subject = "delegation token \(token.id) of \(user(token.owner))"
    switch change {
    case .created: return "\(subject) created by \(user(token.requester)), expiry timestamp \(token.expiryTime)"
    case .renewed: return "\(subject) changed: expiry timestamp \(token.expiryTime)"
    case .removed: return "\(subject) removed"
    }
  }
}
