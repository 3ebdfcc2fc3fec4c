/// Base64 (RFC 4648).
public enum Base64Text {
  private static let alphabet: [UInt8] = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

  /// The standard alphabet, with padding and without quotes.
  public static func append(_ bytes: UnsafeRawBufferPointer, to output: inout [UInt8]) {
    let alphabet: [UInt8] = Self.alphabet
    for start in stride(from: 0, to: bytes.count, by: 3) {
      let count: Int = bytes.count - start
      var group: Int = Int(bytes[start]) << 16
      if count > 1 { group |= Int(bytes[start + 1]) << 8 }
      if count > 2 { group |= Int(bytes[start + 2]) }
      output.append(alphabet[group >> 18])
      output.append(alphabet[group >> 12 & 63])
      output.append(count > 1 ? alphabet[group >> 6 & 63] : UInt8(ascii: "="))
      output.append(count > 2 ? alphabet[group & 63] : UInt8(ascii: "="))
    }
  }

  /// The URL-safe alphabet, without padding.
  public static func urlSafe(_ bytes: [UInt8]) -> String {
    var text: [UInt8] = []
    text.reserveCapacity(bytes.count / 3 * 4 + 4)
    bytes.withUnsafeBytes { Self.append($0, to: &text) }
    while text.last == UInt8(ascii: "=") { text.removeLast() }
    for index in text.indices {
      if text[index] == UInt8(ascii: "+") { text[index] = UInt8(ascii: "-") }
      if text[index] == UInt8(ascii: "/") { text[index] = UInt8(ascii: "_") }
    }
    return String(decoding: text, as: UTF8.self)
  }

  /// Accepts the standard and the URL-safe alphabet, with or without padding.
  public static func decode(_ text: String) -> [UInt8]? {
    var bytes: [UInt8] = []
    var group: UInt32 = 0
    var bitCount: Int = 0
    var padding: Int = 0
    for byte in text.utf8 {
      if byte == UInt8(ascii: "=") {
        padding += 1
        continue
      }
      guard padding == 0, let digit: UInt8 = Self.digit(byte) else { return nil }
      group = group << 6 | UInt32(digit)
      bitCount += 6
      if bitCount >= 8 {
        bitCount -= 8
        bytes.append(UInt8(truncatingIfNeeded: group >> bitCount))
      }
    }
    return bitCount < 6 && (padding == 0 || padding == bitCount / 2) ? bytes : nil
  }

  private static func digit(_ byte: UInt8) -> UInt8? {
    switch byte {
    case UInt8(ascii: "A")...UInt8(ascii: "Z"): byte - UInt8(ascii: "A")
    case UInt8(ascii: "a")...UInt8(ascii: "z"): byte - UInt8(ascii: "a") + 26
    case UInt8(ascii: "0")...UInt8(ascii: "9"): byte - UInt8(ascii: "0") + 52
    case UInt8(ascii: "+"), UInt8(ascii: "-"): 62
    case UInt8(ascii: "/"), UInt8(ascii: "_"): 63
    default: nil
    }
  }
}
