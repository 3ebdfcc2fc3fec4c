import Model

extension BatchHeader {
  /// Of a batch without records, like those that compaction leaves. It spans less than 2^31 offsets, and has no checksum yet.
  public init(filling offsets: Range<Offset>, epoch: LeaderEpoch) {
    self.init(
      baseOffset: offsets.lowerBound, batchLength: Int32(Self.byteCount - Self.logOverhead), partitionLeaderEpoch: epoch, magic: 2, crc: 0,
      attributes: BatchAttributes(rawValue: 0), lastOffsetDelta: Int32(offsets.upperBound - offsets.lowerBound - 1), baseTimestamp: .none,
      maxTimestamp: .none, producerID: .none, producerEpoch: .none, baseSequence: -1, recordCount: 0)
  }
}
