import Base
import Logging
import Model

/// One line of the log: `2026-01-31T23:59:59.123Z INFO  message key=value key="a value"`.
///
/// Values are quoted when they would not read as one word; control characters never get out as they are, so that one event is one
/// line whatever a client sent.
public struct LogLine {
  public private(set) var bytes: [UInt8] = []

  public init(time: Timestamp, level: Logger.Level, message: String, fields: [(key: String, value: String)]) {
    self.bytes.reserveCapacity(64 + message.utf8.count + fields.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count + 4 })
    self.append(time)
    self.append(" ")
    self.append(Self.name(level))
    self.append(" ")
    self.appendEscaped(message)
    for (key, value) in fields {
      self.append(" ")
      self.appendEscaped(key)
      self.append("=")
      if Self.isWord(value) { self.append(value) } else { self.appendQuoted(value) }
    }
    self.append("\n")
  }

  public var text: String { String(decoding: self.bytes, as: UTF8.self) }

  /// Of equal length, so that messages begin in one column.
  private static func name(_ level: Logger.Level) -> String {
    switch level {
    case .trace: "TRACE"
    case .debug: "DEBUG"
    case .info: "INFO "
    case .notice: "NOTE "
    case .warning: "WARN "
    case .error: "ERROR"
    case .critical: "FATAL"
    }
  }

  private static func isWord(_ text: String) -> Bool {
    !text.isEmpty && text.unicodeScalars.allSatisfy { $0 != " " && $0 != "\"" && $0 != "=" && !$0.isUnsafeToPrint }
  }

  private mutating func append(_ text: String) { self.bytes.append(contentsOf: text.utf8) }

  private mutating func appendQuoted(_ text: String) {
    self.append("\"")
    self.appendEscaped(text, quote: true)
    self.append("\"")
  }

  private mutating func appendEscaped(_ text: String, quote: Bool = false) {
    for scalar in text.unicodeScalars {
      guard scalar.isASCII else {
        self.append(scalar.isUnsafeToPrint ? scalar.escaped(asASCII: true) : String(scalar))
        continue
      }
      let byte = UInt8(scalar.value)
      switch byte {
      case UInt8(ascii: "\""), UInt8(ascii: "\\"):
        if quote { self.append("\\") }
        self.bytes.append(byte)
      case UInt8(ascii: "\n"): self.append("\\n")
      case UInt8(ascii: "\r"): self.append("\\r")
      case UInt8(ascii: "\t"): self.append("\\t")
      case 0..<0x20, 0x7F:
        let digits = Array("0123456789abcdef".utf8)
        self.bytes += [UInt8(ascii: "\\"), UInt8(ascii: "x"), digits[Int(byte >> 4)], digits[Int(byte & 15)]]
      default: self.bytes.append(byte)
      }
    }
  }

  // MARK: Time

  private mutating func append(_ time: Timestamp) {
    let milliseconds = time.rawValue
    let day = Int64((Double(milliseconds) / 86_400_000).rounded(.down))
    let ofDay = milliseconds - day * 86_400_000
    let date = CivilTime.date(days: day)
    self.append(date.year, 4)
    self.append("-")
    self.append(date.month, 2)
    self.append("-")
    self.append(date.day, 2)
    self.append("T")
    self.append(ofDay / 3_600_000, 2)
    self.append(":")
    self.append(ofDay / 60_000 % 60, 2)
    self.append(":")
    self.append(ofDay / 1_000 % 60, 2)
    self.append(".")
    self.append(ofDay % 1_000, 3)
    self.append("Z")
  }

  private mutating func append(_ number: Int64, _ width: Int) {
    let digits = String(number)
    for _ in digits.utf8.count..<max(width, digits.utf8.count) { self.append("0") }
    self.append(digits)
  }
}
