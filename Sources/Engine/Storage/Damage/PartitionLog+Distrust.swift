import Model

extension PartitionLog {
  /// Has every batch verified at its next read, as after a restart. For a reader that acts on what it reads.
  public mutating func distrust() { self.segments.distrust() }

  /// From here on, each local batch begins where the one before it ends.
  public var gaplessFrom: Offset { max(self.segments.wholeFrom, self.localLogStartOffset) }
}
