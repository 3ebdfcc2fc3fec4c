/// Tests one field of a JSON document without building the document. Text that is not JSON fails where the scan cannot go on.
///
/// A path is names joined by dots, and a name may itself contain dots. In an array, a number selects one element, and any other path
/// tries them all. The value is compared as text with strings and other scalars alike, apart from trailing zeros after a decimal point.
public struct JSONFieldTest: Hashable, Sendable {
  private let path: [UInt8]
  /// Nil if the field only has to exist.
  private let value: [UInt8]?

  /// Also reads `$.items[0].id` and `.items[].id`.
  public init(path: String, value: String?) {
    let dotted: String = path.replacing("[]", with: "").replacing("[*]", with: "").replacing(#/\[(\d+)\]/#) { ".\($0.1)" }
    self.path = Array(dotted.utf8.dropFirst(dotted.hasPrefix("$.") ? 2 : dotted.hasPrefix(".") ? 1 : 0))
    self.value = value.map { Array($0.utf8) }
  }

  /// Every matching document without a backslash contains these bytes.
  public var requiredBytes: [UInt8] { self.value?.withUnsafeBytes { Array(Scan.withoutTrailingZeros($0)) } ?? [] }

  /// They come right after this: the last name of the path, with its closing quote. Nil if that may be an index.
  public var requiredName: [UInt8]? {
    guard let name = self.path.split(separator: UInt8(ascii: ".")).last, self.path.last != UInt8(ascii: "."),
      Int(String(decoding: name, as: UTF8.self)) == nil
    else { return nil }
    return name + [UInt8(ascii: "\"")]
  }

  public func matches(_ document: UnsafeRawBufferPointer) -> Bool {
    self.path.withUnsafeBytes { path in
      (self.value ?? []).withUnsafeBytes { value in
        var scan: Scan = Scan(bytes: document, path: path, wanted: self.value == nil ? nil : value)
        if document.count >= 3, (document[0], document[1], document[2]) == (0xEF, 0xBB, 0xBF) { scan.position = 3 }
        return scan.value(at: 0, depth: 0)
      }
    }
  }

  private struct Scan {
    typealias Bytes = UnsafeRawBufferPointer

    let bytes: Bytes
    let path: Bytes
    let wanted: Bytes?
    var position: Int = 0

    /// Reads one value, unless it finds a match first. `place` is where the rest of the path begins.
    mutating func value(at place: Int, depth: Int) -> Bool {
      guard let first = self.peek() else { return false }
      let isTarget: Bool = place >= self.path.count
      if isTarget, self.wanted == nil { return true }
      if depth < 64, self.take("[") { return self.elements(at: place, depth: depth + 1) }
      if depth < 64, !isTarget, self.take("{") { return self.members(at: place, depth: depth + 1) }
      let token: Bytes = self.skip()
      guard isTarget, let wanted else { return false }
      if first == UInt8(ascii: "\"") { return Self.withText(of: token) { $0.elementsEqual(wanted) } }
      return !token.isEmpty && Self.withoutTrailingZeros(token).elementsEqual(Self.withoutTrailingZeros(wanted))
    }

    private mutating func members(at place: Int, depth: Int) -> Bool {
      while self.peek() == UInt8(ascii: "\"") {
        let name: Bytes = self.skip()
        guard self.take(":") else { break }
        if let next = Self.withText(of: name, { self.place(after: $0, at: place) }) {
          if self.value(at: next, depth: depth) { return true }
        } else {
          self.skip()
        }
        guard self.take(",") else { break }
      }
      if !self.take("}") { self.position = self.bytes.count }
      return false
    }

    private mutating func elements(at place: Int, depth: Int) -> Bool {
      let step: Slice<Bytes> = self.path.dropFirst(place).prefix { $0 != UInt8(ascii: ".") }
      let selected: Int? = Int(String(decoding: step, as: UTF8.self))
      var index: Int = 0
      while self.peek() != UInt8(ascii: "]") {
        if selected ?? index != index {
          self.skip()
        } else if self.value(at: selected == nil ? place : place + step.count + 1, depth: depth) {
          return true
        }
        guard self.take(",") else { break }
        index += 1
      }
      if !self.take("]") { self.position = self.bytes.count }
      return false
    }

    /// Nil unless the path continues with this name.
    private func place(after name: Bytes, at place: Int) -> Int? {
      let end: Int = place + name.count
      guard end == self.path.count || end < self.path.count && self.path[end] == UInt8(ascii: ".") else { return nil }
      return self.path[place..<end].elementsEqual(name) ? end + 1 : nil
    }

    private mutating func peek() -> UInt8? {
      while self.position < self.bytes.count, self.bytes[self.position] <= 0x20 { self.position += 1 }
      return self.position < self.bytes.count ? self.bytes[self.position] : nil
    }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
      guard self.peek() == UInt8(ascii: character) else { return false }
      self.position += 1
      return true
    }

    /// Passes one value, and returns its text.
    @discardableResult
    private mutating func skip() -> Bytes {
      _ = self.peek()
      let (bytes, start, count): (Bytes, Int, Int) = (self.bytes, self.position, self.bytes.count)
      var (end, depth): (Int, Int) = (start, 0)
      scanning: while end < count {
        switch bytes[end] {
        case UInt8(ascii: "\""):
          end = Self.skipPlainWords(bytes, from: end &+ 1)
          while end < count, bytes[end] != UInt8(ascii: "\"") { end &+= bytes[end] == UInt8(ascii: "\\") ? 2 : 1 }
        case UInt8(ascii: "{"), UInt8(ascii: "["): depth += 1
        case UInt8(ascii: "}"), UInt8(ascii: "]"): if depth == 0 { break scanning } else { depth -= 1 }
        case UInt8(ascii: ","), UInt8(ascii: ":"), 0...0x20: if depth == 0 { break scanning }
        default: break
        }
        end &+= 1
      }
      self.position = min(end, count)
      return Bytes(rebasing: bytes[start..<self.position])
    }

    /// Passes eight bytes at a time, while none is a quote or a backslash.
    private static func skipPlainWords(_ bytes: Bytes, from start: Int) -> Int {
      let ones: UInt64 = 0x0101_0101_0101_0101
      var end: Int = start
      while end &+ 8 <= bytes.count {
        let word: UInt64 = bytes.loadUnaligned(fromByteOffset: end, as: UInt64.self)
        let (quotes, backslashes): (UInt64, UInt64) = (word ^ ones &* 0x22, word ^ ones &* 0x5C)
        if ((quotes &- ones) & ~quotes | (backslashes &- ones) & ~backslashes) & ones << 7 != 0 { break }
        end &+= 8
      }
      return end
    }

    /// `token` is a string with its quotes.
    private static func withText<Result>(of token: Bytes, _ body: (Bytes) -> Result) -> Result {
      guard token.count >= 2, token.last == UInt8(ascii: "\"") else { return body(token) }
      guard token.contains(UInt8(ascii: "\\")), case .string(let text)? = try? JSONParser.parse(token) else {
        return body(Bytes(rebasing: token[1..<token.count - 1]))
      }
      return Array(text.utf8).withUnsafeBytes(body)
    }

    static func withoutTrailingZeros(_ number: Bytes) -> Bytes {
      guard number.last == UInt8(ascii: "0"), let point = number.lastIndex(where: { $0 &- UInt8(ascii: "0") > 9 }),
        number[point] == UInt8(ascii: "."), let last = number.lastIndex(where: { $0 != UInt8(ascii: "0") })
      else { return number }
      return Bytes(rebasing: number[..<(last == point ? point : last + 1)])
    }
  }
}
