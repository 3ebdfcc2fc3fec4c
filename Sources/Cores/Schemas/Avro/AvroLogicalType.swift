import Base
import JSON

/// How the value of a primitive or fixed type is shown.
enum AvroLogicalType: Equatable {
  case plain, bigDecimal, uuid, date, duration
  case decimal(precision: Int32, scale: Int32)
  case time(Unit)
  case timestamp(Unit, isLocal: Bool)

  /// The raw value is the number of fraction digits.
  enum Unit: Int {
    case millis = 3
    case micros = 6
    case nanos = 9

    var perSecond: Int64 { self == .millis ? 1_000 : self == .micros ? 1_000_000 : 1_000_000_000 }
    var nanoseconds: Int64 { self == .millis ? 1_000_000 : self == .micros ? 1_000 : 1 }
  }

  /// An unknown or invalid logical type is ignored, as the specification requires.
  init(_ json: JSONValue, kind: AvroType.Kind, size: Int) {
    self = .plain
    guard case .string(let name)? = json["logicalType"] else { return }
    switch (name, kind) {
    case ("decimal", .bytes), ("decimal", .fixed):
      let digitsPerBit: Double = 0.301_029_995_663_981_2
      let precisionMax: Int = kind == .bytes ? .max : Int(Double(8 * size - 1) * digitsPerBit)
      guard case .integer(let precision)? = json["precision"], case .integer(let scale) = json["scale"] ?? .integer(0),
        precision > 0, precision <= precisionMax, precision <= Int32.max, scale >= 0, scale <= precision, size <= AvroDecimal.bytesMax
      else { return }
      self = .decimal(precision: Int32(precision), scale: Int32(scale))
    case ("big-decimal", .bytes): self = .bigDecimal
    case ("uuid", .string): self = .uuid
    case ("uuid", .fixed) where size == 16: self = .uuid
    case ("duration", .fixed) where size == 12: self = .duration
    case ("date", .int): self = .date
    case ("time-millis", .int): self = .time(.millis)
    case ("time-micros", .long): self = .time(.micros)
    case ("timestamp-millis", .long): self = .timestamp(.millis, isLocal: false)
    case ("timestamp-micros", .long): self = .timestamp(.micros, isLocal: false)
    case ("timestamp-nanos", .long): self = .timestamp(.nanos, isLocal: false)
    case ("local-timestamp-millis", .long): self = .timestamp(.millis, isLocal: true)
    case ("local-timestamp-micros", .long): self = .timestamp(.micros, isLocal: true)
    case ("local-timestamp-nanos", .long): self = .timestamp(.nanos, isLocal: true)
    default: break
    }
  }

  /// What an error says was expected.
  var expectation: String? {
    switch self {
    case .plain: nil
    case .bigDecimal: "a decimal"
    case .decimal(let precision, let scale): "a decimal with precision \(precision) and scale \(scale)"
    case .uuid: "a UUID"
    case .date: "a date such as 2024-02-29"
    case .duration: "a duration such as P1M2DT3.004S"
    case .time(let unit): "a time such as 23:59:59.\("123456789".prefix(unit.rawValue))"
    case .timestamp(let unit, let isLocal):
      "a timestamp such as 2024-02-29T23:59:59.\("123456789".prefix(unit.rawValue))\(isLocal ? "" : "Z")"
    }
  }

  /// Appends a date, time or timestamp as a JSON string. Returns false and appends nothing if the value is out of range.
  func appendTime(_ value: Int64, to output: inout [UInt8]) -> Bool {
    switch self {
    case .date:
      guard CivilTime.days.contains(value) else { return false }
      output.append(UInt8(ascii: "\""))
      CivilTime.appendDate(days: value, to: &output)
    case .time(let unit):
      guard value >= 0, value < CivilTime.secondsPerDay * unit.perSecond else { return false }
      output.append(UInt8(ascii: "\""))
      let nanoseconds: Int64 = value % unit.perSecond * unit.nanoseconds
      CivilTime.appendTime(seconds: value / unit.perSecond, nanoseconds: nanoseconds, fractionDigits: unit.rawValue, to: &output)
    case .timestamp(let unit, let isLocal):
      var (seconds, rest): (Int64, Int64) = value.quotientAndRemainder(dividingBy: unit.perSecond)
      if rest < 0 { (seconds, rest) = (seconds - 1, rest + unit.perSecond) }
      guard CivilTime.seconds.contains(seconds) else { return false }
      output.append(UInt8(ascii: "\""))
      CivilTime.appendTimestamp(seconds: seconds, nanoseconds: rest * unit.nanoseconds, fractionDigits: unit.rawValue, to: &output)
      if !isLocal { output.append(UInt8(ascii: "Z")) }
    case .plain, .bigDecimal, .decimal, .uuid, .duration: return false
    }
    output.append(UInt8(ascii: "\""))
    return true
  }

  /// The reverse of `appendTime`. Nothing is rounded.
  func parseTime(_ text: String) -> Int64? {
    func count(_ unit: Unit, _ seconds: Int64, _ nanoseconds: Int64) -> Int64? {
      guard nanoseconds.isMultiple(of: unit.nanoseconds) else { return nil }
      let whole: Int128 = Int128(seconds) &* Int128(unit.perSecond)
      return Int64(exactly: whole + Int128(nanoseconds / unit.nanoseconds))
    }
    switch self {
    case .date: return CivilTime.parseDate(text)
    case .time(let unit): return CivilTime.parseTime(text).flatMap { count(unit, $0.seconds, $0.nanoseconds) }
    case .timestamp(let unit, let isLocal):
      return CivilTime.parseTimestamp(text).flatMap { $0.hasZone == isLocal ? nil : count(unit, $0.seconds, $0.nanoseconds) }
    case .plain, .bigDecimal, .decimal, .uuid, .duration: return nil
    }
  }

  static func appendUUID(_ bytes: UnsafeRawBufferPointer, to output: inout [UInt8]) {
    func digit(_ value: UInt8) -> UInt8 { value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "a") + value - 10 }
    for (index, byte) in bytes.enumerated() {
      if (4...10).contains(index), index.isMultiple(of: 2) { output.append(UInt8(ascii: "-")) }
      output.append(digit(byte >> 4))
      output.append(digit(byte & 15))
    }
  }

  static func parseUUID(_ text: String) -> [UInt8]? {
    guard text.utf8.count == 36 else { return nil }
    var digits: [UInt8] = []
    for (index, byte) in text.utf8.enumerated() {
      if [8, 13, 18, 23].contains(index) {
        guard byte == UInt8(ascii: "-") else { return nil }
      } else {
        guard let digit: Int = Character(Unicode.Scalar(byte)).hexDigitValue else { return nil }
        digits.append(UInt8(digit))
      }
    }
    return stride(from: 0, to: 32, by: 2).map { (index: Int) -> UInt8 in digits[index] << 4 | digits[index + 1] }
  }

  /// The 12 bytes are months, days and milliseconds.
  static func appendDuration(_ bytes: UnsafeRawBufferPointer, to output: inout [UInt8]) {
    func part(_ index: Int) -> Int64 { Int64(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: 4 * index, as: UInt32.self))) }
    output.append(UInt8(ascii: "P"))
    AvroJSON.append(part(0), to: &output)
    output.append(UInt8(ascii: "M"))
    AvroJSON.append(part(1), to: &output)
    output.append(contentsOf: "DT".utf8)
    AvroJSON.append(part(2) / 1_000, to: &output)
    CivilTime.appendFraction(nanoseconds: part(2) % 1_000 * 1_000_000, to: &output)
    output.append(UInt8(ascii: "S"))
  }

  /// ISO 8601, such as `P1Y2M3DT4H5M6.5S`. Every part is optional.
  static func parseDuration(_ text: String) -> [UInt8]? {
    var rest: ArraySlice<UInt8> = ArraySlice(text.utf8)
    func take(_ unit: Unicode.Scalar, times factor: Int64, scale: Int = 0) -> Int64 {
      let digits: ArraySlice<UInt8> = rest.prefix { $0 &- 0x30 < 10 || $0 == UInt8(ascii: ".") }
      guard rest.dropFirst(digits.count).first == UInt8(ascii: unit),
        let number: Int64 = AvroDecimal(String(decoding: digits, as: UTF8.self))?.integer(scale: scale), number <= UInt32.max
      else { return 0 }
      rest = rest.dropFirst(digits.count + 1)
      return number * factor
    }
    guard rest.popFirst() == UInt8(ascii: "P"), !rest.isEmpty else { return nil }
    var parts: [Int64] = [take("Y", times: 12) + take("M", times: 1), take("W", times: 7) + take("D", times: 1), 0]
    if rest.first == UInt8(ascii: "T"), rest.count > 1 {
      rest.removeFirst()
      parts[2] = take("H", times: 3_600_000) + take("M", times: 60_000) + take("S", times: 1, scale: 3)
    }
    guard rest.isEmpty, parts.allSatisfy({ $0 <= UInt32.max }) else { return nil }
    return parts.flatMap { withUnsafeBytes(of: UInt32($0).littleEndian) { Array($0) } }
  }
}
