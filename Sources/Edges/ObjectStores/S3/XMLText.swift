/// The content of an XML element. AWS's responses have no CDATA, no prefixes, and no element within one of the same name.
struct XMLText {
  private static let entities: [String: String] = ["amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'"]

  let bytes: ArraySlice<UInt8>

  /// The complete elements with this name, at any depth.
  func all(_ name: String) -> [XMLText] {
    let (opening, closing): ([UInt8], [UInt8]) = (Array("<\(name)".utf8), Array("</\(name)>".utf8))
    var (found, position): ([XMLText], Int) = ([], self.bytes.startIndex)
    while let start = self.find(opening, from: position), let end = self.bytes[start...].firstIndex(of: UInt8(ascii: ">")) {
      position = end + 1
      guard " \t\r\n/>".utf8.contains(self.bytes[start + opening.count]) else { continue }
      guard let close = self.bytes[end - 1] == UInt8(ascii: "/") ? position : self.find(closing, from: position) else { break }
      found.append(XMLText(bytes: self.bytes[position..<close]))
      position = close
    }
    return found
  }

  /// The text of the first element with this name.
  subscript(name: String) -> String? { self.all(name).first?.text }

  var text: String {
    var (output, rest): ([UInt8], ArraySlice<UInt8>) = ([], self.bytes)
    while let byte = rest.popFirst() {
      if byte == UInt8(ascii: "&"), let end = rest.prefix(10).firstIndex(of: UInt8(ascii: ";")),
        let character = Self.entity(String(decoding: rest[..<end], as: UTF8.self))
      {
        output += character.utf8
        rest = rest[(end + 1)...]
      } else {
        output.append(byte)
      }
    }
    return String(decoding: output, as: UTF8.self)
  }

  static func escaped(_ text: String) -> String {
    text.unicodeScalars.map { $0.value < 0x20 || "&<>".unicodeScalars.contains($0) ? "&#\($0.value);" : String($0) }.joined()
  }

  private static func entity(_ name: String) -> String? {
    guard name.hasPrefix("#") else { return Self.entities[name] }
    let isHex: Bool = name.hasPrefix("#x")
    return UInt32(name.dropFirst(isHex ? 2 : 1), radix: isHex ? 16 : 10).flatMap { Unicode.Scalar($0) }.map { String($0) }
  }

  private func find(_ pattern: [UInt8], from start: Int) -> Int? {
    (start..<self.bytes.endIndex).first { self.bytes[$0] == pattern[0] && self.bytes[$0...].starts(with: pattern) }
  }
}
