import Environment

/// A range of a segment that the disk can write ahead of its sync, which then has less to wait for. It makes nothing durable.
public struct Writeback: Sendable {
  let file: any DiskFile
  public let range: Range<Int64>

  /// Blocks while the disk's queue is full.
  public func start() { self.file.startWriteback(self.range) }
}
