import Environment
import Model
import Peers

/// A request that waits for something to happen in a partition, and its place there.
enum Waiter: Equatable, Sendable {
  case produce(PendingProduce, Int)
  case fetch(PendingFetch, Int)
  /// A follower's fetch session, which goes on waiting from one request to the next.
  case follower(FollowerSession, Int)
  /// A coordinator on this broker, a DeleteRecords request, or a share partition that watches the log.
  case commit(CommitWait)

  static func == (a: Self, b: Self) -> Bool {
    switch (a, b) {
    case (.produce(let x, let i), .produce(let y, let j)): x === y && i == j
    case (.fetch(let x, let i), .fetch(let y, let j)): x === y && i == j
    case (.follower(let x, let i), .follower(let y, let j)): x === y && i == j
    case (.commit(let x), .commit(let y)): x === y
    case (.produce, _), (.fetch, _), (.follower, _), (.commit, _): false
    }
  }
}

/// Something that waits for what this broker itself has written to be committed, or for a deletion to reach all replicas.
final class CommitWait: Sendable {
  /// Called once for each wait: `none`, or why it is not known to become committed here.
  let settle: @Sendable (ErrorCode) -> Void
  init(_ settle: @escaping @Sendable (ErrorCode) -> Void) { self.settle = settle }
}
