import LogCore
import Testing

@Suite struct OffsetIndexEntryTests {
  /// A negative position would point before the start of the segment.
  @Test(arguments: [0, 4]) func aNegativeOffsetOrPositionIsDamage(signByte: Int) {
    var entry: [UInt8] = [0, 0, 0, 0x80, 0x7F, 0, 0x80, 0]
    #expect(OffsetIndexEntry.isWhole(entry, at: 0))
    entry[signByte] |= 0x80
    #expect(!OffsetIndexEntry.isWhole(entry, at: 0))
  }
}
