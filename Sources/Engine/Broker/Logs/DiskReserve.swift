import Environment
import Synchronization

/// Whether a disk has less room left than is to be kept (`disk.reserve.bytes`): then clients' records are refused, while what frees room
/// can still be written: the metadata, the coordinators' logs, checkpoints. The controller hears of it, and others lead instead where they
/// can.
final class DiskReserve: Sendable {
  private let isShortNow = Atomic(false)
  private let isTightNow = Atomic(false)

  var isShort: Bool { self.isShortNow.load(ordering: .relaxed) }
  /// More than four fifths of the disk are used.
  var isTight: Bool { self.isTightNow.load(ordering: .relaxed) }

  func note(_ space: DiskSpace) { self.isTightNow.store(space.usableByteCount < space.totalByteCount / 5, ordering: .relaxed) }

  /// Returns whether that is news.
  func note(isShort: Bool) -> Bool { self.isShortNow.exchange(isShort, ordering: .relaxed) != isShort }
}
