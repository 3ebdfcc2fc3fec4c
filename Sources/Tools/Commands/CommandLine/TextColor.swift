#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Colours for people: none where the output is a file or a pipe, or where NO_COLOR (no-color.org) is set.
enum TextColor: String {
  case green = "32"
  case yellow = "33"
  case red = "31"

  static let isOn = isatty(1) == 1 && (getenv("NO_COLOR").map { $0.pointee == 0 } ?? true)

  func callAsFunction(_ text: String, isOn: Bool = Self.isOn) -> String { isOn ? "\u{1B}[\(self.rawValue)m\(text)\u{1B}[0m" : text }
}
