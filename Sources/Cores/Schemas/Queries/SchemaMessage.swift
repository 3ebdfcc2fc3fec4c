/// A request to a `SchemaService`, or its response: byte strings, each after its length. Both sides are the same executable.
struct SchemaMessage {
  private(set) var bytes: ArraySlice<UInt8>

  init(_ bytes: ArraySlice<UInt8> = []) { self.bytes = bytes }

  init(texts: [String]) {
    self.bytes = []
    for text in texts { self.append(text.utf8) }
  }

  var isEmpty: Bool { self.bytes.isEmpty }

  mutating func append(_ part: some Collection<UInt8>) {
    for shift in [24, 16, 8, 0] { self.bytes.append(UInt8(truncatingIfNeeded: part.count >> shift)) }
    self.bytes += part
  }

  /// Empty at the end.
  mutating func next() -> ArraySlice<UInt8> {
    let part: ArraySlice<UInt8> = self.bytes.dropFirst(4).prefix(self.bytes.prefix(4).reduce(0) { $0 << 8 | Int($1) })
    self.bytes = self.bytes[part.endIndex...]
    return part
  }

  mutating func text() -> String { String(decoding: self.next(), as: UTF8.self) }

  mutating func rest<Element>(_ read: (inout SchemaMessage) -> Element) -> [Element] {
    var elements: [Element] = []
    while !self.isEmpty { elements.append(read(&self)) }
    return elements
  }
}
