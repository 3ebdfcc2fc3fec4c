/// A decimal number, `digits` divided by ten to the power of `scale`, and its conversion from and to big-endian two's complement.
struct AvroDecimal {
  /// The conversions are quadratic in the length.
  static let bytesMax: Int = 512
  /// What `bytesMax` can hold.
  static let digitsMax: Int = 1_233

  let isNegative: Bool
  /// ASCII without leading zeros, so zero has none.
  private(set) var digits: [UInt8]
  private(set) var scale: Int = 0

  /// Parses a JSON number.
  init?(_ text: String) {
    var rest: ArraySlice<UInt8> = ArraySlice(text.utf8)
    self.isNegative = rest.first == UInt8(ascii: "-")
    if self.isNegative { rest.removeFirst() }
    if let mark: Int = rest.firstIndex(where: { $0 | 0x20 == UInt8(ascii: "e") }) {
      guard let exponent: Int = Int(String(decoding: rest[mark...].dropFirst(), as: UTF8.self)), exponent.magnitude <= UInt32.max
      else { return nil }
      (self.scale, rest) = (-exponent, rest[..<mark])
    }
    if let point: Int = rest.firstIndex(of: UInt8(ascii: ".")) {
      rest.remove(at: point)
      self.scale += rest.endIndex - point
    }
    guard !rest.isEmpty, rest.allSatisfy({ $0 &- 0x30 < 10 }) else { return nil }
    self.digits = Array(rest.drop { $0 == 0x30 })
  }

  /// The same number with another scale. Nil if it would need rounding or more than `precision` digits.
  func rescaled(to scale: Int, precision: Int) -> AvroDecimal? {
    var result: AvroDecimal = self
    result.scale = scale
    if self.digits.isEmpty { return result }
    let count: Int = self.digits.count + scale - self.scale
    guard count > 0, count <= min(precision, Self.digitsMax), self.digits.dropFirst(count).allSatisfy({ $0 == 0x30 }) else { return nil }
    result.digits = Array(self.digits.prefix(count))
    result.digits.append(contentsOf: repeatElement(0x30, count: count - result.digits.count))
    return result
  }

  /// The number times ten to the power of `scale`, if that is an integer.
  func integer(scale: Int) -> Int64? {
    self.rescaled(to: scale, precision: 19).flatMap { Int64((self.isNegative ? "-0" : "0") + String(decoding: $0.digits, as: UTF8.self)) }
  }

  /// The unscaled value in as few bytes as possible, but at least `sizeMin`.
  func bytes(sizeMin: Int) -> [UInt8]? {
    guard self.digits.count <= Self.digitsMax else { return nil }
    // Little-endian. The bytes above the last one are all `sign`.
    var bytes: [UInt8] = [0]
    var sign: Int = 0
    for digit in self.digits {
      var carry: Int = self.isNegative ? 0x30 - Int(digit) : Int(digit) - 0x30
      for index in bytes.indices {
        carry += Int(bytes[index]) * 10
        bytes[index] = UInt8(truncatingIfNeeded: carry)
        carry >>= 8
      }
      carry += sign * 10
      sign = self.isNegative ? -1 : 0
      if carry != sign || (bytes[bytes.count - 1] >= 0x80) != self.isNegative { bytes.append(UInt8(truncatingIfNeeded: carry)) }
    }
    while bytes.count < sizeMin { bytes.append(UInt8(truncatingIfNeeded: sign)) }
    return bytes.count <= Self.bytesMax ? bytes.reversed() : nil
  }

  /// Appends a JSON number that shows the scale.
  static func append(_ bytes: UnsafeRawBufferPointer, scale: Int, to output: inout [UInt8]) throws(AvroFailure) {
    guard bytes.count <= Self.bytesMax else { throw AvroFailure("a decimal has more than \(Self.bytesMax) bytes") }
    let isNegative: Bool = bytes.first ?? 0 >= 0x80
    if isNegative { output.append(UInt8(ascii: "-")) }
    let start: Int = output.count
    // The magnitude in groups of nine digits, the lowest first.
    withUnsafeTemporaryAllocation(of: UInt32.self, capacity: Self.digitsMax / 9 + 1) { (groups: UnsafeMutableBufferPointer<UInt32>) in
      var count: Int = 1
      groups[0] = 0
      for (position, byte) in bytes.enumerated() {
        var carry: UInt64 = UInt64(isNegative ? ~byte : byte)
        if isNegative, position == bytes.count - 1 { carry += 1 }
        for index in 0..<count {
          carry += UInt64(groups[index]) << 8
          groups[index] = UInt32(carry % 1_000_000_000)
          carry /= 1_000_000_000
        }
        if carry > 0 {
          groups[count] = UInt32(carry)
          count += 1
        }
      }
      for index in (0..<count).reversed() { AvroJSON.append(Int64(groups[index]), width: index == count - 1 ? 1 : 9, to: &output) }
    }
    if scale < 0 || scale > Self.digitsMax {
      output.append(UInt8(ascii: "e"))
      AvroJSON.append(Int64(-scale), to: &output)
    } else if scale > 0 {
      let missing: Int = start + scale + 1 - output.count
      if missing > 0 { output.insert(contentsOf: repeatElement(0x30, count: missing), at: start) }
      output.insert(UInt8(ascii: "."), at: output.count - scale)
    }
  }
}
