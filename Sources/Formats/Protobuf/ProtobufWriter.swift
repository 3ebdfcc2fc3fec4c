/// Builds one Protocol Buffers message, without a schema.
public struct ProtobufWriter {
  public private(set) var bytes: [UInt8] = []

  public init() {}

  public mutating func append(_ number: Int, _ value: ProtobufReader.Value) {
    switch value {
    case .varint: self.tag(number, wireType: 0)
    case .fixed64: self.tag(number, wireType: 1)
    case .bytes: self.tag(number, wireType: 2)
    case .fixed32: self.tag(number, wireType: 5)
    }
    self.append(untagged: value)
  }

  public mutating func append(_ number: Int, integer: Int) { self.append(number, .varint(UInt64(truncatingIfNeeded: integer))) }
  public mutating func append(_ number: Int, bytes: [UInt8]) { self.append(number, .bytes(bytes[...])) }
  public mutating func append(_ number: Int, string: String) { self.append(number, bytes: Array(string.utf8)) }

  public mutating func append(_ number: Int, group: ArraySlice<UInt8>) {
    self.tag(number, wireType: 3)
    self.bytes += group
    self.tag(number, wireType: 4)
  }

  /// One element of a packed field.
  public mutating func append(untagged value: ProtobufReader.Value) {
    switch value {
    case .varint(let bits): self.varint(bits)
    case .fixed64(let bits): for index in 0..<8 { self.bytes.append(UInt8(truncatingIfNeeded: bits >> (8 * index))) }
    case .fixed32(let bits): for index in 0..<4 { self.bytes.append(UInt8(truncatingIfNeeded: bits >> (8 * index))) }
    case .bytes(let content):
      self.varint(UInt64(content.count))
      self.bytes += content
    }
  }

  private mutating func tag(_ number: Int, wireType: UInt64) { self.varint(UInt64(truncatingIfNeeded: number) << 3 | wireType) }

  private mutating func varint(_ value: UInt64) {
    var rest: UInt64 = value
    while rest >= 0x80 {
      self.bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    self.bytes.append(UInt8(rest))
  }
}
