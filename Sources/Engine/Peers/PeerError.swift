import Environment
import Model
import Wire

/// Why a request to another node has no answer. Whether the other node acted on it is not known, except for `unsupported`.
public enum PeerError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The connection could not be made, or ended while the request waited.
  case disconnected(LinkFailure)
  /// No answer came in time. If the request was sent, the connection was closed: a late answer could be taken for another.
  case timedOut
  /// The other node does not speak any version of the request that this one does.
  case unsupported(ApiKey)
  /// The other node refused to say which versions it speaks.
  case refusedVersions(ErrorCode)
  /// The answer could not be read.
  case malformed(WireError)

  public var description: String {
    switch self {
    case .disconnected(let failure): "\(failure)"
    case .timedOut: "request timed out"
    case .unsupported(let key): "no common version of \(key.name)"
    case .refusedVersions(let code): "ApiVersions failed with \(code)"
    case .malformed(let error): "cannot parse the response: \(error)"
    }
  }
}
