/// ISO 8601 text in the proleptic Gregorian calendar, counted from 1970-01-01, without leap seconds. The text has no quotes.
enum CivilTime {
  static let secondsPerDay: Int64 = 86_400
  /// The years 1 to 9999.
  static let days: ClosedRange<Int64> = -719_162...2_932_896
  /// The years 1 to 9999.
  static let seconds: ClosedRange<Int64> = -62_135_596_800...253_402_300_799

  /// `2024-02-29`. The caller checks the value against `days`.
  static func appendDate(days: Int64, to output: inout [UInt8]) {
    // Years start in March here, so that a leap day is the last day. An era has 400 years.
    let shifted: UInt32 = UInt32(truncatingIfNeeded: days &+ 719_468)
    let dayOfEra: UInt32 = shifted % 146_097
    let leapDays: UInt32 = dayOfEra / 1_460 - dayOfEra / 36_524 + dayOfEra / 146_096
    let yearOfEra: UInt32 = (dayOfEra - leapDays) / 365
    let yearStart: UInt32 = 365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100
    let dayOfYear: UInt32 = dayOfEra - yearStart
    let month: UInt32 = (5 * dayOfYear + 2) / 153
    let monthStart: UInt32 = (153 * month + 2) / 5
    let year: UInt32 = shifted / 146_097 * 400 + yearOfEra + month / 10
    Self.append(year, width: 4, to: &output)
    output.append(UInt8(ascii: "-"))
    Self.append((month + 2) % 12 + 1, width: 2, to: &output)
    output.append(UInt8(ascii: "-"))
    Self.append(dayOfYear - monthStart + 1, width: 2, to: &output)
  }

  /// `23:59:59.250`, from the seconds since midnight.
  static func appendTime(seconds: Int64, nanoseconds: Int64, fractionDigits: Int? = nil, to output: inout [UInt8]) {
    let seconds: UInt32 = UInt32(truncatingIfNeeded: seconds)
    Self.append(seconds / 3_600, width: 2, to: &output)
    output.append(UInt8(ascii: ":"))
    Self.append(seconds / 60 % 60, width: 2, to: &output)
    output.append(UInt8(ascii: ":"))
    Self.append(seconds % 60, width: 2, to: &output)
    Self.appendFraction(nanoseconds: nanoseconds, digits: fractionDigits, to: &output)
  }

  /// `2024-02-29T23:59:59.250`, without a zone. The caller checks the value against `seconds`.
  static func appendTimestamp(seconds: Int64, nanoseconds: Int64, fractionDigits: Int? = nil, to output: inout [UInt8]) {
    let rest: Int64 = seconds % Self.secondsPerDay
    Self.appendDate(days: seconds / Self.secondsPerDay - (rest < 0 ? 1 : 0), to: &output)
    output.append(UInt8(ascii: "T"))
    Self.appendTime(
      seconds: rest < 0 ? rest + Self.secondsPerDay : rest, nanoseconds: nanoseconds, fractionDigits: fractionDigits, to: &output)
  }

  /// `.250`, with 0, 3, 6 or 9 digits. The default is the fewest that lose nothing.
  static func appendFraction(nanoseconds: Int64, digits: Int? = nil, to output: inout [UInt8]) {
    let value: UInt32 = UInt32(truncatingIfNeeded: nanoseconds)
    let width: Int = digits ?? (value == 0 ? 0 : value.isMultiple(of: 1_000_000) ? 3 : value.isMultiple(of: 1_000) ? 6 : 9)
    guard width > 0 else { return }
    output.append(UInt8(ascii: "."))
    let unit: UInt32 = width == 3 ? 1_000_000 : width == 6 ? 1_000 : 1
    Self.append(value / unit, width: width, to: &output)
  }

  /// The days of `2024-02-29`.
  static func parseDate(_ text: String) -> Int64? {
    var scanner: Scanner = Scanner(text)
    guard let days: Int64 = scanner.date(), scanner.rest.isEmpty else { return nil }
    return days
  }

  /// The time since midnight of `23:59:59.25`.
  static func parseTime(_ text: String) -> (seconds: Int64, nanoseconds: Int64)? {
    var scanner: Scanner = Scanner(text)
    guard let time: (Int64, Int64) = scanner.time(), scanner.rest.isEmpty else { return nil }
    return time
  }

  /// RFC 3339 with an optional zone. The result is in UTC and within `seconds`.
  static func parseTimestamp(_ text: String) -> (seconds: Int64, nanoseconds: Int64, hasZone: Bool)? {
    var scanner: Scanner = Scanner(text)
    guard let days: Int64 = scanner.date(), scanner.take("T") || scanner.take("t"),
      let time: (seconds: Int64, nanoseconds: Int64) = scanner.time()
    else { return nil }
    var seconds: Int64 = days * Self.secondsPerDay + time.seconds
    let hasZone: Bool = !scanner.rest.isEmpty
    if hasZone, !scanner.take("Z"), !scanner.take("z") {
      let isWest: Bool = scanner.take("-")
      guard isWest || scanner.take("+"), let offset: Int64 = scanner.hoursAndMinutes() else { return nil }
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

    /// No valid text is longer than 35 bytes.
    init(_ text: String) { self.rest = ArraySlice(text.utf8.prefix(36)) }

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
      let days: Int64 = Self.firstDay(year: year, month: month) + day - 1
      return days < Self.firstDay(year: year, month: month + 1) ? days : nil
    }

    static func firstDay(year: Int64, month: Int64) -> Int64 {
      let years: Int64 = month < 3 ? year - 1 : year
      let months: Int64 = (month + 9) % 12
      let leapDays: Int64 = years / 4 - years / 100 + years / 400
      let dayOfYear: Int64 = (153 * months + 2) / 5
      return years * 365 + leapDays + dayOfYear - 719_468
    }

    mutating func hoursAndMinutes() -> Int64? {
      guard let hours: Int64 = self.number(width: 2, in: 0...23), self.take(":"), let minutes: Int64 = self.number(width: 2, in: 0...59)
      else { return nil }
      return hours * 3_600 + minutes * 60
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
