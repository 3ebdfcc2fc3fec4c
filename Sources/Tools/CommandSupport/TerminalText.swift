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

  /// Escapes what a JSON writer may leave raw in the compact JSON at `output[start...]`. It parses to the same value.
  package static func escapeJSON(in output: inout [UInt8], from start: Int) {
    // Without an early exit, the loop can be vectorized.
    let highest: UInt8 = output.withUnsafeBufferPointer { UnsafeBufferPointer(rebasing: $0[start...]).reduce(0) { max($0, $1) } }
    guard highest >= 0x7F else { return }
    let text: String = self.escapedAsJSON(String(decoding: output[start...], as: UTF8.self))
    output.removeSubrange(start...)
    output.append(contentsOf: text.utf8)
  }

  /// Appends a key, value or header for standard output. A pipe or file gets the exact bytes.
  /// A terminal gets escapes, except for tabs and line feeds.
  package static func appendData(_ bytes: UnsafeRawBufferPointer, to output: inout [UInt8]) {
    guard StandardOutput.isTerminal else { return output.append(contentsOf: bytes) }
    let text: String = String(decoding: bytes, as: UTF8.self)
    output += self.replacingUnsafe(in: text) { $0 == "\n" || $0 == "\t" ? String($0) : $0.escaped(asASCII: true) }.utf8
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
