extension Duration {
  /// The duration in milliseconds, exact over the whole range of an `Int64`.
  ///
  /// `wholeMilliseconds` stops at 292 years, so it can be added to a clock reading. Use this one for limits on record timestamps,
  /// which can have any value.
  public var exactMilliseconds: Int64 { Int64(clamping: self.attoseconds / 1_000_000_000_000_000) }
}
