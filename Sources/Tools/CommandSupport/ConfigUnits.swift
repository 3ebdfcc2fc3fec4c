import ArgumentParser

/// Converts config values with units, such as `retention.ms=7d` and `segment.bytes=1GiB`, to the plain numbers that brokers accept.
package enum ConfigUnits {
  private static let timeKeys: [(suffix: String, unit: String, milliseconds: Int64)] = [
    (".ms", "milliseconds", 1), (".seconds", "seconds", 1_000), (".minutes", "minutes", 60_000), (".hours", "hours", 3_600_000),
  ]
  private static let sizeSuffixes: [String] = [
    ".bytes", ".bytes.per.second", ".bytes.between.snapshots", ".throttled.rate", ".buffer.size",
  ]
  private static let timeUnits: [(names: [String], milliseconds: Int64)] = [
    (["ms"], 1), (["s", "sec", "second", "seconds"], 1_000), (["m", "min", "minute", "minutes"], 60_000),
    (["h", "hour", "hours"], 3_600_000), (["d", "day", "days"], 86_400_000), (["w", "week", "weeks"], 604_800_000),
  ]

  /// The pairs by key, converted. A later pair wins.
  package static func convert(_ pairs: [PairArgument]) throws(ValidationError) -> [String: String] {
    var values: [String: String] = [:]
    for pair in pairs { values[pair.name] = try self.convert(pair.value, of: pair.name) }
    return values
  }

  /// Returns `value` unchanged unless the key is a time or a size and the value is a number with a unit.
  package static func convert(_ value: String, of key: String) throws(ValidationError) -> String {
    let text = value.split { $0.isWhitespace }.joined(separator: " ")
    guard let first = text.first, first.isNumber || "-.".contains(first), text.contains(where: { $0.isLetter }), Double(text) == nil else {
      return value
    }
    func invalid(_ why: String) -> ValidationError { ValidationError(TerminalText.escaped("\(key)=\(value): \(why).")) }
    if let time = self.timeKeys.first(where: { key.hasSuffix($0.suffix) }) {
      guard let milliseconds = self.milliseconds(text[...]) else {
        throw invalid("expected a number of \(time.unit), or a duration such as 500ms, 30s, 10m, 1h30m, 7d or 2w")
      }
      guard milliseconds % time.milliseconds == 0 else { throw invalid("not a whole number of \(time.unit)") }
      return String(milliseconds / time.milliseconds)
    }
    guard self.sizeSuffixes.contains(where: { key.hasSuffix($0) }) else { return value }
    let isRate = (key.hasSuffix(".second") || key.hasSuffix(".rate")) && text.hasSuffix("/s")
    guard let size = ByteCountArgument(exactly: isRate ? String(text.dropLast(2)) : text) else {
      throw invalid("expected a number of bytes, or a size such as 64KiB, 100MB or 1GiB")
    }
    return String(size.byteCount)
  }

  /// Exact: nil for a fraction of a millisecond and on overflow.
  static func milliseconds(_ text: Substring) -> Int64? {
    var (rest, total) = (text, Int64(0))
    while !rest.isEmpty {
      let number = rest.prefix { $0.isNumber || $0 == "." }
      let unit = rest[number.endIndex...].drop { $0 == " " }.prefix { $0.isLetter }
      rest = rest[unit.endIndex...].drop { $0 == " " }
      let parts = number.split(separator: ".", omittingEmptySubsequences: false)
      let decimals = parts.count == 2 ? parts[1].count : 0
      // "M" may mean months. Read as minutes, it would delete records.
      guard unit != "M", parts.count <= 2, decimals <= 9, let digits = Int64(parts.joined()),
        let scale = self.timeUnits.first(where: { $0.names.contains(unit.lowercased()) })?.milliseconds
      else { return nil }
      let divisor = (0..<decimals).reduce(Int64(1)) { power, _ in power * 10 }
      let (product, overflow) = digits.multipliedReportingOverflow(by: scale)
      guard !overflow, product % divisor == 0, product / divisor <= .max - total else { return nil }
      total += product / divisor
    }
    return total
  }
}
