/// The names and bounds of the audit files.
public struct AuditRotation: Sendable {
  private let fileByteCount: Int
  private let fileCount: Int

  public init(fileByteCount: Int, fileCount: Int) { (self.fileByteCount, self.fileCount) = (fileByteCount, fileCount) }

  /// The newest first.
  public func names(_ kind: AuditKind) -> [String] { (0..<self.fileCount).map { "audit-\(kind.rawValue)\($0 == 0 ? "" : ".\($0)").jsonl" } }

  /// In order. The first replaces the oldest file.
  public func renames(_ kind: AuditKind) -> [(from: String, to: String)] {
    let names: [String] = self.names(kind)
    return (1..<names.count).reversed().map { (names[$0 - 1], names[$0]) }
  }

  /// How many of `lines` go into a file of `byteCount` bytes. With 0, the file must be rotated.
  public func fittingCount(_ lines: ArraySlice<[UInt8]>, byteCount: Int) -> Int {
    var (end, count): (Int, Int) = (byteCount, 0)
    for line in lines {
      if end > 0, end + line.count > self.fileByteCount { break }
      (end, count) = (end + line.count, count + 1)
    }
    return count
  }
}
