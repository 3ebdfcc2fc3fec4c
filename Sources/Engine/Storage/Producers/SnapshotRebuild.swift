import Environment
import Model
import Synchronization

/// Makes the producer snapshot at the start of a segment again. A roll leaves it in memory until the next checkpoint, so a crash loses it.
final class SnapshotRebuild: Sendable {
  private let index: Int
  private let producers: LogProducers
  private let segments: LocalSegments
  private let result: Mutex<ProducerSnapshots.Pending?> = Mutex(nil)

  init(before index: Int, _ producers: LogProducers, _ segments: LocalSegments) {
    (self.index, self.producers, self.segments) = (index, producers, segments.copyForReading())
  }

  /// Nil if a segment was replaced meanwhile, which the reader can have taken for damage.
  func snapshot(for segments: inout LocalSegments) -> ProducerSnapshots.Pending? {
    segments.reconcile(with: self.segments, keepsTimes: false) ? self.result.withLock { $0 } : nil
  }

  /// Blocks, and needs no lock.
  func run() throws(DiskError) {
    var (producers, segments): (LogProducers, LocalSegments) = (self.producers, self.segments)
    let snapshot: ProducerSnapshots.Pending = try producers.snapshot(before: self.index, of: &segments)
    self.result.withLock { $0 = snapshot }
  }
}
