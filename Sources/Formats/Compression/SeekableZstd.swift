import CZstd

/// The table at the end of a file in zstd's seekable format: independent frames one after the other, then this in a skippable frame, so
/// that any zstd tool decompresses the whole and whoever knows the table a part (zstd, contrib/seekable_format, version 0.1.0).
///
/// ```
/// 0x184D2A5E u32 | size u32 | { compressedSize u32 | decompressedSize u32 | checksum u32 }... | frameCount u32 | 0x80 u8 | 0x8F92EAB1 u32
/// ```
/// All little-endian. The checksum is the lower half of the XXH64 of the frame's contents, which the frame has at its end as well.
///
/// One skippable frame, the trailer, lies between the data and the table. It has the last entry, and is not among `frames`.
public struct SeekTable: Hashable, Sendable {
  public struct Frame: Hashable, Sendable {
    /// Where it begins in the file, and in what was compressed.
    public var position: Int64
    public var start: Int64
    public var compressedByteCount: Int
    public var byteCount: Int
    public var checksum: UInt32

    public var end: Int64 { self.start + Int64(self.byteCount) }
  }

  public private(set) var frames: [Frame] = []
  /// Of all that was compressed.
  public var byteCount: Int64 { self.frames.last?.end ?? 0 }
  public var compressedByteCount: Int64 { self.frames.last.map { $0.position + Int64($0.compressedByteCount) } ?? 0 }

  public init() {}

  public mutating func append(compressedByteCount: Int, byteCount: Int, checksum: UInt32) {
    self.frames.append(
      Frame(
        position: self.compressedByteCount, start: self.byteCount, compressedByteCount: compressedByteCount, byteCount: byteCount,
        checksum: checksum))
  }

  /// The number of the frame that has the byte at `position` of what was compressed; nil beyond the end.
  public func frame(at position: Int64) -> Int? {
    guard position >= 0, position < self.byteCount else { return nil }
    var (low, high) = (0, self.frames.count)
    while high - low > 1 {
      let middle = (low + high) / 2
      if self.frames[middle].start <= position { low = middle } else { high = middle }
    }
    return low
  }

  // MARK: Bytes

  private static let skippableMagic: UInt32 = 0x184D_2A5E
  private static let seekableMagic: UInt32 = 0x8F92_EAB1
  private static let headerByteCount = 8
  private static let entryByteCount = 12
  public static let footerByteCount = 9
  /// The checksum of no bytes.
  private static let emptyChecksum: UInt32 = 0x51D8_E999
  /// The first release wrote a trailer of this size and no entry for it.
  private static let unlistedTrailerByteCount: Int64 = 24

  /// Of the table itself.
  public var encodedByteCount: Int { Self.headerByteCount + (self.frames.count + 1) * Self.entryByteCount + Self.footerByteCount }

  public func encoded(trailerByteCount: Int) -> [UInt8] {
    var bytes: [UInt8] = []
    func append(_ value: UInt32) { withUnsafeBytes(of: value.littleEndian) { bytes += $0 } }
    append(Self.skippableMagic)
    append(UInt32(self.encodedByteCount - Self.headerByteCount))
    for frame in self.frames {
      append(UInt32(frame.compressedByteCount))
      append(UInt32(frame.byteCount))
      append(frame.checksum)
    }
    append(UInt32(trailerByteCount))
    append(0)
    append(Self.emptyChecksum)
    append(UInt32(self.frames.count + 1))
    bytes.append(0x80)
    append(Self.seekableMagic)
    return bytes
  }

  /// How many bytes the table takes at the end of the file, by the last of them; nil if they end no such table.
  public static func encodedByteCount(footer: [UInt8]) -> Int? {
    guard footer.count == self.footerByteCount, self.word(footer, 5) == self.seekableMagic, footer[4] == 0x80 else { return nil }
    return self.headerByteCount + Int(self.word(footer, 0)) * self.entryByteCount + self.footerByteCount
  }

  /// Nil if the bytes are no such table, or it does not fit what is in front of it: all frames, with the trailer.
  public init?(decoding bytes: [UInt8], precededBy framesByteCount: Int64) {
    let count = (bytes.count - Self.headerByteCount - Self.footerByteCount) / Self.entryByteCount
    guard bytes.count >= Self.headerByteCount + Self.footerByteCount,
      Self.encodedByteCount(footer: Array(bytes.suffix(Self.footerByteCount))) == bytes.count,
      Self.word(bytes, 0) == Self.skippableMagic, Int(Self.word(bytes, 4)) == bytes.count - Self.headerByteCount
    else { return nil }
    self.frames.reserveCapacity(count)
    for index in 0..<count {
      let place = Self.headerByteCount + index * Self.entryByteCount
      self.append(
        compressedByteCount: Int(Self.word(bytes, place)), byteCount: Int(Self.word(bytes, place + 4)),
        checksum: Self.word(bytes, place + 8))
    }
    var end = self.compressedByteCount
    if let last = self.frames.last, last.byteCount == 0, last.checksum == Self.emptyChecksum {
      self.frames.removeLast()
    } else {
      end += Self.unlistedTrailerByteCount
    }
    guard end == framesByteCount, !self.frames.contains(where: { $0.byteCount == 0 }) else { return nil }
  }

  /// What a frame tells of itself that has its size and a checksum, as all of these have. Nil if the bytes do not begin with a whole one.
  public static func frame(frontOf bytes: [UInt8]) -> (compressedByteCount: Int, byteCount: Int, checksum: UInt32)? {
    let (count, contents) = bytes.withUnsafeBytes { bytes in
      (ZSTD_findFrameCompressedSize(bytes.baseAddress, bytes.count), ZSTD_getFrameContentSize(bytes.baseAddress, bytes.count))
    }
    // What is skipped, and what does not tell its size, has none.
    guard ZSTD_isError(count) == 0, count > 4, contents > 0, contents <= UInt64(UInt32.max) else { return nil }
    return (count, Int(contents), self.word(bytes, count - 4))
  }

  private static func word(_ bytes: [UInt8], _ position: Int) -> UInt32 {
    bytes.withUnsafeBytes { UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: position, as: UInt32.self)) }
  }
}

/// Compresses and decompresses the frames of such files, each for itself. One thread at a time.
public final class SeekableFrames {
  private var compressor: OpaquePointer?
  private var decompressor: OpaquePointer?

  public init() {}

  deinit {
    ZSTD_freeCCtx(self.compressor)
    ZSTD_freeDCtx(self.decompressor)
  }

  /// Appends `input` as one frame with its size and a checksum. Returns the checksum.
  public func compress(
    _ input: UnsafeRawBufferPointer, level: Int, into output: inout some CompressionOutput
  ) throws(CompressionError) -> UInt32 {
    if self.compressor == nil { self.compressor = ZSTD_createCCtx() }
    guard let context = self.compressor else { throw .failed(.zstd, reason: "cannot allocate a context") }
    try Self.check(ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, Int32(level)))
    try Self.check(ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1))
    var checksum: UInt32 = 0
    try output.append(byteCount: ZSTD_compressBound(input.count)) { (room) throws(CompressionError) -> Int in
      let count = ZSTD_compress2(context, room.baseAddress, room.count, input.baseAddress, input.count)
      try Self.check(count)
      checksum = UInt32(littleEndian: room.loadUnaligned(fromByteOffset: count - 4, as: UInt32.self))
      return count
    }
    return checksum
  }

  /// Appends the contents of one frame, `byteCount` of them. Throws `.corrupt` if they are others than were compressed.
  public func decompress(
    _ frame: UnsafeRawBufferPointer, byteCount: Int, into output: inout some CompressionOutput
  ) throws(CompressionError) {
    if self.decompressor == nil { self.decompressor = ZSTD_createDCtx() }
    guard let context = self.decompressor else { throw .failed(.zstd, reason: "cannot allocate a context") }
    // Before the memory is taken: one wrong bit in a seek table asks for gigabytes.
    guard ZSTD_getFrameContentSize(frame.baseAddress, frame.count) == UInt64(byteCount) else {
      throw .corrupt(.zstd, reason: "the frame does not declare the expected \(byteCount) bytes")
    }
    try output.append(byteCount: byteCount) { (room) throws(CompressionError) -> Int in
      let count = ZSTD_decompressDCtx(context, room.baseAddress, room.count, frame.baseAddress, frame.count)
      if ZSTD_isError(count) != 0 { throw .corrupt(.zstd, reason: String(cString: ZSTD_getErrorName(count))) }
      guard count == byteCount else { throw .corrupt(.zstd, reason: "decompressed to \(count) bytes, expected \(byteCount)") }
      return count
    }
  }

  private static func check(_ result: Int) throws(CompressionError) {
    if ZSTD_isError(result) != 0 { throw .failed(.zstd, reason: String(cString: ZSTD_getErrorName(result))) }
  }
}
