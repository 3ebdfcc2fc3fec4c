import JSON

/// An exact decimal number: `digits` times ten to the power of `exponent`.
struct JSONSchemaNumber: Hashable, Comparable, CustomStringConvertible {
  private(set) var isNegative: Bool = false
  /// ASCII, without leading zeros. Empty for zero.
  private(set) var digits: [UInt8] = []
  private var exponent: Int = 0

  /// Nil if the value is not a number. With `keepsScale`, trailing zeros stay, and the result is only good for its text.
  init?(_ value: JSONValue, keepsScale: Bool = false) throws(SchemaError) {
    switch value {
    case .integer, .number, .numberText: break
    default: return nil
    }
    let bytes: [UInt8] = value.bytes
    let end: Int = bytes.firstIndex { $0 | 0x20 == UInt8(ascii: "e") } ?? bytes.count
    let power: Int32? = end == bytes.count ? 0 : Int32(String(decoding: bytes[(end + 1)...], as: UTF8.self))
    self.digits = Array(bytes[..<end].filter { (0x30...0x39).contains($0) }.drop { $0 == 0x30 })
    self.exponent = Int(power ?? 0) - (bytes[..<end].firstIndex(of: UInt8(ascii: ".")).map { end - $0 - 1 } ?? 0)
    guard power != nil, abs(self.point) <= 1_000_000_000 else {
      throw SchemaError("the exponent of \(JSONSchemaName(value.text)) is out of range")
    }
    self.isNegative = bytes.first == UInt8(ascii: "-") && !self.digits.isEmpty
    if !keepsScale { self.trim() }
  }

  init(count: Int) {
    self.digits = Array(String(count).utf8)
    self.trim()
  }

  private mutating func trim() {
    while self.digits.last == 0x30 {
      self.digits.removeLast()
      self.exponent += 1
    }
    if self.digits.isEmpty { self.exponent = 0 }
  }

  /// The number of digits before the decimal point.
  private var point: Int { max(self.digits.count, 1) + self.exponent }
  var isInteger: Bool { self.exponent >= 0 }

  /// As Java's `BigDecimal` writes it.
  var text: String {
    var text: [UInt8] = self.digits.isEmpty ? [0x30] : self.digits
    if self.exponent > 0 || self.point < -5 {
      if text.count > 1 { text.insert(UInt8(ascii: "."), at: 1) }
      text += "E\(self.point > 0 ? "+" : "")\(self.point - 1)".utf8
    } else if self.exponent < 0 {
      text.insert(contentsOf: repeatElement(0x30, count: max(0, 1 - self.point)), at: 0)
      text.insert(UInt8(ascii: "."), at: max(1, self.point))
    }
    return (self.isNegative ? "-" : "") + String(decoding: text, as: UTF8.self)
  }

  var description: String {
    var plain: Self = self
    if (1...20).contains(self.exponent) { (plain.digits, plain.exponent) = (self.digits + repeatElement(0x30, count: self.exponent), 0) }
    return JSONSchemaName(plain.text).description
  }

  static func < (a: Self, b: Self) -> Bool {
    if a.isNegative != b.isNegative { return a.isNegative }
    if a.digits.isEmpty || b.digits.isEmpty { return !b.digits.isEmpty }
    let (low, high): (Self, Self) = a.isNegative ? (b, a) : (a, b)
    return low.point == high.point ? low.digits.lexicographicallyPrecedes(high.digits) : low.point < high.point
  }

  func isMultiple(of other: Self) throws(SchemaError) -> Bool {
    if self.digits.isEmpty || self == other { return true }
    if self.exponent < other.exponent || other.digits.isEmpty { return false }
    guard other.digits.count <= 37 else { throw SchemaError("cannot check multipleOf \(other): it has more than 37 significant digits") }
    let divisor: UInt128 = other.digits.reduce(0) { $0 * 10 + UInt128($1 - 0x30) }
    var remainder: UInt128 = 0
    // The divisor has fewer than four factors of 2 or 5 per digit, so further zeros change nothing.
    for digit in self.digits + repeatElement(0x30, count: min(self.exponent - other.exponent, 4 * other.digits.count)) {
      remainder = (remainder * 10 + UInt128(digit - 0x30)) % divisor
    }
    return remainder == 0
  }
}
