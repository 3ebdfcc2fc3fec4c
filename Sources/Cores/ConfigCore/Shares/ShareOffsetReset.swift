/// `share.auto.offset.reset`: where a share group starts in a partition that it has not read before.
public enum ShareOffsetReset: Hashable, Sendable {
  case earliest
  case latest
  /// At the first record that is at most this old.
  case age(milliseconds: Int64)

  public init?(_ text: String) {
    let prefix: String = "by_duration:"
    switch text {
    case "earliest": self = .earliest
    case "latest": self = .latest
    default:
      guard text.hasPrefix(prefix), let seconds = Self.seconds(in: text.dropFirst(prefix.count).uppercased()) else { return nil }
      self = .age(milliseconds: Int64(min(seconds, 1e15) * 1000))
    }
  }

  /// Reads an ISO 8601 duration of the form PnDTnHnMn.nS.
  private static func seconds(in text: String) -> Double? {
    guard text.hasPrefix("P"), text.count > 1, !text.hasSuffix("T") else { return nil }
    var rest: Substring = text.dropFirst()
    func take(_ unit: Character, _ scale: Double) -> Double {
      let digits: Substring = rest.prefix { $0.isASCII && $0.isNumber || unit == "S" && $0 == "." }
      guard rest.dropFirst(digits.count).first == unit, let number = Double(digits) else { return 0 }
      rest = rest.dropFirst(digits.count + 1)
      return number * scale
    }
    var seconds: Double = take("D", 86_400)
    if rest.first == "T" {
      rest = rest.dropFirst()
      seconds += take("H", 3600) + take("M", 60) + take("S", 1)
    }
    return rest.isEmpty ? seconds : nil
  }
}
