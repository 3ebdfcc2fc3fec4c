/// What a sealed segment (`<base offset>.log.zst`) says of itself in a skippable frame between its frames and the seek table.
///
/// ```
/// 0x184D2A50 u32 | 16 u32 | "APUS" | version u32 = 1 | byteCount u64
/// ```
/// All little-endian. It makes opening a log cheap: two short reads of each file instead of all the tables.
public struct SealedLogInfo: Hashable, Sendable {
  public static let encodedByteCount = 24
  private static let magic: UInt32 = 0x184D_2A50
  /// Of the encoded form.
  public static let firstByte = UInt8(truncatingIfNeeded: Self.magic)
  private static let name = Array("APUS".utf8)
  private static let version: UInt32 = 1

  /// Of the segment without compression.
  public var byteCount: Int64

  public init(byteCount: Int64) { self.byteCount = byteCount }

  public var encoded: [UInt8] {
    var bytes: [UInt8] = []
    func append<Value: FixedWidthInteger>(_ value: Value) {
      for shift in stride(from: 0, to: Value.bitWidth, by: 8) { bytes.append(UInt8(truncatingIfNeeded: value >> shift)) }
    }
    append(Self.magic)
    append(UInt32(Self.encodedByteCount - 8))
    bytes += Self.name
    append(Self.version)
    append(self.byteCount)
    return bytes
  }

  /// Nil if it is something else, or of a version that is not known.
  public init?(decoding bytes: [UInt8]) {
    guard bytes.count == Self.encodedByteCount else { return nil }
    self.byteCount = bytes.suffix(8).reversed().reduce(0) { $0 << 8 | Int64($1) }
    // Indexes have 32 bits for a position.
    guard (0...Int64(UInt32.max)).contains(self.byteCount), self.encoded == bytes else { return nil }
  }
}
