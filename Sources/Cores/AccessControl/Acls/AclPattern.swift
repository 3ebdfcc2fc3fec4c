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
    // Spans are several times faster than iterating over a UTF8View.
    let (ownUTF8, otherUTF8) = (self.name.utf8, name.utf8)
    let own = ownUTF8.span
    let other = otherUTF8.span
    guard self.patternType == .prefixed ? own.count <= other.count : own.count == other.count else { return self.isWildcard }
    for index in own.indices where own[index] != other[index] { return self.isWildcard }
    return true
  }

  public var description: String { "\(self.resourceType.name):\(self.patternType.name):\(self.name)" }

  private var key: (Int8, ExactName, Int8) { (self.resourceType.rawValue, ExactName(self.name), self.patternType.rawValue) }
  public static func == (left: AclPattern, right: AclPattern) -> Bool { left.key == right.key }
  public static func < (left: AclPattern, right: AclPattern) -> Bool { left.key < right.key }
}
