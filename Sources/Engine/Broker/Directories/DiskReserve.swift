import Environment
import Metadata
import Model
import Replication
import Storage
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

extension Broker {
  /// How often the room is looked at. The reserve takes what comes meanwhile.
  static var diskSpaceInterval: Duration { .seconds(1) }

  func checkDiskSpace() {
    let reserve = self.config.diskReserveBytes
    for directory in self.directories.all {
      let space: DiskSpace
      do throws(StorageError) { space = try directory.store.space() } catch { continue }
      directory.reserve.note(space)
      // A quarter more than the reserve ends it: at the edge replicas would come and go.
      let isShort = space.usableByteCount - (directory.reserve.isShort ? reserve / 4 : 0) < reserve
      guard directory.reserve.note(isShort: isShort) else { continue }
      self.events.record(.diskReserve(path: directory.path, isShort: isShort, usableByteCount: space.usableByteCount, reserve: reserve))
      self.membership.tell(.directoriesFull(self.directories.forPartitions.filter { $0.reserve.isShort }.map { $0.id }))
      // What may go by its age or the log's size goes now, and not at the next of its turns.
      if isShort {
        self.background.soon { self.applyRetention() }
      } else {
        self.scrubber.thereIsRoom(in: directory)
        // Replicas that found none have stopped asking for a while.
        for partition in self.catalog.hostedPartitions where partition.surroundings.directory === directory { partition.thereIsRoom() }
      }
    }
  }

  /// Why a client's records are refused for want of room; nil: they are not.
  func refusalForRoom(_ partition: Partition<Env>) -> (ErrorCode, String)? {
    guard partition.surroundings.directory.reserve.isShort else { return nil }
    let path = partition.surroundings.directory.path
    return (
      .kafkaStorageError,
      "Free space in \(path) on broker \(self.config.nodeID) is below disk.reserve.bytes (\(self.config.diskReserveBytes)). "
        + "Writes resume when free space is 25% above that limit."
    )
  }
}
