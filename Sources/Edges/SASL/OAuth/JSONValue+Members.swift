import JSON

extension JSONValue {
  func text(_ name: String) -> String? { if case .string(let text) = self[name] { text } else { nil } }

  func base64(_ name: String) -> [UInt8]? { self.text(name).flatMap(Text.bytes(base64:)) }

  /// A string, or the strings of an array.
  func texts(_ name: String) -> [String] {
    guard case .array(let values) = self[name] else { return self.text(name).map { [$0] } ?? [] }
    return values.compactMap { if case .string(let text) = $0 { text } else { nil } }
  }

  /// A finite number, clamped so that it converts to `Int` and `Duration`.
  func seconds(_ name: String) -> Double? {
    var value = Double.nan
    if case .integer(let integer) = self[name] { value = Double(integer) }
    if case .number(let number) = self[name] { value = number }
    return value.isFinite ? min(max(value, -1e12), 1e12) : nil
  }
}
