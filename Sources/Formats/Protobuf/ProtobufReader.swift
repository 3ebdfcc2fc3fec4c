import Base

/// Walks the fields of one Protocol Buffers message, without a schema. A nested message is the `bytes` of its field.
public struct ProtobufReader {
  public struct Malformed: Error, Hashable, CustomStringConvertible {
    public let description: String
  }

  public enum Value: Hashable {
    case varint(UInt64)
    case fixed64(UInt64)
    case bytes(ArraySlice<UInt8>)
    case fixed32(UInt32)
  }

  private var rest: ArraySlice<UInt8>

  public init(_ message: ArraySlice<UInt8>) { self.rest = message }

  /// Nil at the end of the message.
  public mutating func next() throws(Malformed) -> (number: Int, value: Value)? {
    guard let (number, wireType) = try self.nextTag() else { return nil }
    return (number, try self.value(of: number, wireType: wireType))
  }

  public var isAtEnd: Bool { self.rest.isEmpty }

  /// Nil at the end of the message. The caller continues with `value` or `group`.
  public mutating func nextTag() throws(Malformed) -> (number: Int, wireType: UInt8)? {
    if self.rest.isEmpty { return nil }
    let tag: UInt64 = try self.varint()
    guard (1..<1 << 29).contains(tag >> 3) else { throw Malformed(description: "invalid field number \(tag >> 3)") }
    return (Int(tag >> 3), UInt8(tag & 7))
  }

  /// The value after a tag, or one element of a packed field.
  public mutating func value(of number: Int, wireType: UInt8) throws(Malformed) -> Value {
    switch wireType {
    case 0: return .varint(try self.varint())
    case 1: return .fixed64(try self.take(8).reversed().reduce(0) { $0 << 8 | UInt64($1) })
    case 2: return .bytes(try self.take(self.varint()))
    case 5: return .fixed32(try self.take(4).reversed().reduce(0) { $0 << 8 | UInt32($1) })
    default: throw Malformed(description: "field \(number) has the unsupported wire type \(wireType)")
    }
  }

  /// The fields between a tag of wire type 3 and its end tag.
  public mutating func group(_ number: Int) throws(Malformed) -> ArraySlice<UInt8> {
    let start: ArraySlice<UInt8> = self.rest
    var open: [Int] = [number]
    while open.count <= 100 {
      let length: Int = start.count - self.rest.count
      guard let (inner, wireType) = try self.nextTag(), wireType != 4 || open.popLast() == inner else { break }
      if open.isEmpty { return start.prefix(length) }
      if wireType == 3 { open.append(inner) } else if wireType != 4 { _ = try self.value(of: inner, wireType: wireType) }
    }
    throw Malformed(description: "group \(number) has no end tag or is nested too deeply")
  }

  /// Skips to the next string or message with this field number.
  public mutating func next(_ number: Int) throws(Malformed) -> ArraySlice<UInt8>? {
    while let field = try self.next() { if field.number == number, case .bytes(let bytes) = field.value { return bytes } }
    return nil
  }

  private mutating func varint() throws(Malformed) -> UInt64 {
    // Protocol Buffers allows ten full bytes, and ignores the excess bits.
    if let value: UInt64 = try? Varint.take(from: &self.rest, bitWidth: 70) { return value }
    self.rest = self.rest.dropFirst(Varint.maximumByteCount64)
    throw Malformed(description: "a varint is cut off or too long")
  }

  private mutating func take(_ count: UInt64) throws(Malformed) -> ArraySlice<UInt8> {
    guard count <= self.rest.count else { throw Malformed(description: "a field is longer than its message") }
    defer { self.rest = self.rest.dropFirst(Int(count)) }
    return self.rest.prefix(Int(count))
  }
}
