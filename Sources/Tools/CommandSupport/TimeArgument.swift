import ArgumentParser
import Base
import KafkaClient

/// A point in time: a date such as `2026-11-23 17:46:00 +0100` (UTC without a zone), an epoch timestamp, or a duration before now.
/// Options declare `transform: TimeArgument.parse`, so that a rejection names its cause.
package struct TimeArgument: Hashable, Sendable {
  /// Since 1970-01-01T00:00:00Z.
  package var milliseconds: Int64
  /// How an ambiguous argument was read, and how to write it clearly.
  package private(set) var warning: String?

  /// Warns on standard error if the argument is ambiguous.
  package static func parse(_ argument: String) throws -> TimeArgument {
    var time = try TimeArgument(argument, now: WallClock.milliseconds())
    if let warning = time.warning { StandardError.line("Warning: \(warning)") }
    // No record is older, and in ListOffsets negative timestamps mean "latest", "earliest" and so on.
    time.milliseconds = max(0, time.milliseconds)
    return time
  }

  /// Rejects an ambiguous argument. For options that delete records, where a warning would come too late.
  package static func parseStrictly(_ argument: String) throws -> TimeArgument {
    if let warning = try TimeArgument(argument, now: WallClock.milliseconds()).warning { throw ValidationError(warning) }
    return try self.parse(argument)
  }

  /// A duration before now, also in the ISO 8601 form of Kafka's scripts.
  package static func parseAge(_ argument: String) throws -> TimeArgument {
    if argument.last?.isLetter != true { throw ValidationError("the duration needs a unit, as in 90m.") }
    guard argument.lowercased().hasPrefix("p") else { return try self.parseStrictly("-" + argument) }
    guard argument.lowercased().wholeMatch(of: #/p(?:\d+d)?(?:t(?:\d+h)?(?:\d+m)?(?:[\d.]+s)?)?/#) != nil else {
      throw ValidationError("write days, hours, minutes and seconds, as in P1DT2H30M5S.")
    }
    return try self.parse("-" + argument.lowercased().filter { $0 != "p" && $0 != "t" })
  }

  package init(_ argument: String, now: Int64) throws(ValidationError) {
    let text = argument.split { $0.isWhitespace }.joined(separator: " ")
    let lowercased = text.lowercased()
    if lowercased == "now" {
      self.milliseconds = now
    } else if let number = Int64(text), number >= 0 {
      try Self.rejectOtherNotations(text)
      let isSeconds = (1_000_000_000..<10_000_000_000).contains(number)
      self.milliseconds = isSeconds ? number * 1000 : number
      if isSeconds ? self.milliseconds > now + 365 * 86_400_000 : !Self.isClearlyMilliseconds(text) {
        let reading = "as epoch \(isSeconds ? "seconds" : "milliseconds") it is \(Self.text(milliseconds: self.milliseconds))"
        self.warning = "\(text) is ambiguous: \(reading); \(Self.numberAdvice)"
      }
    } else if text.first == "-", DurationArgument.split(text).unit == "m", text.last == "M" {
      self.milliseconds = now - (try Self.age(lowercased.dropFirst()))
      self.warning = "\(text) is ambiguous: M stands for minutes, not months; write m for minutes or d for days."
    } else if text.first == "-" || lowercased.hasPrefix("now-") {
      self.milliseconds = now - (try Self.age(text.dropFirst(text.first == "-" ? 1 : 4)))
    } else if lowercased.hasSuffix(" ago") {
      self.milliseconds = now - (try Self.age(text.dropLast(4)))
    } else if let milliseconds = try Self.epoch(lowercased) {
      self.milliseconds = milliseconds
    } else if DurationArgument(argument: text) != nil {
      throw ValidationError("this is a duration; write -\(text) for that long ago.")
    } else {
      self.milliseconds = try Self.date(lowercased)
    }
  }

  private static let numberAdvice: String = "write a date as 2026-03-01, epoch seconds as @N, or epoch milliseconds as @Nms."

  /// As milliseconds, a compact date would select every record, and epoch microseconds or nanoseconds none.
  private static func rejectOtherNotations(_ digits: String) throws(ValidationError) {
    if digits.wholeMatch(of: #/20\d\d(?:0[1-9]|1[0-2])(?:0[1-9]|[12]\d|3[01])(?:\d\d){0,3}/#) != nil {
      throw ValidationError("this number is ambiguous; \(Self.numberAdvice)")
    }
    if digits.wholeMatch(of: #/1[3-9]\d{14}(?:\d{3})?/#) != nil {
      throw ValidationError("too many digits: this looks like microseconds or nanoseconds; epoch milliseconds have 13.")
    }
  }

  /// Test data often has small timestamps, so they count unless they look like 2026, 202603 or 202603011200.
  private static func isClearlyMilliseconds(_ digits: String) -> Bool {
    let looksLikeDate = digits.count % 2 == 0 && (2001...2099).contains(Int(digits.prefix(4)) ?? 0)
    return digits.first?.isNumber == true && !looksLikeDate && (digits.count < 8 || (12...13).contains(digits.count))
  }

  private static func age(_ text: Substring) throws(ValidationError) -> Int64 {
    if text.last == "M" { throw ValidationError("M may mean months or minutes; write m for minutes or d for days.") }
    guard let duration = DurationArgument(argument: String(text))?.duration else {
      throw ValidationError("expected a duration of up to 30 years in ms, s, m, h, d or w, such as -1h30m.")
    }
    return duration.components.seconds * 1000 + duration.components.attoseconds / 1_000_000_000_000_000
  }

  /// `@N` is seconds and `@Nms` milliseconds. The number of digits decides for a bare decimal. Nil if the text is no number.
  private static func epoch(_ text: String) throws(ValidationError) -> Int64? {
    let isMarked = text.first == "@"
    let hasUnit = isMarked && text.hasSuffix("ms")
    let parts = text.dropFirst(isMarked ? 1 : 0).dropLast(hasUnit ? 2 : 0).split(separator: ".", omittingEmptySubsequences: false)
    guard parts.count <= 2, parts.allSatisfy({ !$0.isEmpty && $0.utf8.allSatisfy { (0x30...0x39).contains($0) } }) else { return nil }
    let digitCount = parts[0].count
    guard digitCount <= 13, let number = Int64(parts[0]) else {
      throw ValidationError("too many digits: epoch seconds have 10, and epoch milliseconds 13.")
    }
    if hasUnit || digitCount == 13 { return number }
    if digitCount == 10 || isMarked && digitCount < 10 { return number * 1000 + Self.milliseconds(fraction: parts.dropFirst().first) }
    throw ValidationError("this number is ambiguous; \(Self.numberAdvice)")
  }

  private static func milliseconds(fraction: Substring?) -> Int64 { Int64((String(fraction ?? "") + "000").prefix(3)) ?? 0 }

  private static func date(_ text: String) throws(ValidationError) -> Int64 {
    let pattern = #/(\d{4})[-/](\d\d?)[-/](\d\d?)(?:[t ](\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?)? ?([-+a-z].*)?/#
    guard text.allSatisfy({ $0.isASCII }), let match = text.wholeMatch(of: pattern) else {
      if text.prefixMatch(of: #/\d\d?[-/.]\d\d?[-/.]\d/#) != nil {
        throw ValidationError("the order of day and month is ambiguous; write YYYY-MM-DD.")
      }
      throw ValidationError("expected a time such as 2026-03-01, '2026-03-01 12:00:00 +0100', epoch seconds or milliseconds, or -1h30m.")
    }
    func number(_ digits: Substring?, _ name: String, _ range: ClosedRange<Int>) throws(ValidationError) -> Int {
      let value = digits.flatMap { Int($0) } ?? 0
      guard range.contains(value) else { throw ValidationError("the \(name) must be \(range.lowerBound) to \(range.upperBound).") }
      return value
    }
    let parts = match.output
    let year = Int64(try number(parts.1, "year", 0...9999))
    let month = Int64(try number(parts.2, "month", 1...12))
    let day = try number(parts.3, "day of that month", 1...Int(CivilTime.dayCount(year: year, month: month)))
    let hours = Int(CivilTime.days(year: year, month: month, day: Int64(day))) * 24 + (try number(parts.4, "hour", 0...23))
    var minutes = hours * 60 + (try number(parts.5, "minute", 0...59))
    if let zone = parts.8, !["z", "utc", "gmt"].contains(zone) {
      // Without a time of day, the end of 2026-03-01-12 is more likely an hour than an offset.
      guard let offset = zone.wholeMatch(of: #/[-+](\d\d)(?::?(\d\d))?(?: [a-z]{3,5})?/#)?.output, parts.4 != nil || offset.2 != nil else {
        throw ValidationError("'\(zone.uppercased())' is unknown or ambiguous; write a 24-hour time with Z or an offset such as +01:00.")
      }
      let shift = try number(offset.1, "offset's hour", 0...23) * 60 + number(offset.2, "offset's minute", 0...59)
      minutes += zone.first == "-" ? shift : -shift
    }
    return Int64(minutes * 60 + (try number(parts.6, "second", 0...60))) * 1000 + Self.milliseconds(fraction: parts.7)
  }

  /// `2026-11-23T17:46:00.123Z`.
  package static func text(milliseconds: Int64) -> String {
    let days = Int(milliseconds.quotientAndFloor(dividingBy: 86_400_000))
    let rest = Int((milliseconds % 86_400_000 + 86_400_000) % 86_400_000)
    let (year, month, day): (Int64, Int64, Int64) = CivilTime.date(days: Int64(days))
    func two(_ value: Int) -> String { value < 10 ? "0\(value)" : "\(value)" }
    let milli = rest % 1000
    return "\(year)-\(two(Int(month)))-\(two(Int(day)))T\(two(rest / 3_600_000)):\(two(rest / 60000 % 60)):"
      + "\(two(rest / 1000 % 60)).\(milli < 100 ? "0" : "")\(two(milli))Z"
  }
}

extension Int64 {
  /// Division that rounds down, also below zero.
  fileprivate func quotientAndFloor(dividingBy divisor: Int64) -> Int64 {
    let (quotient, remainder) = self.quotientAndRemainder(dividingBy: divisor)
    return remainder < 0 ? quotient - 1 : quotient
  }
}
