/// Finds the parts of the LZ4 frame format that liblz4 decodes and Kafka's Java client does not.
///
/// Only produce requests are checked. Logs may already hold such batches, so `Decompressor` reads them.
public enum LZ4Frame {
  public enum UnsupportedFeature: String, Sendable {
    case skippableFrame = "a skippable frame"
    case linkedBlocks = "linked blocks"
    case dictionary = "a dictionary ID"
    case trailingData = "bytes after its first frame"
  }

  private struct Flags: OptionSet {
    let rawValue: UInt8
    static let dictionaryID = Flags(rawValue: 0x01)
    static let contentChecksum = Flags(rawValue: 0x04)
    static let contentSize = Flags(rawValue: 0x08)
    static let blockChecksums = Flags(rawValue: 0x10)
    static let independentBlocks = Flags(rawValue: 0x20)
  }

  private static let magic: UInt32 = 0x184D_2204
  private static let skippableMagic: UInt32 = 0x184D_2A50
  /// Magic number, flags, block size and header checksum.
  private static let minimumHeaderSize = 7

  /// Reads the frame header and the block sizes only. Corrupt or truncated data gives nil: the decoder reports that.
  public static func unsupportedFeature(in data: UnsafeRawBufferPointer) -> UnsupportedFeature? {
    func word(at position: Int) -> UInt32 { UInt32(littleEndian: data.loadUnaligned(fromByteOffset: position, as: UInt32.self)) }

    guard data.count >= self.minimumHeaderSize else { return nil }
    guard word(at: 0) == self.magic else { return word(at: 0) & ~0xF == self.skippableMagic ? .skippableFrame : nil }
    let flags = Flags(rawValue: data[4])
    if !flags.contains(.independentBlocks) { return .linkedBlocks }
    if flags.contains(.dictionaryID) { return .dictionary }

    var position = self.minimumHeaderSize + (flags.contains(.contentSize) ? 8 : 0)
    while position + 4 <= data.count {
      // The top bit marks an uncompressed block. Java ends the frame at any empty block, with or without that bit.
      let blockSize = Int(word(at: position) & 0x7FFF_FFFF)
      position += 4
      if blockSize == 0 { return position + (flags.contains(.contentChecksum) ? 4 : 0) < data.count ? .trailingData : nil }
      position += blockSize + (flags.contains(.blockChecksums) ? 4 : 0)
    }
    return nil
  }
}
