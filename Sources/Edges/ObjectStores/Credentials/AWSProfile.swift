import ConfigCore

/// Reads one profile from AWS's `credentials` or `config` file.
enum AWSProfile {
  /// The keys are in lower case. Nil if the file lacks the profile. A name in another letter case counts if the exact one is missing.
  /// The lines below `s3 =` get keys such as `s3.region`.
  static func values(of name: String, in text: String) -> [String: String]? {
    Self.values(in: text) { $0 == name } ?? Self.values(in: text) { $0.lowercased() == name.lowercased() }
  }

  private static func values(in text: String, where matches: (String) -> Bool) -> [String: String]? {
    var values: [String: String]?
    var isInside: Bool = false
    // The lines that are indented further than `s3 =` belong to that key.
    var (parent, parentIndent): (String, Int) = ("", .max)
    for whole in text.split(whereSeparator: { $0.isNewline }) {
      let line: String = whole.split { $0.isWhitespace }.prefix { $0.first != "#" && $0.first != ";" }.joined(separator: " ")
      let indent: Int = whole.prefix { $0.isWhitespace }.count
      if line.hasPrefix("[") {
        let title: String = trimmed(line.dropFirst().prefix { $0 != "]" })
        isInside = matches(Self.unquoted(title.lowercased().hasPrefix("profile ") ? String(title.dropFirst(8)) : title) ?? "")
        parentIndent = .max
        if isInside, values == nil { values = [:] }
      } else if isInside, let separator = line.firstIndex(where: { $0 == "=" || $0 == ":" }) {
        let value: String? = Self.unquoted(String(line[separator...].dropFirst()))
        let key: String = trimmed(line[..<separator]).lowercased()
        values?[indent > parentIndent ? "\(parent).\(key)" : key] = value
        if indent <= parentIndent { (parent, parentIndent) = (key, value == nil ? indent : .max) }
      }
    }
    return values
  }

  /// Without the spaces and the pair of quotes around it, which Docker's env files keep too. Nil if nothing is left.
  static func unquoted(_ text: String) -> String? {
    var value: String = trimmed(text)
    if value.count > 1, value.first == value.last, value.first == "\"" || value.first == "'" {
      value = String(value.dropFirst().dropLast())
    }
    return value.isEmpty ? nil : value
  }

  /// UTF-8, or the UTF-16 that PowerShell writes.
  static func decode(_ bytes: [UInt8]) -> String {
    guard bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) else {
      return String(decoding: bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0), as: UTF8.self)
    }
    let high: Int = bytes[0] == 0xFF ? 1 : 0
    let units: [UInt16] = (1..<bytes.count / 2).map { (index: Int) in
      let (upper, lower): (UInt8, UInt8) = (bytes[2 * index + high], bytes[2 * index + 1 - high])
      return UInt16(upper) << 8 | UInt16(lower)
    }
    return String(decoding: units, as: UTF16.self)
  }
}
