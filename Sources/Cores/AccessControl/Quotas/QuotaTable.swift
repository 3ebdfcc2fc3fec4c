import HashTreeCollections
import Model

/// A quota as it applies to one client.
public struct ResolvedQuota: Sendable, Hashable {
  public let key: QuotaKey
  public let value: Double
  /// The entity on which the quota is set.
  public let rule: QuotaEntity
  /// `rule` with the client's names in place of its defaults. Clients with the same account share the quota.
  public let account: QuotaEntity
}

/// The quotas of a cluster. Copies share their storage.
public struct QuotaTable: Sendable, Hashable {
  public struct Entry: Sendable {
    public let entity: QuotaEntity
    /// In the order of `QuotaKey.allCases`.
    public let values: [(key: QuotaKey, value: Double)]
  }

  /// Invariant: no inner dictionary is empty.
  private var quotas: [QuotaKey: TreeDictionary<QuotaEntity, Double>] = [:]

  public init() {}

  public var isEmpty: Bool { self.quotas.isEmpty }
  /// The number of values, which is the number of records in a snapshot.
  public var count: Int { QuotaKey.allCases.reduce(0) { $0 + (self.quotas[$1]?.count ?? 0) } }
  public func contains(_ key: QuotaKey) -> Bool { self.quotas[key] != nil }

  /// Setting nil removes the quota. So does a value that is not a finite number above 0.
  public subscript(entity: QuotaEntity, key: QuotaKey) -> Double? {
    get { self.quotas[key]?[entity] }
    set {
      self.quotas[key, default: [:]][entity] = newValue.flatMap { $0.isFinite && $0 > 0 ? $0 : nil }
      if self.quotas[key]?.isEmpty == true { self.quotas[key] = nil }
    }
  }

  /// Sorted by entity.
  public func entries(matching filter: QuotaFilter = QuotaFilter()) -> [Entry] {
    Set(self.quotas.values.flatMap { $0.keys.filter(filter.matches) }).sorted().map { entity in
      Entry(entity: entity, values: QuotaKey.allCases.compactMap { key in self[entity, key].map { (key, $0) } })
    }
  }

  /// Validates one entry of AlterClientQuotas and returns the operations that change something. A nil value removes the quota.
  public func changes(
    for entity: QuotaEntity, operations: [(key: String, value: Double?)]
  ) throws(ApiError) -> [(key: QuotaKey, value: Double?)] {
    var seen: Set<String> = []
    var changes: [(key: QuotaKey, value: Double?)] = []
    for (name, value) in operations {
      guard seen.insert(name).inserted else { throw ApiError(.invalidRequest, "The quota \(quotedForQuotaError(name)) is given twice.") }
      // As in Kafka, removing an unknown quota succeeds.
      let key: QuotaKey? = if let value { try QuotaKey(validating: name, value: value, for: entity) } else { QuotaKey(rawValue: name) }
      if let key, self[entity, key] != value { changes.append((key, value)) }
    }
    return changes
  }

  /// The most specific quota. A name precedes the default, which precedes an absent part; the user is compared before the client ID.
  public func resolve(_ key: QuotaKey, user: String, clientID: String) -> ResolvedQuota? {
    guard let quotas = self.quotas[key] else { return nil }
    let (user, clientID) = (QuotaEntity.Name(user), QuotaEntity.Name(clientID))
    for userPart in [user, .default, nil] {
      for clientPart in [clientID, .default, nil] {
        let rule = QuotaEntity(user: userPart, clientID: clientPart)
        guard let value = quotas[rule] else { continue }
        let account = QuotaEntity(user: userPart == nil ? nil : user, clientID: clientPart == nil ? nil : clientID)
        return ResolvedQuota(key: key, value: value, rule: rule, account: account)
      }
    }
    return nil
  }

  /// The `connection_creation_rate` of an address.
  public func resolve(address: String) -> ResolvedQuota? {
    guard let quotas = self.quotas[.connectionCreationRate] else { return nil }
    let account = QuotaEntity(ip: .init(QuotaAddress.canonical(address) ?? address))
    let rule = quotas[account] == nil ? QuotaEntity(ip: .default) : account
    return quotas[rule].map { ResolvedQuota(key: .connectionCreationRate, value: $0, rule: rule, account: account) }
  }
}
