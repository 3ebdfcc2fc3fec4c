/// The proleptic Gregorian calendar and its ISO 8601 text, counted from 1970-01-01, without leap seconds. The text has no quotes.
public enum CivilTime {
  public static let secondsPerDay: Int64 = 86_400
  /// The years 1 to 9999.
  public static let days: ClosedRange<Int64> = -719_162...2_932_896
  /// The years 1 to 9999.
  public static let seconds: ClosedRange<Int64> = -62_135_596_800...253_402_300_799

  /// The date that is `days` after 1970-01-01. Its year may be outside 1 to 9999.
  public static func date(days: Int64) -> (year: Int64, month: Int64, day: Int64) {
    // Years start in March here, so that a leap day is the last day. An era has 400 years.
    let shifted: Int64 = days + 719_468
    let era: Int64 = (shifted >= 0 ? shifted : shifted - 146_096) / 146_097
    let dayOfEra: Int64 = shifted - era * 146_097
    let leapDays: Int64 = dayOfEra / 1_460 - dayOfEra / 36_524 + dayOfEra / 146_096
    let yearOfEra: Int64 = (dayOfEra - leapDays) / 365
    let dayOfYear: Int64 = dayOfEra - Self.start(yearOfEra: yearOfEra)
    let month: Int64 = (5 * dayOfYear + 2) / 153
    let year: Int64 = era * 400 + yearOfEra + month / 10
    return (year, (month + 2) % 12 + 1, dayOfYear - Self.start(monthFromMarch: month) + 1)
  }

  /// The days from 1970-01-01 to a date. Month 13 is January of the next year.
  public static func days(year: Int64, month: Int64, day: Int64) -> Int64 {
    let shifted: Int64 = month < 3 ? year - 1 : year
    let era: Int64 = (shifted >= 0 ? shifted : shifted - 399) / 400
    let yearStart: Int64 = era * 146_097 + Self.start(yearOfEra: shifted - era * 400)
    let monthStart: Int64 = Self.start(monthFromMarch: (month + 9) % 12)
    return yearStart + monthStart + day - 719_469
  }

  public static func dayCount(year: Int64, month: Int64) -> Int64 {
    Self.days(year: year, month: month + 1, day: 1) - Self.days(year: year, month: month, day: 1)
  }

  private static func start(yearOfEra year: Int64) -> Int64 { 365 * year + year / 4 - year / 100 }
  private static func start(monthFromMarch month: Int64) -> Int64 { (153 * month + 2) / 5 }

  /// `2024-02-29`. The caller checks the value against `days`.
  public static func appendDate(days: Int64, to output: inout [UInt8]) {
    let (year, month, day): (Int64, Int64, Int64) = Self.date(days: days)
    Self.append(UInt32(truncatingIfNeeded: year), width: 4, to: &output)
    output.append(UInt8(ascii: "-"))
    Self.append(UInt32(month), width: 2, to: &output)
    output.append(UInt8(ascii: "-"))
    Self.append(UInt32(day), width: 2, to: &output)
  }

  /// `23:59:59.250`, from the seconds since midnight.
  public static func appendTime(seconds: Int64, nanoseconds: Int64, fractionDigits: Int? = nil, to output: inout [UInt8]) {
    let seconds: UInt32 = UInt32(truncatingIfNeeded: seconds)
    Self.append(seconds / 3_600, width: 2, to: &output)
    output.append(UInt8(ascii: ":"))
    Self.append(seconds / 60 % 60, width: 2, to: &output)
    output.append(UInt8(ascii: ":"))
    Self.append(seconds % 60, width: 2, to: &output)
    Self.appendFraction(nanoseconds: nanoseconds, digits: fractionDigits, to: &output)
  }

  /// `2024-02-29T23:59:59.250`, without a zone. The caller checks the value against `seconds`.
  public static func appendTimestamp(seconds: Int64, nanoseconds: Int64, fractionDigits: Int? = nil, to output: inout [UInt8]) {
    let rest: Int64 = seconds % Self.secondsPerDay
    Self.appendDate(days: seconds / Self.secondsPerDay - (rest < 0 ? 1 : 0), to: &output)
    output.append(UInt8(ascii: "T"))
    Self.appendTime(
      seconds: rest < 0 ? rest + Self.secondsPerDay : rest, nanoseconds: nanoseconds, fractionDigits: fractionDigits, to: &output)
  }

  /// `.250`, with 0, 3, 6 or 9 digits. The default is the fewest that lose nothing.
  public static func appendFraction(nanoseconds: Int64, digits: Int? = nil, to output: inout [UInt8]) {
    let value: UInt32 = UInt32(truncatingIfNeeded: nanoseconds)
    let width: Int = digits ?? (value == 0 ? 0 : value.isMultiple(of: 1_000_000) ? 3 : value.isMultiple(of: 1_000) ? 6 : 9)
    guard width > 0 else { return }
    output.append(UInt8(ascii: "."))
    let unit: UInt32 = width == 3 ? 1_000_000 : width == 6 ? 1_000 : 1
    Self.append(value / unit, width: width, to: &output)
  }

  /// The days of `2024-02-29`.
  public static func parseDate(_ text: String) -> Int64? {
    var scanner: Scanner = Scanner(text)
    guard let days: Int64 = scanner.date(), scanner.rest.isEmpty else { return nil }
    return days
  }

  /// The time since midnight of `23:59:59.25`.
  public static func parseTime(_ text: String) -> (seconds: Int64, nanoseconds: Int64)? {
    var scanner: Scanner = Scanner(text)
    guard let time: (Int64, Int64) = scanner.time(), scanner.rest.isEmpty else { return nil }
    return time
  }

  /// RFC 3339 with an optional zone, also as databases print it: with spaces, `+0100`, `+01` or `UTC`.
  /// The result is in UTC and within `seconds`.
  public static func parseTimestamp(_ text: String) -> (seconds: Int64, nanoseconds: Int64, hasZone: Bool)? {
    var scanner: Scanner = Scanner(text)
    guard let days: Int64 = scanner.date(), scanner.take("T") || scanner.take("t") || scanner.take(" "),
      let time: (seconds: Int64, nanoseconds: Int64) = scanner.time()
    else { return nil }
    var seconds: Int64 = days * Self.secondsPerDay + time.seconds
    let hasZone: Bool = !scanner.rest.isEmpty
    _ = scanner.take(" ")
    if scanner.rest.elementsEqual("UTC".utf8) { scanner.rest = [UInt8(ascii: "Z")] }
    if hasZone, !scanner.take("Z"), !scanner.take("z") {
      let isWest: Bool = scanner.take("-")
      guard isWest || scanner.take("+"), let offset: Int64 = scanner.zoneOffset() else { return nil }
      seconds += isWest ? offset : -offset
    }
    return scanner.rest.isEmpty && Self.seconds.contains(seconds) ? (seconds, time.nanoseconds, hasZone) : nil
  }

  private static func append(_ value: UInt32, width: Int, to output: inout [UInt8]) {
    if width > 1 { Self.append(value / 10, width: width - 1, to: &output) }
    output.append(0x30 + UInt8(value % 10))
  }

  private struct Scanner {
    var rest: ArraySlice<UInt8>

    /// No valid text is longer than 36 bytes.
    init(_ text: String) { self.rest = ArraySlice(text.utf8.prefix(37)) }

    mutating func take(_ character: Unicode.Scalar) -> Bool {
      guard self.rest.first == UInt8(ascii: character) else { return false }
      self.rest.removeFirst()
      return true
    }

    mutating func number(width: Int, in range: ClosedRange<Int64>) -> Int64? {
      var value: Int64 = 0
      for _ in 0..<width {
        guard let byte: UInt8 = self.rest.first, byte &- 0x30 < 10 else { return nil }
        self.rest.removeFirst()
        value = value * 10 + Int64(byte - 0x30)
      }
      return range.contains(value) ? value : nil
    }

    mutating func date() -> Int64? {
      guard let year: Int64 = self.number(width: 4, in: 1...9_999), self.take("-"),
        let month: Int64 = self.number(width: 2, in: 1...12), self.take("-"), let day: Int64 = self.number(width: 2, in: 1...31)
      else { return nil }
      return day <= CivilTime.dayCount(year: year, month: month) ? CivilTime.days(year: year, month: month, day: day) : nil
    }

    mutating func hoursAndMinutes() -> Int64? {
      guard let hours: Int64 = self.number(width: 2, in: 0...23), self.take(":"), let minutes: Int64 = self.number(width: 2, in: 0...59)
      else { return nil }
      return hours * 3_600 + minutes * 60
    }

    mutating func zoneOffset() -> Int64? {
      guard let hours: Int64 = self.number(width: 2, in: 0...23) else { return nil }
      if self.rest.isEmpty { return hours * 3_600 }
      _ = self.take(":")
      return self.number(width: 2, in: 0...59).map { hours * 3_600 + $0 * 60 }
    }

    mutating func time() -> (Int64, Int64)? {
      guard let start: Int64 = self.hoursAndMinutes(), self.take(":"), let seconds: Int64 = self.number(width: 2, in: 0...59)
      else { return nil }
      guard self.take(".") else { return (start + seconds, 0) }
      guard var nanoseconds: Int64 = self.number(width: 1, in: 0...9) else { return nil }
      for _ in 1..<9 { nanoseconds = nanoseconds * 10 + (self.number(width: 1, in: 0...9) ?? 0) }
      return (start + seconds, nanoseconds)
    }
  }
}
