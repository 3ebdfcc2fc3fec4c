import Synchronization

/// Reports a failed sync to every later caller that shares the descriptor.
///
/// Linux reports a writeback error once per open file. Without the latch, one caller would receive the error, and the next would
/// acknowledge data that was lost.
public struct SyncErrorLatch: ~Copyable, Sendable {
  /// Held during the sync, so that no caller succeeds while another has received an error and not yet recorded it.
  private let failure = Mutex<DiskError?>(nil)

  public init() {}

  /// Runs `sync`, or throws the error of an earlier one. Blocks.
  public func run(_ sync: () throws(DiskError) -> Void) throws(DiskError) {
    let error = self.failure.withLock { failure -> DiskError? in
      if failure != nil { return failure }
      do throws(DiskError) {
        try sync()
        return nil
      } catch {
        if !error.isTransient { failure = error }
        return error
      }
    }
    if let error { throw error }
  }
}
