/// A bad setting or a failed login. The text is one line and contains no secret.
public struct SASLError: Error, Hashable, CustomStringConvertible {
  public var description: String
  /// The credentials were not rejected, so another attempt may succeed.
  public var isRetriable: Bool
  /// The existing user whose password was wrong.
  var claimedUser: String?

  public init(_ description: String, isRetriable: Bool = false) { (self.description, self.isRetriable) = (description, isRetriable) }
}
