import Environment
import LogCore
import Model
import Storage

/// Checkpoints or flushes many partitions of one log directory, with syncs of the file system instead of their own. All methods block.
struct SharedSyncs {
  private let store: LogDirectory
  private let partitions: [Partition]

  /// Takes those of `partitions` that are in `directory`.
  init(_ partitions: [Partition], in directory: ServedDirectory) {
    self.store = directory.store
    self.partitions = partitions.filter { $0.surroundings.directory === directory }
  }

  /// Moves the recovery points forward, on the background lane.
  func checkpoint(until isStopped: () -> Bool) {
    var rest = self.partitions[...]
    while !rest.isEmpty, !isStopped() {
      var batch = CheckpointBatch(in: self.store)
      var begun: [(partition: Partition, ticket: CheckpointTicket)] = []
      while begun.isEmpty || !batch.isFull, !isStopped(), let partition = rest.popFirst() {
        do throws(StorageError) {
          guard let ticket = try PartitionFlusher(partition).beginCheckpoint() else { continue }
          batch.add(ticket)
          begun.append((partition, ticket))
        } catch {
          Self.report(error, of: partition)
        }
      }
      for ((partition, ticket), failure) in zip(begun, batch.run()) {
        do throws(StorageError) { try PartitionFlusher(partition).endCheckpoint(ticket, failure: failure) } catch {
          Self.report(error, of: partition)
        }
      }
    }
  }

  private static func report(_ error: StorageError, of partition: Partition) {
    if partition.hasFailed { return }
    partition.events.record(.backgroundWorkFailed(what: "checkpointing \(partition.topicPartition)", cause: error))
  }

  /// Makes all appended records durable, at a shutdown.
  func flush() {
    var rest = self.partitions[...]
    while !rest.isEmpty {
      var begun: [(partition: Partition, ticket: FlushTicket)] = []
      // Most tickets hold one segment, and that of a new log also `partition.metadata`.
      while begun.isEmpty || self.store.mayAwaitFileSystemSync(fileCount: begun.count * 2), let partition = rest.popFirst() {
        let flusher = PartitionFlusher(partition)
        if flusher.hasUnflushedRecords, let ticket = flusher.beginFlush(sealedOnly: false) { begun.append((partition, ticket)) }
      }
      let isSynced = begun.count >= SyncPace.togetherMin && self.store.syncFileSystem()
      let synced: Result<Void, StorageError>? = isSynced ? .success(()) : nil
      for (partition, ticket) in begun { PartitionFlusher(partition).endFlush(ticket, sealedOnly: false, synced: synced) }
    }
  }
}
