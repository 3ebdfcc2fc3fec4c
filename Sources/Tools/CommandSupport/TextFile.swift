/// Reads whole text files in the encodings that editors and shells save.
package enum TextFile {
  /// `-` is standard input.
  package static func read(_ path: String) throws(CommandFailure) -> String {
    let bytes: [UInt8]
    do { bytes = try Descriptor.readAll(path == "-" ? "/dev/stdin" : path, byteCountMax: 4 << 20) } catch {
      throw CommandFailure("cannot read \(path): \(error)")
    }
    let text = self.decode(bytes)
    guard !text.utf8.contains(0) else { throw CommandFailure("\(path) is not a text file; save it as UTF-8") }
    return text
  }

  /// Decodes UTF-8, UTF-16 with a byte order mark, or else Latin-1, the encoding of Java's properties files. Drops the byte order mark.
  package static func decode(_ bytes: [UInt8]) -> String {
    if bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) {
      let units = stride(from: 2, to: bytes.count - 1, by: 2).map { UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1]) }
      return String(decoding: bytes[0] == 0xFE ? units : units.map { $0.byteSwapped }, as: UTF16.self)
    }
    let body = bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0)
    if let text = String(validating: body, as: UTF8.self) { return text }
    // Line by line, so that a Latin-1 comment does not change a UTF-8 value.
    return body.split(separator: 0x0A, omittingEmptySubsequences: false).map { line in
      String(validating: line, as: UTF8.self) ?? String(decoding: line.map { UInt16($0) }, as: UTF16.self)
    }.joined(separator: "\n")
  }
}
