import Model

/// Selects ACLs to describe or delete. A nil field matches every value. `User:*` and the host `*` match only themselves.
public struct AclFilter: Sendable, Hashable {
  public enum PatternMatch: Int8, AclCode {
    /// Patterns of either type with exactly this name.
    case any = 1
    /// Every pattern that covers a resource of this name.
    case match
    case literal, prefixed

    public var name: String { AclPatternType(rawValue: self.rawValue)?.name ?? (self == .any ? "ANY" : "MATCH") }
  }

  /// Kafka's code for a nil resource type, operation or permission.
  public static let anyCode: Int8 = 1

  public var resourceType: AclResourceType?
  public var name: String?
  public var patternMatch: PatternMatch
  public var principal: String?
  public var host: String?
  public var operation: AclOperation?
  public var permission: AclPermission?

  public init(
    resourceType: AclResourceType? = nil, name: String? = nil, patternMatch: PatternMatch = .any, principal: String? = nil,
    host: String? = nil, operation: AclOperation? = nil, permission: AclPermission? = nil
  ) {
    (self.resourceType, self.name, self.patternMatch) = (resourceType, name, patternMatch)
    (self.principal, self.host, self.operation, self.permission) = (principal, host, operation, permission)
  }

  /// Reads the fields of a request.
  public init(
    resourceType: Int8, name: String?, patternType: Int8, principal: String?, host: String?, operation: Int8, permission: Int8
  ) throws(ApiError) {
    self.init(name: name, patternMatch: try PatternMatch(code: patternType, field: "pattern type"), principal: principal, host: host)
    if resourceType != Self.anyCode { self.resourceType = try AclResourceType(code: resourceType, field: "resource type") }
    if operation != Self.anyCode { self.operation = try AclOperation(code: operation, field: "operation") }
    if permission != Self.anyCode { self.permission = try AclPermission(code: permission, field: "permission type") }
  }

  public func matches(_ binding: AclBinding) -> Bool {
    let pattern = binding.pattern
    if let type = self.resourceType, type != pattern.resourceType { return false }
    if let type = AclPatternType(rawValue: self.patternMatch.rawValue), type != pattern.patternType { return false }
    if let operation = self.operation, operation != binding.operation { return false }
    if let permission = self.permission, permission != binding.permission { return false }
    if let name = self.name {
      let isMatch = self.patternMatch == .match ? pattern.covers(pattern.resourceType, name) : ExactName(name) == ExactName(pattern.name)
      if !isMatch { return false }
    }
    if let host = self.host, ExactName(host) != ExactName(binding.host) { return false }
    return self.principal.map { Principal(parsing: $0) == binding.principal } ?? true
  }
}
