import AccessControl

/// Parses Java's login configuration syntax. Errors give a line number and never quote the input, which holds passwords.
struct JAASParser {
  private let bytes: [UInt8]
  private var rest: ArraySlice<UInt8>

  init(_ text: String) {
    self.bytes = Array((Text.after("\u{FEFF}", in: text) ?? text).utf8)
    self.rest = self.bytes[...]
  }

  /// The value of `sasl.jaas.config`.
  mutating func singleModule() throws(SASLError) -> JAASModule {
    let module = try self.module()
    try self.skipSpace()
    guard self.rest.isEmpty else { throw self.failure("expected exactly one login module") }
    return module
  }

  /// A file of `Name { module... };` sections. The names are returned in lower case.
  mutating func sections() throws(SASLError) -> [String: [JAASModule]] {
    var sections: [String: [JAASModule]] = [:]
    try self.skipSpace()
    while !self.rest.isEmpty {
      let name = try self.word("a section name").lowercased()
      guard sections[name] == nil else { throw self.failure("duplicate section") }
      guard try self.take("{") else { throw self.failure("expected '{' after the section name") }
      var modules: [JAASModule] = []
      while try !self.take("}") { modules.append(try self.module()) }
      guard try self.take(";") else { throw self.failure("expected ';' after '}'") }
      sections[name] = modules
      try self.skipSpace()
    }
    return sections
  }

  private mutating func module() throws(SASLError) -> JAASModule {
    var module = JAASModule(className: try self.word("a login module"))
    let flag = "required, requisite, sufficient or optional after the login module"
    guard ["required", "requisite", "sufficient", "optional"].contains(try self.word(flag).lowercased()) else {
      throw self.failure("expected \(flag)")
    }
    while try !self.take(";") {
      let key = try self.word("an option or the final ';'")
      guard try self.take("=") else { throw self.failure("expected '=' after the option name") }
      module.options[ExactName(key)] = Secret(try self.word("a value after '='"))
    }
    return module
  }

  private mutating func take(_ symbol: Unicode.Scalar) throws(SASLError) -> Bool {
    try self.skipSpace()
    guard self.rest.first == UInt8(ascii: symbol) else { return false }
    self.rest.removeFirst()
    return true
  }

  private mutating func word(_ expected: String) throws(SASLError) -> String {
    if try self.take("\"") { return try self.quoted(until: UInt8(ascii: "\"")) }
    if try self.take("'") { return try self.quoted(until: UInt8(ascii: "'")) }
    let word = self.rest.prefix { $0 > 0x20 && !"=;{}\"'/".utf8.contains($0) }
    guard !word.isEmpty else { throw self.failure("expected \(expected)") }
    self.rest.removeFirst(word.count)
    return String(decoding: word, as: UTF8.self)
  }

  private mutating func quoted(until quote: UInt8) throws(SASLError) -> String {
    var value: [UInt8] = []
    while let byte = self.rest.first, byte != 0x0A, byte != 0x0D {
      self.rest.removeFirst()
      if byte == quote { return String(decoding: value, as: UTF8.self) }
      guard byte == UInt8(ascii: "\\"), let next = self.rest.first else {
        value.append(byte)
        continue
      }
      // The escapes of Java's StreamTokenizer: octal up to \377, and the control characters 7 to 13.
      let octal = self.rest.prefix(next <= UInt8(ascii: "3") ? 3 : 2).prefix { (0x30...0x37).contains($0) }
      if octal.isEmpty {
        value.append(Array("abtnvfr".utf8).firstIndex(of: next).map { UInt8(7 + $0) } ?? next)
      } else {
        value += String(Unicode.Scalar(octal.reduce(UInt8(0)) { $0 * 8 + ($1 - 0x30) })).utf8
      }
      self.rest.removeFirst(max(1, octal.count))
    }
    throw self.failure("a closing quote is missing")
  }

  private mutating func skipSpace() throws(SASLError) {
    while true {
      self.rest = self.rest.drop { $0 <= 0x20 }
      if self.rest.starts(with: "//".utf8) {
        self.rest = self.rest.drop { $0 != 0x0A && $0 != 0x0D }
      } else if self.rest.starts(with: "/*".utf8) {
        guard let end = self.rest.indices.dropFirst(2).first(where: { self.rest[$0...].starts(with: "*/".utf8) }) else {
          throw self.failure("a comment is not closed")
        }
        self.rest = self.rest[(end + 2)...]
      } else {
        return
      }
    }
  }

  private func failure(_ cause: String) -> SASLError {
    SASLError("line \(1 + self.bytes.dropLast(self.rest.count).count { $0 == 0x0A }): \(cause)")
  }
}
