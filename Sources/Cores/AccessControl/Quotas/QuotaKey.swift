import Model

/// What a quota limits. The raw value is its name in requests and metadata records.
public enum QuotaKey: String, Sendable, Hashable, CaseIterable {
  case producerByteRate = "producer_byte_rate"
  case consumerByteRate = "consumer_byte_rate"
  case requestPercentage = "request_percentage"
  case controllerMutationRate = "controller_mutation_rate"
  case connectionCreationRate = "connection_creation_rate"

  /// Checks that `entity` can have the quota `name` with `value`.
  public init(validating name: String, value: Double, for entity: QuotaEntity) throws(ApiError) {
    let allowed = Self.allCases.filter { ($0 == .connectionCreationRate) == (entity.ip != nil) }
    guard let key = Self(rawValue: name), allowed.contains(key) else {
      let names = allowed.map { $0.rawValue }.joined(separator: ", ")
      throw ApiError(.invalidRequest, "\(quotedForQuotaError(name)) is not a quota of this entity type. Valid quotas: \(names).")
    }
    guard value.isFinite, value > 0 else { throw ApiError(.invalidRequest, "\(name) must be a finite number above 0, not \(value).") }
    if let max = key.integerMax {
      guard value >= 1, value <= Double(max), value - value.rounded(.down) <= 1e-6 else {
        throw ApiError(.invalidRequest, "\(name) must be a whole number from 1 to \(max), not \(value).")
      }
    }
    self = key
  }

  /// Nil if the value may be a fraction.
  private var integerMax: Int64? {
    switch self {
    case .producerByteRate, .consumerByteRate: .max
    case .connectionCreationRate: Int64(Int32.max)
    case .requestPercentage, .controllerMutationRate: nil
    }
  }
}

/// Escapes and shortens a client's text, so that the error message fits into a response.
func quotedForQuotaError(_ text: String) -> String { String(text.unicodeScalars.prefix(100)).debugDescription }
