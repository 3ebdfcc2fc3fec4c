import JSON

/// JSON as Avro's Java library reads and writes it. Strings and integers are written without allocation.
enum AvroJSON {
  /// Allows comments. Numbers get Java's spelling, and the last of two equal keys wins.
  static func parse(_ text: String) throws(AvroFailure) -> JSONValue {
    guard text.utf8.count <= SchemaLimits.textBytesMax else {
      throw AvroFailure("the schema has more than \(SchemaLimits.textBytesMax) bytes")
    }
    do {
      return Self.respelled(try Self.withoutComments(text).withUnsafeBytes { try JSONParser.parse($0, keepsNumberText: true) })
    } catch {
      throw AvroFailure("invalid JSON: \(error)")
    }
  }

  private static func withoutComments(_ text: String) -> [UInt8] {
    let (slash, star): (UInt8, UInt8) = (UInt8(ascii: "/"), UInt8(ascii: "*"))
    var bytes: [UInt8] = Array(text.utf8)
    var index: Int = 0
    var isInString: Bool = false
    while index + 1 < bytes.count {
      if bytes[index] == UInt8(ascii: "\"") {
        isInString.toggle()
      } else if isInString {
        if bytes[index] == UInt8(ascii: "\\") { index += 1 }
      } else if bytes[index] == slash {
        var last: Int?
        if bytes[index + 1] == slash { last = bytes[index...].firstIndex { $0 == 0x0A || $0 == 0x0D } ?? bytes.count - 1 }
        if bytes[index + 1] == star { last = bytes.indices.dropFirst(index + 3).first { bytes[$0] == slash && bytes[$0 - 1] == star } }
        guard let last: Int = last else { break }
        for position in index...last { bytes[position] = UInt8(ascii: " ") }
        index = last
      }
      index += 1
    }
    return bytes
  }

  private static func respelled(_ value: JSONValue) -> JSONValue {
    switch value {
    case .numberText("-0"): return .integer(0)
    case .numberText(let text) where AvroShape(of: value) == .fraction: return Self.double(Double(text) ?? .nan)
    case .array(let items): return .array(items.map(Self.respelled))
    case .object(let members):
      var positions: AvroIndex = AvroIndex()
      var unique: [(String, JSONValue)] = []
      for (name, member) in members {
        if positions.add(name) {
          unique.append((name, Self.respelled(member)))
        } else if let position: Int = positions[name] {
          unique[position].1 = Self.respelled(member)
        }
      }
      return .object(unique)
    case .null, .bool, .integer, .number, .numberText, .string: return value
    }
  }

  static func name(ofNonFinite value: Double) -> String { value.isNaN ? "NaN" : value < 0 ? "-Infinity" : "Infinity" }

  /// Java's `Double.toString`: `0.5`, `1.0E10`.
  static func double(_ value: Double) -> JSONValue {
    guard let decimal: AvroDecimal = AvroDecimal(value.description) else { return .string(Self.name(ofNonFinite: value)) }
    if value == 0 || (1e-3..<1e7).contains(value.magnitude) { return .numberText(value.description) }
    var digits: [UInt8] = decimal.digits + [0x30]
    while digits.count > 2, digits.last == 0x30 { digits.removeLast() }
    digits.insert(UInt8(ascii: "."), at: 1)
    let exponent: Int = decimal.digits.count - 1 - decimal.scale
    return .numberText("\(decimal.isNegative ? "-" : "")\(String(decoding: digits, as: UTF8.self))E\(exponent)")
  }

  /// Differs from `JSONValue.append` in how control characters are escaped.
  static func append(json: JSONValue, to output: inout [UInt8]) {
    switch json {
    case .string(var text): text.withUTF8 { _ = Self.append(string: UnsafeRawBufferPointer($0), to: &output) }
    case .array(let items):
      output.append(UInt8(ascii: "["))
      for (index, item) in items.enumerated() {
        if index > 0 { output.append(UInt8(ascii: ",")) }
        Self.append(json: item, to: &output)
      }
      output.append(UInt8(ascii: "]"))
    case .object(let members):
      output.append(UInt8(ascii: "{"))
      for (index, (name, member)) in members.enumerated() {
        if index > 0 { output.append(UInt8(ascii: ",")) }
        Self.append(json: .string(name), to: &output)
        output.append(UInt8(ascii: ":"))
        Self.append(json: member, to: &output)
      }
      output.append(UInt8(ascii: "}"))
    case .null, .bool, .integer, .number, .numberText: json.append(to: &output)
    }
  }

  /// Returns whether the bytes are UTF-8.
  static func append(string bytes: UnsafeRawBufferPointer, to output: inout [UInt8]) -> Bool {
    output.append(UInt8(ascii: "\""))
    var start: Int = 0
    var allBits: UInt8 = 0
    for index in 0..<bytes.count {
      let byte: UInt8 = bytes[index]
      allBits |= byte
      guard byte < 0x20 || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") else { continue }
      output.append(contentsOf: UnsafeRawBufferPointer(rebasing: bytes[start..<index]))
      output.append(contentsOf: Self.escape(byte).utf8)
      start = index + 1
    }
    output.append(contentsOf: UnsafeRawBufferPointer(rebasing: bytes[start...]))
    output.append(UInt8(ascii: "\""))
    return allBits < 0x80 || !transcode(bytes.makeIterator(), from: UTF8.self, to: UTF8.self, stoppingOnError: true) { _ in }
  }

  private static func escape(_ byte: UInt8) -> String {
    switch byte {
    case 0x08: #"\b"#
    case 0x09: #"\t"#
    case 0x0A: #"\n"#
    case 0x0C: #"\f"#
    case 0x0D: #"\r"#
    case 0x22: #"\""#
    case 0x5C: #"\\"#
    default: (byte < 16 ? #"\u000"# : #"\u00"#) + String(byte, radix: 16, uppercase: true)
    }
  }

  /// Pads with zeros to `width`, which is at most 20.
  static func append(_ value: Int64, width: Int = 1, to output: inout [UInt8]) {
    if value < 0 { output.append(UInt8(ascii: "-")) }
    withUnsafeTemporaryAllocation(byteCount: 20, alignment: 1) { (digits: UnsafeMutableRawBufferPointer) in
      var rest: UInt64 = value.magnitude
      var start: Int = 20
      while rest > 0 || start > 20 - width {
        start -= 1
        digits[start] = 0x30 + UInt8(rest % 10)
        rest /= 10
      }
      output.append(contentsOf: UnsafeRawBufferPointer(rebasing: digits[start...]))
    }
  }
}
