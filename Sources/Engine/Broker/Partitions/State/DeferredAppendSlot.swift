import Model
import NIOCore
import Replication

/// A fetch response whose records can be appended only after a sync.
struct DeferredAppend: Sendable {
  var response: FetchAnswer
  var records: ByteBuffer
  /// Where the empty log has to restart, because the first batch begins before its start offset.
  var restartOffset: Offset?
}

/// Holds a partition's latest `DeferredAppend` until a lane takes it.
struct DeferredAppendSlot: Sendable {
  private var append: DeferredAppend?

  /// Returns whether a lane has to be asked. One that was asked for an earlier append takes this one instead.
  mutating func put(_ append: DeferredAppend) -> Bool { exchange(&self.append, with: append) == nil }
  mutating func take() -> DeferredAppend? { self.append.take() }
}
