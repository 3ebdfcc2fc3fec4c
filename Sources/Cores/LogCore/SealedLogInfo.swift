/// What a sealed segment (`<base offset>.log.zst`) says of itself in a skippable frame between its frames and the seek table.
///
/// ```
/// 0x184D2A51 + byteCount % 13 u32 | 4 u32 | byteCount u32
/// 0x184D2A50 u32 | 16 u32 | "APUS" | version u32 = 1 | byteCount u64      (first release; only read)
/// ```
/// All little-endian. It makes opening a log cheap: two short reads of each file instead of all the tables.
///
/// zstd leaves the low four bits of the magic number free. They hold a check digit, which detects any single flipped bit.
/// The frame and its seek table entry together are as long as the first release's frame, which had no entry. That release therefore
/// finds the end of the data where it expects it, and can read the file after a rollback.
public struct SealedLogInfo: Hashable, Sendable {
  public static let encodedByteCount = 12
  public static let legacyByteCount = 24
  private static let magic: UInt32 = 0x184D_2A50
  /// "APUS".
  private static let name: UInt32 = 0x5355_5041

  /// Of the segment without compression. Indexes have 32 bits for a position.
  public var byteCount: Int64

  public init(byteCount: Int64) { self.byteCount = byteCount }

  private static func magic(for byteCount: UInt32) -> UInt32 { self.magic + 1 + byteCount % 13 }

  public var encoded: [UInt8] {
    let byteCount = UInt32(self.byteCount)
    let words: [UInt32] = [Self.magic(for: byteCount), 4, byteCount]
    return words.flatMap { word in stride(from: 0, to: 32, by: 8).map { UInt8(truncatingIfNeeded: word >> $0) } }
  }

  /// Decodes the frame with which `bytes` end, in either form. Nil if they end with something else.
  public init?(endOf bytes: ArraySlice<UInt8>) {
    func word(fromEnd index: Int) -> UInt32 { bytes.suffix(4 * index).prefix(4).reversed().reduce(0) { $0 << 8 | UInt32($1) } }

    guard bytes.count >= Self.encodedByteCount else { return nil }
    if word(fromEnd: 2) == 4, word(fromEnd: 3) == Self.magic(for: word(fromEnd: 1)) {
      self.byteCount = Int64(word(fromEnd: 1))
      return
    }
    guard bytes.count >= Self.legacyByteCount, word(fromEnd: 6) == Self.magic, word(fromEnd: 5) == 16, word(fromEnd: 4) == Self.name,
      word(fromEnd: 3) == 1, word(fromEnd: 1) == 0
    else { return nil }
    self.byteCount = Int64(word(fromEnd: 2))
  }
}
