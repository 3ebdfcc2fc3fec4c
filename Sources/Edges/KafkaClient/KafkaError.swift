import AccessControl
import Model
import Wire

/// What went wrong, in a form a program can act on, and a sentence for the person who reads it.
public struct KafkaError: Error, Hashable, Sendable, CustomStringConvertible {
  public enum Kind: Hashable, Sendable {
    /// The broker refused: Kafka's numeric error code and its name, such as 3 and `UNKNOWN_TOPIC_OR_PARTITION`.
    case broker(code: Int16, name: String)
    /// No connection, or it broke while an answer was due: whether the broker acted on the request is unknown.
    case connection
    /// No answer within the time allowed. Whether the broker acted on the request is unknown.
    case timeout
    /// The broker does not speak any version of the request that this client speaks.
    case unsupportedVersion
    /// The broker's bytes do not follow the protocol, or a record batch is corrupt.
    case malformed
    /// The caller asked for what cannot be done: a bad configuration, a record beyond the limits, an unknown partition.
    case invalidArgument
    /// The producer, consumer or admin client has been closed.
    case closed
    /// The task that waited was cancelled.
    case cancelled
  }

  public var kind: Kind
  /// What, why and what next.
  public var message: String
  private var isTLSFailure: Bool = false
  /// The client stopped waiting for a broker because the cluster has replaced it.
  private(set) var isAbandonment: Bool = false

  public init(_ kind: Kind, _ message: String) { (self.kind, self.message) = (kind, message) }

  public var description: String {
    if case .broker(_, let name) = self.kind { return self.message.isEmpty ? name : "\(name): \(self.message)" }
    return self.message
  }

  /// True if the same request may succeed later, without anybody changing it.
  public var isRetriable: Bool {
    switch self.kind {
    case .broker(let code, _): ErrorCode(rawValue: code)?.isRetriable ?? false
    case .connection, .timeout: true
    case .unsupportedVersion, .malformed, .invalidArgument, .closed, .cancelled: false
    }
  }

  /// The broker's error code, if a broker refused.
  public var code: ErrorCode? {
    if case .broker(let code, _) = self.kind { ErrorCode(rawValue: code) ?? .unknownServerError } else { nil }
  }

  /// True if the TLS handshake or the SASL login was rejected. The client does not retry these.
  public var isAuthenticationFailure: Bool {
    self.isTLSFailure || [.saslAuthenticationFailed, .unsupportedSaslMechanism, .illegalSaslState].contains(self.code)
  }

  /// True if the principal lacks a permission.
  public var isAuthorizationFailure: Bool { self.code?.deniedResource != nil }

  /// True for what a client sees between the loss of a leader or coordinator and its successor's first response.
  var isFailover: Bool {
    switch self.code {
    case .leaderNotAvailable, .notLeaderOrFollower, .fencedLeaderEpoch, .unknownLeaderEpoch, .offsetNotAvailable, .notController,
      .notCoordinator, .coordinatorNotAvailable, .coordinatorLoadInProgress, .concurrentTransactions:
      true
    default: self.kind == .connection
    }
  }

  static func abandoned(_ address: BrokerAddress) -> KafkaError {
    var error = KafkaError(.connection, "\(address) is not responding, and the cluster has failed over")
    error.isAbandonment = true
    return error
  }

  package static func tlsFailure(_ message: String, kind: Kind = .invalidArgument) -> KafkaError {
    var error = KafkaError(kind, message)
    error.isTLSFailure = true
    return error
  }

  /// A broker's error. If it is a denial, the message names `operation` as the missing permission.
  package init(_ code: ErrorCode, _ message: String? = nil, about subject: String, needs operation: AclOperation) {
    let denial = code.deniedResource.map { "\(subject): not authorized: requires \(operation.name) on the \($0)" }
    self.init(code, denial ?? message, about: subject)
  }

  /// The refusal of a broker: `code` with the broker's own message, or a sentence of ours about `subject`.
  public init(_ code: ErrorCode, _ message: String? = nil, about subject: String = "") {
    let text = message ?? (subject.isEmpty ? "" : "\(subject): \(code.explanation)")
    self.init(.broker(code: code.rawValue, name: code.description), text)
  }

  public static func malformedAnswer(_ error: WireError, from address: String) -> KafkaError {
    KafkaError(.malformed, "cannot decode the response from \(address): \(error)")
  }

  /// Any error that came up from an event loop, in this type.
  public init(wrapping error: any Error) {
    switch error {
    case let error as KafkaError: self = error
    case is CancellationError: self.init(.cancelled, "the waiting task was cancelled")
    default: self.init(.connection, "\(error)")
    }
  }
}

extension ErrorCode {
  /// The type of resource that an authorization error is about.
  fileprivate var deniedResource: String? {
    switch self {
    case .topicAuthorizationFailed: "topic"
    case .groupAuthorizationFailed: "group"
    case .clusterAuthorizationFailed: "cluster"
    case .transactionalIdAuthorizationFailed: "transactional id"
    case .delegationTokenAuthorizationFailed: "user"
    default: nil
    }
  }

  /// What the code means to the person at the other end, and what to do, for those that people meet.
  var explanation: String {
    switch self {
    case .unknownTopicOrPartition: "no such topic or partition; create it first (`apus topic create`) or check the name"
    case .unknownTopicId: "the topic was deleted, or the broker does not know it yet"
    case .topicAlreadyExists: "a topic of that name already exists"
    case .leaderNotAvailable: "the partition has no leader at the moment; try again"
    case .notLeaderOrFollower: "the broker is no longer the partition leader; the client refreshes its metadata"
    case .invalidTopicException: "invalid topic name: use 1 to 249 characters from a-z A-Z 0-9 . _ - and not . or .."
    case .messageTooLarge: "the batch exceeds the broker's size limit; raise message.max.bytes (or the topic's max.message.bytes)"
    case .recordListTooLarge: "the batch is larger than a segment of the topic; raise segment.bytes"
    case .notEnoughReplicas: "the ISR size is below min.insync.replicas, or its racks are below min.insync.racks"
    case .notEnoughReplicasAfterAppend: "written, but to fewer replicas than min.insync.replicas or min.insync.racks requires"
    case .offsetOutOfRange: "the offset is before the partition's first record or after its end"
    case .topicAuthorizationFailed, .clusterAuthorizationFailed, .groupAuthorizationFailed, .transactionalIdAuthorizationFailed:
      "not authorized"
    case .securityDisabled: "the cluster has no authorizer; set authorizer.class.name"
    case .throttlingQuotaExceeded: "the controller_mutation_rate quota is exceeded; try again later"
    case .requestTimedOut: "the request timed out on the broker"
    case .corruptMessage: "the records are corrupt, on the broker's disk or in transit"
    case .unsupportedCompressionType: "the broker does not support this compression type"
    case .policyViolation: "the cluster's policy does not allow it"
    case .invalidReplicationFactor: "the replication factor must be between 1 and the number of brokers"
    case .invalidPartitions: "invalid partition count; the count can only increase"
    case .invalidRecordState: "the member no longer holds the record: its lock expired, or it was acknowledged before"
    case .nonEmptyGroup: "the group still has members"
    case .kafkaStorageError: "the broker's disk failed"
    default: "rejected by the broker"
    }
  }
}
