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

  public static func == (left: AclPattern, right: AclPattern) -> Bool { left.compared(to: right) == 0 }
  public static func < (left: AclPattern, right: AclPattern) -> Bool { left.compared(to: right) < 0 }

  /// Negative, zero or positive, in one pass over the names. DeleteAcls sorts up to 10,000 ACLs on the control thread.
  func compared(to pattern: AclPattern) -> Int {
    if self.resourceType != pattern.resourceType { return Int(self.resourceType.rawValue - pattern.resourceType.rawValue) }
    let (ownUTF8, otherUTF8) = (self.name.utf8, pattern.name.utf8)
    let own = ownUTF8.span
    let other = otherUTF8.span
    for index in 0..<min(own.count, other.count) where own[index] != other[index] { return Int(own[index]) - Int(other[index]) }
    return own.count != other.count ? own.count - other.count : Int(self.patternType.rawValue - pattern.patternType.rawValue)
  }
}
