import Environment
import Model
import Storage
import Synchronization

/// Hears of the first failure of the log directory's disk, and of logs that are out of service though it works. What partitions share of
/// it: they do not know the broker.
final class LogDirectoryHealth: Sendable {
  private struct State: Sendable {
    var failure: StorageError?
    var tell: (@Sendable (StorageError) -> Void)?
    var withdraw: (@Sendable (TopicIDPartition, _ canPass: Bool) -> Void)?
  }
  private let state = Mutex(State())

  /// Why the directory is out of service; nil if it is not.
  var failure: StorageError? { self.state.withLock { $0.failure } }
  var hasFailed: Bool { self.failure != nil }

  /// Both are called on the thread that found the failure, with no lock of the partition's held.
  ///
  /// - Parameters:
  ///   - tell: the disk failed; once at most.
  ///   - withdraw: a log is out of service. If that can pass, it is to be opened anew.
  func onFailure(_ tell: @escaping @Sendable (StorageError) -> Void, withdraw: @escaping @Sendable (TopicIDPartition, Bool) -> Void) {
    self.state.withLock { ($0.tell, $0.withdraw) = (tell, withdraw) }
  }

  /// A partition's log went out of service. Where the disk is to blame all that it holds is in doubt: a call for want of a descriptor did
  /// nothing, though it may have come in the middle of a cut, and bytes that are not what was written are one log's own trouble.
  func report(_ error: StorageError, of partition: TopicIDPartition) {
    guard case .disk(let cause) = error else { return }
    if cause.isTransient { self.withdraw(partition, canPass: true) } else { self.fail(error) }
  }

  /// Reports one log as out of service, unless the whole directory is.
  func withdraw(_ partition: TopicIDPartition, canPass: Bool) {
    self.state.withLock { $0.failure == nil ? $0.withdraw : nil }?(partition, canPass)
  }

  /// Takes the directory offline.
  func fail(_ error: StorageError) {
    let tell = self.state.withLock { state -> (@Sendable (StorageError) -> Void)? in
      if state.failure != nil { return nil }
      state.failure = error
      return state.tell
    }
    tell?(error)
  }
}
