import CPosix
import Dispatch
import Environment

/// Keeps in memory what the control thread would otherwise have to read from disk: the program's code, and the end of the metadata log.
///
/// Records push both out of the page cache. On a saturated disk, one page fault in rarely used code can outlast an election timeout, and so
/// can an append that first has to read the log's last block.
public enum ResidentPages {
  private static let queue: DispatchQueue = DispatchQueue(label: "apus.resident")

  /// Works in the background until the process ends.
  public static func keep(metadataLog directory: String) { Self.queue.async { Self.refresh(directory, isLocked: false) } }

  private static func refresh(_ directory: String, isLocked: Bool) {
    let isLocked: Bool = isLocked || apus_lock_code() == 1
    // The log's owner reports errors. Here they only mean that there is nothing to keep.
    try? Self.readEnd(of: directory)
    Self.queue.asyncAfter(deadline: .now() + .seconds(5)) { Self.refresh(directory, isLocked: isLocked) }
  }

  private static func readEnd(of directory: String) throws {
    let disk: PosixDisk = PosixDisk()
    guard let name = try disk.list(directory).map({ $0.name }).filter({ $0.hasSuffix(".log") }).max() else { return }
    let file: PosixFile = try disk.open("\(directory)/\(name)", .read)
    var byte: UInt8 = 0
    _ = try withUnsafeMutableBytes(of: &byte) { try file.read(into: $0, at: max(0, try file.byteCount() - 1)) }
  }
}
