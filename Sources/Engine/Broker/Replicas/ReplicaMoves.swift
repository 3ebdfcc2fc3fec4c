import Environment
import Model
import Synchronization

/// Replicas that are being moved from one log directory to another, while they serve (KIP-113).
final class ReplicaMoves: Sendable {
  struct Move: Sendable {
    var number: UInt64
    var target: ServedDirectory
    /// Of the last segment that was copied.
    var copiedOffset = Offset.zero
    var copiedByteCount: Int64 = 0
  }
  private struct State: Sendable {
    var moves: [TopicIDPartition: Move] = [:]
    var lastNumber: UInt64 = 0
  }
  private let state = Mutex(State())

  subscript(partition: TopicIDPartition) -> Move? { self.state.withLock { $0.moves[partition] } }

  /// Returns the move's number; nil if it is under way already. Another target takes the place of the one before.
  func begin(_ partition: TopicIDPartition, to target: ServedDirectory) -> UInt64? {
    self.state.withLock { state in
      if state.moves[partition]?.target === target { return nil }
      state.lastNumber += 1
      state.moves[partition] = Move(number: state.lastNumber, target: target)
      return state.lastNumber
    }
  }

  /// Whether the move is still wanted.
  func isCurrent(_ partition: TopicIDPartition, _ number: UInt64) -> Bool {
    self.state.withLock { $0.moves[partition]?.number == number }
  }

  func copied(_ partition: TopicIDPartition, _ number: UInt64, _ byteCount: Int64, upTo offset: Offset) {
    self.state.withLock { state in
      guard state.moves[partition]?.number == number else { return }
      state.moves[partition]?.copiedByteCount += byteCount
      state.moves[partition]?.copiedOffset = offset
    }
  }

  /// What was copied is of no use.
  func restarted(_ partition: TopicIDPartition, _ number: UInt64) {
    self.state.withLock { state in
      guard let move = state.moves[partition], move.number == number else { return }
      state.moves[partition] = Move(number: number, target: move.target)
    }
  }

  /// Ends the move, or whichever there is.
  func end(_ partition: TopicIDPartition, _ number: UInt64? = nil) {
    self.state.withLock { state in
      if number == nil || state.moves[partition]?.number == number { state.moves[partition] = nil }
    }
  }
}
