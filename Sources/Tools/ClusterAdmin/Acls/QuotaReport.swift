import AccessControl
import CommandSupport
import JSON

/// Quotas as users write and read them.
package enum QuotaReport {
  /// A byte rate may have a unit.
  package static func value(_ text: String, of key: QuotaKey, for entity: QuotaEntity) throws(CommandFailure) -> Double {
    let size: ByteCountArgument? = key == .producerByteRate || key == .consumerByteRate ? ByteCountArgument(exactly: text) : nil
    guard let value = Double(text) ?? size.map({ Double($0.byteCount) }) else {
      throw CommandFailure("\(key.rawValue) must be a number, not '\(text)'.")
    }
    do { _ = try QuotaKey(validating: key.rawValue, value: value, for: entity) } catch { throw CommandFailure("\(error)") }
    return value
  }

  package static func json(_ value: Double) -> JSONValue { Int64(exactly: value).map(JSONValue.integer) ?? .number(value) }

  /// A null name is the default entity.
  package static func json(_ entity: QuotaEntity) -> JSONValue {
    .object(entity.components.map { ($0.type, $0.name.map(JSONValue.string) ?? .null) })
  }

  package static func json(_ entity: QuotaEntity, _ values: [QuotaKey: Double]) -> JSONValue {
    let quotas = QuotaKey.allCases.compactMap { key in values[key].map { (key.rawValue, Self.json($0)) } }
    return .object([("entity", Self.json(entity)), ("quotas", .object(quotas))])
  }
}
