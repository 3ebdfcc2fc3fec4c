import Model

/// The raw value is the type's name in requests and metadata records.
public enum QuotaEntityType: String, Sendable, Hashable, CaseIterable {
  case user
  case clientID = "client-id"
  case ip
}

/// Whom a quota applies to: a user, a client ID, both, or an IP address. A nil part is not in the entity.
public struct QuotaEntity: Sendable, Hashable, Comparable, CustomStringConvertible {
  public enum Name: Sendable, Hashable, Comparable {
    /// Every name that has no quota of its own.
    case `default`
    case named(ExactName)

    /// Nil is the default, as in the protocol.
    public init(_ text: String?) { self = text.map { .named(ExactName($0)) } ?? .default }
    public var text: String? { if case .named(let name) = self { name.text } else { nil } }
  }

  public var user: Name?
  public var clientID: Name?
  public var ip: Name?

  public init(user: Name? = nil, clientID: Name? = nil, ip: Name? = nil) { (self.user, self.clientID, self.ip) = (user, clientID, ip) }

  /// Validates the entity of a request or a metadata record. An IP address is converted to its canonical spelling.
  public init(components: [(type: String, name: String?)]) throws(ApiError) {
    if components.isEmpty { throw ApiError(.invalidRequest, "The quota entity is empty. Name a user, a client-id or an ip.") }
    for (typeName, name) in components {
      guard let type = QuotaEntityType(rawValue: typeName) else { throw Self.unknownType(typeName, code: .invalidRequest) }
      if self[type] != nil { throw ApiError(.invalidRequest, "The quota entity has more than one \(typeName).") }
      if name?.isEmpty == true { throw ApiError(.invalidRequest, "The \(typeName) of a quota entity must not be empty.") }
      self[type] = Name(name)
    }
    if self.ip != nil, components.count > 1 { throw Self.mixedTypes }
    if let text = self.ip?.text {
      guard let address = QuotaAddress.canonical(text) else {
        throw ApiError(.invalidRequest, "\(quotedForQuotaError(text)) is not an IP address. Quotas do not accept host names.")
      }
      self.ip = Name(address)
    }
  }

  public subscript(type: QuotaEntityType) -> Name? {
    get {
      switch type {
      case .user: self.user
      case .clientID: self.clientID
      case .ip: self.ip
      }
    }
    set {
      switch type {
      case .user: self.user = newValue
      case .clientID: self.clientID = newValue
      case .ip: self.ip = newValue
      }
    }
  }

  /// The entity as requests and metadata records carry it.
  public var components: [(type: String, name: String?)] {
    QuotaEntityType.allCases.compactMap { type in self[type].map { (type.rawValue, $0.text) } }
  }

  /// For example `user=alice, client-id=<default>`. The names are not escaped.
  public var description: String { self.components.map { "\($0.type)=\($0.name ?? "<default>")" }.joined(separator: ", ") }

  public static func < (left: QuotaEntity, right: QuotaEntity) -> Bool {
    for type in [QuotaEntityType.ip, .user, .clientID] where left[type] != right[type] {
      guard let first = left[type], let second = right[type] else { return left[type] == nil }
      return first < second
    }
    return false
  }

  static var mixedTypes: ApiError { ApiError(.invalidRequest, "An ip cannot be combined with a user or a client-id.") }

  static func unknownType(_ name: String, code: ErrorCode) -> ApiError {
    ApiError(code, "Unknown quota entity type \(quotedForQuotaError(name)). Valid types: user, client-id, ip.")
  }
}
