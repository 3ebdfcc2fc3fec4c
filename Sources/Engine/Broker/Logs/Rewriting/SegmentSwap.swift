import Environment
import LogCore
import Storage

/// Puts one compacted, sealed or repaired segment in the place of those that it was made from. It runs on the background lane, so only a
/// truncation can come between its steps.
struct SegmentSwap: Sendable {
  private let replacement: SegmentReplacement
  private let partition: Partition

  init(_ replacement: SegmentReplacement, in partition: Partition) {
    (self.replacement, self.partition) = (replacement, partition)
  }

  /// Blocks, and holds the partition lock only for the swap itself. Returns the removal of the old segments; nil if the log was truncated
  /// meanwhile or the swap `isWanted` no more, and the new segment was dropped.
  func run(while isWanted: (Partition.State) -> Bool = { _ in true }) throws(StorageError) -> SegmentRemoval? {
    // One before it may not be settled yet: its marker must not be touched.
    guard self.partition.withAttachedLog({ isWanted($0) && $0.log.beginReplacement(self.replacement) }) else {
      do throws(DiskError) { try self.replacement.discard() } catch { throw .disk(error) }
      return nil
    }
    let isCommitted: Bool
    do throws(StorageError) { isCommitted = try self.replacement.commit() } catch {
      if self.partition.withAttachedLog({ $0.log.hasFailedSync }) { self.partition.fail(error) } else { self.conclude(isInPlace: false) }
      throw error
    }
    var removal: SegmentRemoval?
    if isCommitted {
      let outcome: Result<SegmentRemoval?, StorageError> = self.partition.stepWithAttachedLog { state, effects in
        guard isWanted(state) else { return .success(nil) }
        do throws(StorageError) { return .success(try state.log.completeReplacement(self.replacement)) } catch {
          effects.failure = error
          return .failure(error)
        }
      }
      removal = try outcome.get()
    }
    self.conclude(isInPlace: removal != nil)
    return removal
  }

  /// Makes a replacement durable, or takes it back. Until its marker is gone nothing more is rewritten here, nor repaired: so this is
  /// tried for as long as the log is in service.
  private func conclude(isInPlace: Bool, isRetry: Bool = false) {
    // After a truncation the names may be those of the next replacement.
    if isInPlace || isRetry, !self.partition.withAttachedLog({ $0.log.isBeingReplaced(self.replacement) }) { return }
    do throws(DiskError) {
      if isInPlace { try self.replacement.settle() } else { try self.replacement.abandon() }
      self.partition.withAttachedLog { $0.log.endReplacement() }
    } catch {
      let (isOnline, hasFailedSync) = self.partition.withAttachedLog { ($0.log.state == .online, $0.log.hasFailedSync) }
      // The directory of a log that was deleted or moved is gone, which says nothing of the disk.
      guard isOnline else { return }
      if hasFailedSync || !StorageError.disk(error).canPass { return self.partition.fail(.disk(error)) }
      _ = self.partition.environment.schedule(after: .seconds(1)) { [weak partition = self.partition, replacement = self.replacement] in
        guard let partition else { return }
        partition.environment.submit(to: .background) { Self(replacement, in: partition).conclude(isInPlace: isInPlace, isRetry: true) }
      }
    }
  }
}
