import Environment
import LogCore

/// Runs the checkpoints of many logs in one log directory with two syncs of the file system, instead of about five syncs for each log.
///
/// The order is that of `CheckpointTicket.run`, so a power loss leaves only states that it can leave too:
///
/// 1. Producer snapshots and leader epochs are written under temporary names.
/// 2. The first sync makes these durable, with the segments and indexes that they describe.
/// 3. They get their final names, and obsolete snapshots are removed.
/// 4. The second sync makes the names durable. Only then may the recovery points move.
///
/// A failed sync of the file system does not say which file it concerns. Each log then syncs its own files, which its ticket has kept open.
public struct CheckpointBatch {
  /// Bounds the memory of the encoded snapshots.
  private static var byteCountMax: Int { 64 << 20 }

  private let store: LogDirectory
  private var tickets: [CheckpointTicket] = []
  private var fileCount: Int = 0
  private var byteCount: Int = 0

  public init(in store: LogDirectory) { self.store = store }

  /// The batch should run before another ticket is begun.
  public var isFull: Bool { self.byteCount >= Self.byteCountMax || !self.store.mayAwaitFileSystemSync(fileCount: self.fileCount) }

  public mutating func add(_ ticket: CheckpointTicket) {
    self.tickets.append(ticket)
    self.fileCount += ticket.files.count
    for snapshot in ticket.snapshots { self.byteCount += snapshot.bytes.count }
  }

  /// Returns, for each ticket, the error that its `run` would throw. Blocks.
  public func run() -> [DiskError?] {
    var errors = [DiskError?](repeating: nil, count: self.tickets.count)
    let covered = self.tickets.indices.filter { !self.tickets[$0].isExternal || self.store.makes(.assumesOneFileSystem) }
    var separate = Array(self.tickets.indices)
    if covered.count >= SyncPace.togetherMin, self.store.trustsFileSystemSync, self.runTogether(covered, &errors) {
      let done = Set(covered)
      separate.removeAll { done.contains($0) }
    }
    self.perform(separate, &errors) { ticket throws(DiskError) in try ticket.run() }
    for (ticket, error) in zip(self.tickets, errors) where error != nil || ticket.generation != ticket.gate.generation {
      ticket.discardStaged()
    }
    return errors
  }

  /// Returns false if the first sync failed, and nothing was renamed.
  private func runTogether(_ indices: [Int], _ errors: inout [DiskError?]) -> Bool {
    self.perform(indices, &errors) { ticket throws(DiskError) in try ticket.stage() }
    guard self.store.makes(.installsUnsyncedCheckpoints) || self.store.syncFileSystem() else {
      // Each log still has to learn whether the error was its own.
      for index in indices { errors[index] = nil }
      return false
    }
    let renaming = indices.filter { self.tickets[$0].changesNames }
    self.perform(renaming, &errors) { ticket throws(DiskError) in try ticket.install() }
    if renaming.isEmpty || self.store.makes(.leavesCheckpointNamesUnsynced) || self.store.syncFileSystem() { return true }
    self.perform(renaming, &errors) { ticket throws(DiskError) in try ticket.syncDirectory() }
    return true
  }

  /// Skips the tickets that have failed.
  private func perform(_ indices: [Int], _ errors: inout [DiskError?], _ step: (CheckpointTicket) throws(DiskError) -> Void) {
    for index in indices where errors[index] == nil {
      do throws(DiskError) { try step(self.tickets[index]) } catch { errors[index] = error }
    }
  }
}
