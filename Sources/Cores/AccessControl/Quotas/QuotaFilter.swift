import Model

/// Selects entities for DescribeClientQuotas.
public struct QuotaFilter: Sendable, Hashable {
  public enum Match: Sendable, Hashable {
    case exact(QuotaEntity.Name)
    /// Any name, and the default.
    case any
  }

  public var conditions: [QuotaEntityType: Match]
  /// Excludes entities that have a type which the filter does not mention.
  public var isStrict: Bool

  public init(_ conditions: [QuotaEntityType: Match] = [:], isStrict: Bool = false) {
    (self.conditions, self.isStrict) = (conditions, isStrict)
  }

  /// Validates the filter of a request.
  public init(components: [(type: String, matchType: Int8, match: String?)], isStrict: Bool) throws(ApiError) {
    self.init(isStrict: isStrict)
    for (name, matchType, match) in components {
      guard let type = QuotaEntityType(rawValue: name) else {
        throw QuotaEntity.unknownType(name, code: name.isEmpty ? .invalidRequest : .unsupportedVersion)
      }
      if self.conditions[type] != nil { throw ApiError(.invalidRequest, "The quota filter has more than one \(name).") }
      switch (matchType, match) {
      case (0, let text?): self.conditions[type] = .exact(.init(type == .ip ? QuotaAddress.canonical(text) ?? text : text))
      case (1, nil): self.conditions[type] = .exact(.default)
      case (2, nil): self.conditions[type] = .any
      case (0, nil): throw ApiError(.invalidRequest, "An exact match of \(name) needs a name.")
      case (1...2, _): throw ApiError(.invalidRequest, "Only an exact match of \(name) can have a name.")
      default: throw ApiError(.invalidRequest, "The quota filter has the unknown match type \(matchType).")
      }
    }
    if self.conditions[.ip] != nil, self.conditions.count > 1 { throw QuotaEntity.mixedTypes }
  }

  /// The filter as a request carries it.
  public var components: [(type: String, matchType: Int8, match: String?)] {
    QuotaEntityType.allCases.compactMap { type in
      switch self.conditions[type] {
      case nil: nil
      case .exact(let name)?: (type.rawValue, name == .default ? 1 : 0, name.text)
      case .any?: (type.rawValue, 2, nil)
      }
    }
  }

  public func matches(_ entity: QuotaEntity) -> Bool {
    QuotaEntityType.allCases.allSatisfy { type in
      switch self.conditions[type] {
      case nil: !self.isStrict || entity[type] == nil
      case .exact(let name)?: entity[type] == name
      case .any?: entity[type] != nil
      }
    }
  }
}
