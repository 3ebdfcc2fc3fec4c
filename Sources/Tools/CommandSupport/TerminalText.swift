import Observability

package enum TerminalText {
  /// Escapes control and formatting characters, so that a name from the cluster cannot forge lines or control the terminal.
  /// Escaping twice changes nothing more.
  package static func escaped(_ text: String) -> String { self.replacingUnsafe(in: text) { $0.escaped(asASCII: true) } }

  /// The same for a line of output. One that may be JSON gets JSON's escapes, so that it parses to the same value.
  static func escapedLine(_ text: String) -> String {
    guard text.utf8.first == UInt8(ascii: "{") || text.utf8.first == UInt8(ascii: "[") else { return self.escaped(text) }
    return self.escapedAsJSON(text)
  }

  package static func escapedAsJSON(_ text: String) -> String {
    self.replacingUnsafe(in: text) { scalar in scalar.utf16.map { "\\u\(("000" + String($0, radix: 16)).suffix(4))" }.joined() }
  }

  private static func replacingUnsafe(in text: String, with escape: (Unicode.Scalar) -> String) -> String {
    guard text.unicodeScalars.contains(where: { $0.isUnsafeToPrint }) else { return text }
    var result = ""
    for scalar in text.unicodeScalars {
      if scalar.isUnsafeToPrint { result += escape(scalar) } else { result.unicodeScalars.append(scalar) }
    }
    return result
  }
}
