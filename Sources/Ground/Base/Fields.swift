extension StringProtocol where SubSequence == Substring {
  /// What lies between the bytes that are `separator`, an ASCII character. For the text of files, which a start reads by the thousand:
  /// `split(separator:)` works out where each grapheme ends, and takes four times as long.
  public func fields(separatedBy separator: Unicode.Scalar, omittingEmpty: Bool = true) -> [Substring] {
    self[...].utf8.split(separator: UInt8(ascii: separator), omittingEmptySubsequences: omittingEmpty).map { Substring($0) }
  }
}
