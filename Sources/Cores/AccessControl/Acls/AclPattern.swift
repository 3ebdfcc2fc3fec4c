/// The resources that an ACL applies to. Names are compared by their bytes.
public struct AclPattern: Sendable, Hashable, Comparable, CustomStringConvertible {
  public static let cluster: AclPattern = AclPattern(.cluster, AclResourceType.clusterName)

  public var resourceType: AclResourceType
  public var patternType: AclPatternType
  public var name: String

  public init(_ resourceType: AclResourceType, _ name: String, _ patternType: AclPatternType = .literal) {
    (self.resourceType, self.name, self.patternType) = (resourceType, name, patternType)
  }

  /// Only the literal name `*` is a wildcard. As a prefix, `*` is an ordinary character.
  public var isWildcard: Bool { self.patternType == .literal && self.name == "*" }

  public func covers(_ type: AclResourceType, _ name: String) -> Bool {
    guard type == self.resourceType else { return false }
    return self.patternType == .prefixed
      ? name.utf8.starts(with: self.name.utf8) : self.isWildcard || ExactName(name) == ExactName(self.name)
  }

  public var description: String { "\(self.resourceType.name):\(self.patternType.name):\(self.name)" }

  private var key: (Int8, ExactName, Int8) { (self.resourceType.rawValue, ExactName(self.name), self.patternType.rawValue) }
  public static func == (left: AclPattern, right: AclPattern) -> Bool { left.key == right.key }
  public static func < (left: AclPattern, right: AclPattern) -> Bool { left.key < right.key }
}
