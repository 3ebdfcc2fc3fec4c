import Model
import NIOCore

/// Writes Kafka's primitive types, the counterpart of `WireReader`.
///
/// Writing never fails. Where a value has no encoding in the chosen version there is one rule each: null where the version has no null
/// is written as empty; a string of more than 32,767 bytes in a version that is not flexible is cut after the last whole character.
public struct WireWriter: Sendable {
  /// Bytes that belong into the message at `position` of `buffer` and are not in it: whoever sends the message puts them there.
  public struct Splice: Hashable, Sendable {
    /// Counted from the first byte of the buffer. Several splices may share one position; then their order counts.
    public var position: Int
    public var byteCount: Int
    public init(position: Int, byteCount: Int) { (self.position, self.byteCount) = (position, byteCount) }
  }

  public var buffer: ByteBuffer
  /// In the order of their positions.
  public var splices: [Splice] = []

  public init(_ buffer: ByteBuffer = ByteBuffer()) {
    self.buffer = buffer
    // From nothing it would grow six times for the smallest request.
    if buffer.capacity == 0 { self.buffer.reserveCapacity(128) }
  }

  /// The bytes of the message, those spliced in later included.
  public var byteCount: Int { self.splices.reduce(self.buffer.writerIndex) { $0 + $1.byteCount } }
}

// MARK: - Numbers

extension WireWriter {
  @inline(never)
  public mutating func writeInteger<T: FixedWidthInteger>(_ value: T) {
    let (size, place) = (MemoryLayout<T>.size, self.buffer.writerIndex)
    // Where there is room one store does it: `ByteBuffer`'s own way is three calls, the last of them to `memmove`.
    if self.buffer.writableBytes < size { self.buffer.reserveCapacity(minimumWritableBytes: size) }
    self.buffer.withVeryUnsafeMutableBytes { $0.storeBytes(of: value.bigEndian, toByteOffset: place, as: T.self) }
    self.buffer.moveWriterIndex(to: place + size)
  }

  public mutating func writeDouble(_ value: Double) { self.writeInteger(value.bitPattern) }
  public mutating func writeBool(_ value: Bool) { self.writeInteger(UInt8(value ? 1 : 0)) }
  public mutating func writeErrorCode(_ value: ErrorCode) { self.writeInteger(value.rawValue) }
  @inline(never)
  public mutating func writeUUID(_ value: KafkaUUID) { self.buffer.writeMultipleIntegers(value.high, value.low) }

  @inline(never)
  public mutating func writeUnsignedVarint(_ value: UInt32) { self.writeVarint(bits: UInt64(value)) }
  public mutating func writeVarint(_ value: Int32) { self.writeVarint(bits: UInt64(UInt32(bitPattern: (value << 1) ^ (value >> 31)))) }
  public mutating func writeVarlong(_ value: Int64) { self.writeVarint(bits: UInt64(bitPattern: (value << 1) ^ (value >> 63))) }

  private mutating func writeVarint(bits: UInt64) {
    var rest = bits
    while rest > 0x7F {
      self.writeInteger(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    self.writeInteger(UInt8(truncatingIfNeeded: rest))
  }

  /// How many bytes `writeUnsignedVarint` takes.
  public static func unsignedVarintByteCount(_ value: UInt32) -> Int { max(1, (32 - value.leadingZeroBitCount + 6) / 7) }
}

// MARK: - Strings and bytes

extension WireWriter {
  @inline(never)
  public mutating func writeString(_ value: String, flexible: Bool) {
    let length = value.utf8.count
    if flexible {
      self.writeUnsignedVarint(UInt32(length + 1))
      self.buffer.writeString(value)
    } else if length <= Int(Int16.max) {
      self.writeInteger(Int16(length))
      self.buffer.writeString(value)
    } else {
      self.writeCut(value)
    }
  }

  /// The longest run of whole characters of `value` that a 16-bit length can announce.
  private mutating func writeCut(_ value: String) {
    var end = value.utf8.index(value.utf8.startIndex, offsetBy: Int(Int16.max))
    while end.samePosition(in: value.unicodeScalars) == nil { value.utf8.formIndex(before: &end) }
    self.writeString(String(value[..<end]), flexible: false)
  }

  @inline(never)
  public mutating func writeNullableString(_ value: String?, flexible: Bool, nullable: Bool = true) {
    if let value {
      self.writeString(value, flexible: flexible)
    } else if flexible {
      self.writeUnsignedVarint(nullable ? 0 : 1)
    } else {
      self.writeInteger(Int16(nullable ? -1 : 0))
    }
  }

  @inline(never)
  public mutating func writeBytes(_ value: ByteBuffer, flexible: Bool) {
    self.writeCount(value.readableBytes, flexible: flexible)
    self.buffer.writeImmutableBuffer(value)
  }

  public mutating func writeNullableBytes(_ value: ByteBuffer?, flexible: Bool, nullable: Bool = true) {
    if let value { self.writeBytes(value, flexible: flexible) } else { self.writeNull(flexible: flexible, nullable: nullable) }
  }

  /// `.bytes` are copied into the buffer; of `.external` only the length is written and a splice remembers the place.
  public mutating func writeRecords(_ value: RecordData, flexible: Bool) {
    switch value {
    case .bytes(let bytes): self.writeBytes(bytes, flexible: flexible)
    case .external(let byteCount):
      self.writeCount(byteCount, flexible: flexible)
      if byteCount > 0 { self.splices.append(Splice(position: self.buffer.writerIndex, byteCount: byteCount)) }
    }
  }

  public mutating func writeNullableRecords(_ value: RecordData?, flexible: Bool, nullable: Bool = true) {
    if let value { self.writeRecords(value, flexible: flexible) } else { self.writeNull(flexible: flexible, nullable: nullable) }
  }

  /// The length of bytes or the count of an array: 32 bits, or compact.
  @inline(never)
  private mutating func writeCount(_ count: Int, flexible: Bool) {
    if flexible { self.writeUnsignedVarint(UInt32(count + 1)) } else { self.writeInteger(Int32(count)) }
  }

  /// Null, or empty where null is not allowed.
  @inline(never)
  private mutating func writeNull(flexible: Bool, nullable: Bool) {
    if flexible { self.writeUnsignedVarint(nullable ? 0 : 1) } else { self.writeInteger(Int32(nullable ? -1 : 0)) }
  }
}

// MARK: - Arrays and structures

extension WireWriter {
  public mutating func writeArray(_ elements: [some WireStruct], version: Int16, flexible: Bool) {
    self.writeCount(elements.count, flexible: flexible)
    for element in elements { element.encode(into: &self, version: version) }
  }

  public mutating func writeNullableArray(_ elements: [some WireStruct]?, version: Int16, flexible: Bool, nullable: Bool = true) {
    if let elements {
      self.writeArray(elements, version: version, flexible: flexible)
    } else {
      self.writeNull(flexible: flexible, nullable: nullable)
    }
  }

  @inline(never)
  public mutating func writeIntegers(_ elements: [some FixedWidthInteger], flexible: Bool) {
    self.writeCount(elements.count, flexible: flexible)
    for element in elements { self.writeInteger(element) }
  }

  public mutating func writeNullableIntegers(_ elements: [some FixedWidthInteger]?, flexible: Bool, nullable: Bool = true) {
    if let elements { self.writeIntegers(elements, flexible: flexible) } else { self.writeNull(flexible: flexible, nullable: nullable) }
  }

  @inline(never)
  public mutating func writeStrings(_ elements: [String], flexible: Bool) {
    self.writeCount(elements.count, flexible: flexible)
    for element in elements { self.writeString(element, flexible: flexible) }
  }

  public mutating func writeNullableStrings(_ elements: [String]?, flexible: Bool, nullable: Bool = true) {
    if let elements { self.writeStrings(elements, flexible: flexible) } else { self.writeNull(flexible: flexible, nullable: nullable) }
  }

  public mutating func writeUUIDs(_ elements: [KafkaUUID], flexible: Bool) {
    self.writeCount(elements.count, flexible: flexible)
    for element in elements { self.writeUUID(element) }
  }

  public mutating func writeNullableUUIDs(_ elements: [KafkaUUID]?, flexible: Bool, nullable: Bool = true) {
    if let elements { self.writeUUIDs(elements, flexible: flexible) } else { self.writeNull(flexible: flexible, nullable: nullable) }
  }

  /// A byte of 1 and the structure, or a byte of -1.
  public mutating func writeNullableStruct(_ value: (some WireStruct)?, version: Int16) {
    guard let value else { return self.writeInteger(-1 as Int8) }
    self.writeInteger(1 as Int8)
    value.encode(into: &self, version: version)
  }
}

// MARK: - Tagged fields

extension WireWriter {
  /// Begins a tagged field (KIP-482) whose size is known only at its end, and returns the place to give to `endTaggedField`.
  @inline(never)
  public mutating func beginTaggedField(_ tag: UInt32) -> Int {
    self.writeUnsignedVarint(tag)
    self.writeInteger(UInt8(0))
    return self.buffer.writerIndex
  }

  /// Sets the size. One byte was left for it, as nearly every tagged field is shorter than 128 bytes; a longer one is moved.
  @inline(never)
  public mutating func endTaggedField(_ start: Int) {
    let size = self.buffer.writerIndex - start
    if size < 0x80 {
      self.buffer.setInteger(UInt8(size), at: start - 1)
      return
    }
    let extra = Self.unsignedVarintByteCount(UInt32(size)) - 1
    self.buffer.writeRepeatingByte(0, count: extra)
    // The pointer starts at the buffer's index 0, whatever its reader index.
    self.buffer.withVeryUnsafeMutableBytes { bytes in
      let payload = UnsafeRawBufferPointer(rebasing: bytes[start..<start + size])
      UnsafeMutableRawBufferPointer(rebasing: bytes[(start + extra)...]).copyMemory(from: payload)
    }
    self.buffer.moveWriterIndex(to: start - 1)
    self.writeUnsignedVarint(UInt32(size))
    self.buffer.moveWriterIndex(to: start + extra + size)
  }
}
