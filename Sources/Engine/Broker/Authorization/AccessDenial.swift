import AccessControl

/// An operation that a client was not allowed to perform. The client chose the resource name, so escape it before printing.
public struct AccessDenial: Hashable, Sendable {
  public var principal: Principal
  public var host: String
  public var listener: String
  public var api: String
  public var operation: String
  public var resourceType: String
  public var resourceName: String
  /// The number of further denials that exceeded the rate limit and have no event of their own.
  public var suppressedCount: Int = 0
}
