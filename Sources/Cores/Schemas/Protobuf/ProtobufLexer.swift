/// Splits .proto text into tokens, with one token of lookahead.
struct ProtobufLexer {
  /// A word, a number or a punctuation mark. A double quote stands for any string. Empty at the end.
  private(set) var token: String = ""
  private var content: [UInt8] = []
  private let bytes: [UInt8]
  private var position: Int
  private var start: Int = 0

  init(_ bytes: [UInt8]) throws(SchemaError) {
    self.bytes = bytes
    self.position = bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0
    try self.advance()
  }

  static func isIdentifier(_ text: String) -> Bool { (text.utf8.first ?? 0) > 0x39 && text.utf8.allSatisfy(Self.isWordByte) }

  /// Decimal, octal or hexadecimal, with an optional minus sign.
  static func integer(_ word: String) -> Int128? {
    let digits: Substring = word.dropFirst(word.hasPrefix("-") ? 1 : 0)
    let isHex: Bool = digits.hasPrefix("0x") || digits.hasPrefix("0X")
    let magnitude: UInt64? = UInt64(digits.dropFirst(isHex ? 2 : 0), radix: isHex ? 16 : digits.hasPrefix("0") ? 8 : 10)
    return magnitude.map { word.hasPrefix("-") ? -Int128($0) : Int128($0) }
  }

  func failure(_ reason: String) -> SchemaError {
    SchemaError("line \(self.bytes.prefix(self.start).count { $0 == 0x0A } + 1): \(reason)")
  }

  func expected(_ what: String) -> SchemaError {
    self.failure("expected \(what), found \(self.token.isEmpty ? "the end of the schema" : "'\(self.token)'")")
  }

  func peek() throws(SchemaError) -> String {
    var copy: ProtobufLexer = self
    try copy.advance()
    return copy.token
  }

  mutating func take(_ token: String) throws(SchemaError) -> Bool {
    guard self.token == token else { return false }
    try self.advance()
    return true
  }

  mutating func expect(_ token: String) throws(SchemaError) {
    guard try self.take(token) else { throw self.expected("'\(token)'") }
  }

  mutating func identifier() throws(SchemaError) -> String {
    guard Self.isIdentifier(self.token) else { throw self.expected("a name") }
    return try self.advance()
  }

  mutating func dottedName() throws(SchemaError) -> String {
    var name: String = try self.take(".") ? "." : ""
    while name.utf8.count <= ProtobufTree.nameBytesMax {
      name += try self.identifier()
      guard try self.take(".") else { return name }
      name += "."
    }
    throw self.failure("a name is longer than \(ProtobufTree.nameBytesMax) bytes")
  }

  /// An identifier or a number, with its sign.
  mutating func word() throws(SchemaError) -> String {
    let sign: String = try self.take("+") ? "" : self.take("-") ? "-" : ""
    guard self.token.utf8.contains(where: Self.isWordByte) else { throw self.expected("a value") }
    return try sign + self.advance()
  }

  mutating func int32() throws(SchemaError) -> Int {
    let word: String = try self.word()
    guard let value: Int128 = Self.integer(word), Int32(exactly: value) != nil else {
      throw self.failure("\(word) is not a 32-bit integer")
    }
    return Int(value)
  }

  /// Joins adjacent strings.
  mutating func string() throws(SchemaError) -> [UInt8] {
    guard self.token == "\"" else { throw self.expected("a string") }
    var result: [UInt8] = []
    while self.token == "\"" {
      result += self.content
      try self.advance()
    }
    return result
  }

  mutating func text() throws(SchemaError) -> String { String(decoding: try self.string(), as: UTF8.self) }

  /// Returns the token that it leaves.
  @discardableResult
  mutating func advance() throws(SchemaError) -> String {
    let previous: String = self.token
    try self.skipSpace()
    let first: UInt8 = self.byte(0)
    let isNumber: Bool = self.byte(first == UInt8(ascii: ".") ? 1 : 0) &- 0x30 < 10
    guard first < 0x7F else { throw self.failure("a non-ASCII character outside a string or comment") }
    self.position = min(self.position + 1, self.bytes.count)
    if first == UInt8(ascii: "\"") || first == UInt8(ascii: "'") {
      try self.scanString(until: first)
      return previous
    }
    while isNumber || Self.isWordByte(first) {
      let next: UInt8 = self.byte(0)
      let isExponentSign: Bool = (next == UInt8(ascii: "-") || next == UInt8(ascii: "+")) && self.byte(-1) | 0x20 == UInt8(ascii: "e")
      guard Self.isWordByte(next) || isNumber && (isExponentSign || next == UInt8(ascii: ".")) else { break }
      self.position += 1
    }
    if self.position - self.start > ProtobufTree.nameBytesMax {
      throw self.failure("a name is longer than \(ProtobufTree.nameBytesMax) bytes")
    }
    self.token = String(decoding: self.bytes[self.start..<self.position], as: UTF8.self)
    return previous
  }

  private static func isWordByte(_ byte: UInt8) -> Bool { (byte | 0x20) &- 0x61 < 26 || byte &- 0x30 < 10 || byte == UInt8(ascii: "_") }

  private func byte(_ offset: Int) -> UInt8 { self.position + offset < self.bytes.count ? self.bytes[self.position + offset] : 0 }

  private mutating func skipSpace() throws(SchemaError) {
    let (slash, star): (UInt8, UInt8) = (UInt8(ascii: "/"), UInt8(ascii: "*"))
    while true {
      while self.byte(0) == 0x20 || self.byte(0) &- 9 < 5 { self.position += 1 }
      self.start = self.position
      guard self.byte(0) == slash, self.byte(1) == slash || self.byte(1) == star else { return }
      self.position += 2
      if self.byte(-1) == slash {
        self.position = self.bytes[self.position...].firstIndex { $0 == 0x0A || $0 == 0x0D } ?? self.bytes.count
        continue
      }
      while self.byte(0) != star || self.byte(1) != slash {
        guard self.position < self.bytes.count else { throw self.failure("unterminated comment") }
        self.position += 1
      }
      self.position += 2
    }
  }

  private mutating func scanString(until quote: UInt8) throws(SchemaError) {
    (self.token, self.content) = ("\"", [])
    while self.position < self.bytes.count, self.byte(0) != 0x0A {
      let byte: UInt8 = self.byte(0)
      self.position += 1
      if byte == quote { return }
      if byte == UInt8(ascii: "\\") { try self.scanEscape() } else { self.content.append(byte) }
    }
    throw self.failure("unterminated string")
  }

  private mutating func scanEscape() throws(SchemaError) {
    let letter: UInt8 = self.byte(0)
    if letter &- 0x30 < 8 { return self.content.append(UInt8(truncatingIfNeeded: try self.digits(1...3, radix: 8))) }
    self.position += 1
    switch letter | 0x20 {
    case UInt8(ascii: "x"): self.content.append(UInt8(try self.digits(1...2, radix: 16)))
    case UInt8(ascii: "u"):
      var value: Int = try self.digits(letter == UInt8(ascii: "u") ? 4...4 : 8...8, radix: 16)
      if value >> 10 == 0x36, self.byte(0) == UInt8(ascii: "\\"), self.byte(1) == UInt8(ascii: "u") {
        self.position += 2
        let low: Int = try self.digits(4...4, radix: 16)
        if low >> 10 == 0x37 { value = (value - 0xD7C0) << 10 | low & 0x3FF }
      }
      guard let scalar: Unicode.Scalar = Unicode.Scalar(value) else { throw self.failure("invalid escape sequence") }
      self.content += String(scalar).utf8
    default: self.content.append(ProtobufLiteral.controlLetters.firstIndex(of: letter).map { UInt8($0 + 7) } ?? letter)
    }
  }

  private mutating func digits(_ counts: ClosedRange<Int>, radix: Int) throws(SchemaError) -> Int {
    var (value, count): (Int, Int) = (0, 0)
    while count < counts.upperBound, let digit: Int = Character(Unicode.Scalar(self.byte(count))).hexDigitValue, digit < radix {
      (value, count) = (value * radix + digit, count + 1)
    }
    guard counts.contains(count) else { throw self.failure("invalid escape sequence") }
    self.position += count
    return value
  }
}
