import HashTreeCollections
import Model

/// The cluster's ACLs, indexed by principal and then by pattern.
///
/// Copies share their storage, and a change copies only the path to what it changes. Two indexes with the same ACLs are equal in every
/// field, whatever their history.
public struct AclIndex: Sendable, Hashable {
  public struct Entry: Sendable, Hashable {
    /// The ID of the ACL's metadata record.
    public let id: KafkaUUID
    public let binding: AclBinding
  }

  private static let everyone: Principal = Principal(user: "*")

  private var bindings: TreeDictionary<KafkaUUID, AclBinding> = [:]
  private var tables: TreeDictionary<Principal, AclRuleTable> = [:]
  /// The number of ACLs with each pattern.
  private var patterns: TreeDictionary<AclPattern, Int> = [:]
  /// One placeholder rule for each key of `patterns`.
  private var coverage: AclRuleTable = AclRuleTable()
  var mutant: AclMutant?

  public init() {}

  /// For ACLs that come without IDs, as in a DescribeAcls response.
  public init(_ bindings: [AclBinding]) {
    for (number, binding) in bindings.enumerated() { self.insert(binding, id: KafkaUUID(high: 1, low: UInt64(number))) }
  }

  public var count: Int { self.bindings.count }
  public var isEmpty: Bool { self.bindings.isEmpty }
  public subscript(id: KafkaUUID) -> AclBinding? { self.bindings[id] }
  public func contains(_ binding: AclBinding) -> Bool { self.tables[binding.principal]?.contains(binding) ?? false }

  /// Returns false, and changes nothing, if the ID or the binding is already present.
  @discardableResult
  public mutating func insert(_ binding: AclBinding, id: KafkaUUID) -> Bool {
    guard self.bindings[id] == nil, !self.contains(binding) else { return false }
    self.bindings[id] = binding
    self.tables[binding.principal, default: AclRuleTable()].insert(binding, id: id)
    if self.patterns[binding.pattern] == nil { self.coverage.insert(Self.placeholder(binding.pattern), id: .zero) }
    self.patterns[binding.pattern, default: 0] += 1
    return true
  }

  @discardableResult
  public mutating func remove(id: KafkaUUID) -> AclBinding? {
    guard let binding = self.bindings.removeValue(forKey: id) else { return nil }
    self.tables[binding.principal, default: AclRuleTable()].remove(binding, mutant: self.mutant)
    if self.tables[binding.principal]?.buckets.isEmpty == true { self.tables[binding.principal] = nil }
    self.patterns[binding.pattern, default: 0] -= 1
    if self.patterns[binding.pattern] == 0 || AclMutant.removalUncoversResource.isEnabled(self.mutant) {
      self.patterns[binding.pattern] = nil
      self.coverage.remove(Self.placeholder(binding.pattern), mutant: nil)
    }
    return binding
  }

  private static func placeholder(_ pattern: AclPattern) -> AclBinding {
    AclBinding(pattern: pattern, principal: Self.everyone, operation: .all, permission: .deny)
  }

  /// Ordered by pattern, then principal.
  public func matching(_ filter: AclFilter) -> [Entry] {
    var examinedCount = 0
    return self.matching(filter, examinedCount: &examinedCount)
  }

  /// Also adds the number of ACLs that it examined to `examinedCount`. A filter without a principal examines all of them.
  public func matching(_ filter: AclFilter, examinedCount: inout Int) -> [Entry] {
    var found: [Entry] = []
    func examine(_ id: KafkaUUID, _ binding: AclBinding) {
      examinedCount += 1
      if filter.matches(binding) { found.append(Entry(id: id, binding: binding)) }
    }
    if let text = filter.principal {
      guard let principal = Principal(parsing: text), let table = self.tables[principal] else { return [] }
      if let type = filter.resourceType, let name = filter.name, filter.patternMatch != .match {
        for rule in table.bucket(of: AclPattern(type, name)) { examine(rule.id, rule.binding) }
      } else {
        for rule in table.buckets.values.joined() { examine(rule.id, rule.binding) }
      }
    } else {
      for (id, binding) in self.bindings { examine(id, binding) }
    }
    return found.sorted { $0.binding < $1.binding }
  }

  /// Whether an ACL of any principal covers the resource.
  public func covers(_ type: AclResourceType, _ name: String) -> Bool {
    var isCovered = false
    self.coverage.forEachRule(covering: type, name) { _ in isCovered = true }
    return isCovered
  }

  /// Visits the rules for `User:*`, then the principal's own.
  func forEachTable(of principal: Principal, _ body: (AclRuleTable) -> Void) {
    if let table = self.tables[Self.everyone], !AclMutant.wildcardPrincipalIsIgnored.isEnabled(self.mutant) { body(table) }
    if let table = self.tables[principal] { body(table) }
  }
}
