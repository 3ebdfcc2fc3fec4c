import CPosix

extension PosixFile {
  /// Samples both ends of `range` and one byte of each MiB. The kernel loads and evicts the pages of a log in long runs.
  public func isCached(_ range: Range<Int64>) -> Bool {
    guard let descriptor = self.descriptor, !range.isEmpty else { return true }
    return stride(from: range.lowerBound, to: range.upperBound, by: 1 << 20).allSatisfy { apus_is_cached(descriptor, $0) != 0 }
      && apus_is_cached(descriptor, range.upperBound - 1) != 0
  }
}
