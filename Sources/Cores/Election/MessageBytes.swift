import Base

/// The bytes of a message while it is written or read: integers of variable length, strings and lists behind their length.
public struct MessageBytes: Hashable, Sendable {
  public private(set) var bytes: [UInt8]
  private var position = 0

  public init(_ bytes: [UInt8] = []) { self.bytes = bytes }

  public var count: Int { self.bytes.count }
  public var isAtEnd: Bool { self.position == self.bytes.count }

  /// Empty again, with its room.
  public mutating func removeAll() {
    self.bytes.removeAll(keepingCapacity: true)
    self.position = 0
  }

  // MARK: Writing

  public mutating func write(_ value: UInt8) { self.bytes.append(value) }
  public mutating func write(_ value: Bool) { self.bytes.append(value ? 1 : 0) }

  /// Small magnitudes take few bytes.
  public mutating func write(_ value: some FixedWidthInteger & SignedInteger) {
    let wide = Int64(value)
    var rest = UInt64(bitPattern: (wide << 1) ^ (wide >> 63))
    while rest >= 0x80 {
      self.bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    self.bytes.append(UInt8(truncatingIfNeeded: rest))
  }

  public mutating func write<Element>(_ list: some Collection<Element>, _ body: (Element, inout MessageBytes) -> Void) {
    self.write(list.count)
    for element in list { body(element, &self) }
  }

  // MARK: Reading

  public mutating func readByte() throws(MessageError) -> UInt8 {
    guard self.position < self.bytes.count else { throw .truncated }
    defer { self.position += 1 }
    return self.bytes[self.position]
  }

  public mutating func readBool() throws(MessageError) -> Bool {
    switch try self.readByte() {
    case 0: return false
    case 1: return true
    case let other: throw .unknownCase(other)
    }
  }

  public mutating func readInteger<Value: FixedWidthInteger & SignedInteger>(as _: Value.Type = Value.self) throws(MessageError) -> Value {
    var rest: ArraySlice<UInt8> = self.bytes[self.position...]
    let raw: UInt64
    do { raw = try Varint.take(from: &rest, bitWidth: 64) } catch { throw error == .truncated ? .truncated : .outOfRange }
    self.position = rest.startIndex
    guard let value = Value(exactly: Int64(bitPattern: raw >> 1) ^ -Int64(bitPattern: raw & 1)) else { throw .outOfRange }
    return value
  }

  public mutating func readList<Element>(
    _ body: (inout MessageBytes) throws(MessageError) -> Element
  ) throws(MessageError) -> [Element] {
    let count = try self.readInteger(as: Int.self)
    // Each element takes a byte at least.
    guard count >= 0, count <= self.bytes.count - self.position else { throw .outOfRange }
    var list: [Element] = []
    list.reserveCapacity(count)
    for _ in 0..<count { list.append(try body(&self)) }
    return list
  }
}

/// What can be sent and kept.
public protocol BytesRepresentable: Sendable {
  func write(to bytes: inout MessageBytes)
  init(from bytes: inout MessageBytes) throws(MessageError)
}

/// What algorithms save that have nothing to save.
extension Never: BytesRepresentable {
  public func write(to bytes: inout MessageBytes) {}
  public init(from bytes: inout MessageBytes) throws(MessageError) { throw .unknownCase(0) }
}

/// Why bytes are no message.
public enum MessageError: Error, Hashable, Sendable {
  case truncated
  case outOfRange
  /// No case, flag or kind has this number.
  case unknownCase(UInt8)
}

/// A message that is nothing but its name.
public protocol PlainMessage: ElectionMessage, RawRepresentable where RawValue == UInt8 {}

extension PlainMessage {
  public var name: String { "\(self)" }
  public func write(to bytes: inout MessageBytes) { bytes.write(self.rawValue) }
  public init(from bytes: inout MessageBytes) throws(MessageError) {
    let number = try bytes.readByte()
    guard let message = Self(rawValue: number) else { throw .unknownCase(number) }
    self = message
  }
}
