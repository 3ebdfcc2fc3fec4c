/// Removes the byte order mark of a stream, and converts the stream to UTF-8 if the mark says UTF-16.
struct InputDecoder {
  private enum Encoding { case undecided, unchanged, utf16LittleEndian, utf16BigEndian }
  private static let marks: [(bytes: [UInt8], encoding: Encoding)] = [
    ([0xEF, 0xBB, 0xBF], .unchanged), ([0xFF, 0xFE], .utf16LittleEndian), ([0xFE, 0xFF], .utf16BigEndian),
  ]
  private static let lookaheadByteCount: Int = 1 << 16

  private var encoding: Encoding = .undecided
  /// The input while the encoding is undecided, or the start of a character that the next chunk completes.
  private var pending: [UInt8] = []
  /// The input is not the UTF-16 text that its mark announced. Everything before the error has been returned.
  private(set) var hasFailed: Bool = false

  /// False once the rest of the stream needs no decoding.
  var isNeeded: Bool { self.encoding != .unchanged }

  /// An empty chunk ends the stream.
  mutating func decode(_ chunk: ArraySlice<UInt8>) -> [UInt8] {
    var bytes = self.pending + Array(chunk)
    if self.encoding == .undecided {
      var mark = Self.marks.first { bytes.starts(with: $0.bytes) }
      if mark == nil, !chunk.isEmpty, Self.marks.contains(where: { $0.bytes.starts(with: bytes) }) {
        self.pending = bytes
        return []
      }
      // Binary data can start with the same two bytes. Text also has a line end or another ASCII character.
      if let encoding = mark?.encoding, encoding != .unchanged, !Self.hasASCII(bytes, as: encoding) {
        if !chunk.isEmpty, bytes.count < Self.lookaheadByteCount {
          self.pending = bytes
          return []
        }
        mark = nil
      }
      self.encoding = mark?.encoding ?? .unchanged
      bytes.removeFirst(mark?.bytes.count ?? 0)
    }
    self.pending = []
    if self.encoding == .unchanged { return bytes }
    let high = self.encoding == .utf16BigEndian ? 0 : 1
    var units = (0..<bytes.count / 2).map { UInt16(bytes[2 * $0 + high]) << 8 | UInt16(bytes[2 * $0 + 1 - high]) }
    if let last = units.last, UTF16.isLeadSurrogate(last) { units.removeLast() }
    self.pending = Array(bytes[(2 * units.count)...])
    // NUL means UTF-32 or binary data.
    let text = units.prefix { $0 != 0 }
    var output: [UInt8] = []
    let isInvalid = transcode(text.makeIterator(), from: UTF16.self, to: UTF8.self, stoppingOnError: true) { output.append($0) }
    self.hasFailed = isInvalid || text.count < units.count || chunk.isEmpty && !self.pending.isEmpty
    return output
  }

  private static func hasASCII(_ bytes: [UInt8], as encoding: Encoding) -> Bool {
    let high = encoding == .utf16BigEndian ? 0 : 1
    return (0..<min(bytes.count, Self.lookaheadByteCount) / 2).contains {
      bytes[2 * $0 + high] == 0 && (0x09...0x7E).contains(bytes[2 * $0 + 1 - high])
    }
  }
}
