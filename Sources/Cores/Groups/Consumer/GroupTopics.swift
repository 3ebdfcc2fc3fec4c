import AccessControl
import Model

/// A topic as groups need to know it.
public struct GroupTopic: Hashable, Sendable {
  public var id: KafkaUUID
  public var partitionCount: Int32
  public init(id: KafkaUUID, partitionCount: Int32) { (self.id, self.partitionCount) = (id, partitionCount) }
}

/// The cluster's topics at one moment, and what is set for single groups.
public protocol GroupTopics: Sendable {
  subscript(_ name: String) -> GroupTopic? { get }
  /// In their order.
  var names: [String] { get }
  /// Another one whenever there may be other topics, or more partitions of them.
  var edition: Int64 { get }
  /// How long a member may be silent in a group whose coordinator assigns; nil: as long as in any.
  func sessionTimeout(ofGroup name: String) -> Duration?
  func sessionTimeout(ofShareGroup name: String) -> Duration?
  /// 0 unless a mirror copies the topic.
  func copyEpoch(of topicID: KafkaUUID) -> Int32
  /// For each partition, the racks of its replicas or only that of its leader.
  func racks(of topicID: KafkaUUID, leadersOnly: Bool) -> [[String]]
  var hasAuthorizer: Bool { get }
  /// Whether a pattern subscription of `subject` may include the topic. A change needs a new `edition`.
  func isVisible(_ name: String, to subject: AclSubject) -> Bool
}

extension GroupTopics {
  public func sessionTimeout(ofGroup name: String) -> Duration? { nil }
  public func sessionTimeout(ofShareGroup name: String) -> Duration? { nil }
  public func copyEpoch(of topicID: KafkaUUID) -> Int32 { 0 }
  public func racks(of topicID: KafkaUUID, leadersOnly: Bool) -> [[String]] { [] }
  public var hasAuthorizer: Bool { false }
  public func isVisible(_ name: String, to subject: AclSubject) -> Bool { true }
}

/// Before anything is known.
struct NoTopics: GroupTopics {
  subscript(_ name: String) -> GroupTopic? { nil }
  var names: [String] { [] }
  var edition: Int64 { -1 }
}
