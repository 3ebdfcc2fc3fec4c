import Model

/// Why a partition is not being copied.
public struct MirrorFault: Error, Hashable, Sendable, CustomStringConvertible {
  /// The raw values appear in JSON and metrics.
  public enum Kind: String, Sendable, CaseIterable {
    case sourceUnavailable = "source-unavailable"
    case localUnavailable = "local-unavailable"
    case loginRejected = "login-rejected"
    case notAuthorized = "not-authorized"
    case wrongCluster = "wrong-cluster"
    case topicMissing = "topic-missing"
    case topicRecreated = "topic-recreated"
    case diverged
    case recordsDeleted = "records-deleted"
    case invalidRecords = "invalid-records"
    /// The only kind with which copying goes on.
    case tombstonesMissed = "tombstones-missed"

    /// Whether it usually ends without an operator.
    public var isTransient: Bool { self == .sourceUnavailable || self == .localUnavailable }
  }

  public var kind: Kind
  public var description: String
  /// Truncating the copy here ends the fault.
  public var resyncOffset: Offset?
  /// The records below `resyncOffset` are then deleted too, and copied again.
  public var resyncEmptiesLog: Bool = false
  /// The source does not have the API.
  public var isUnsupported: Bool = false

  public init(_ kind: Kind, _ description: String, resyncOffset: Offset? = nil) {
    (self.kind, self.description, self.resyncOffset) = (kind, description, resyncOffset)
  }

  /// The source's error for one partition.
  public init(_ code: ErrorCode) {
    if code == .topicAuthorizationFailed {
      self.init(.notAuthorized, "the mirror's user lacks READ on the source topic")
    } else {
      self.init(.sourceUnavailable, "the source responded with \(code)")
    }
  }
}
