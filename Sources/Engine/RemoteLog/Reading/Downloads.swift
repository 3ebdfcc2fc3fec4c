import Base
import Environment
import Model
import NIOCore
import Synchronization
import Tiering
import Wire

/// A broker's cache of remote indexes and decompressed blocks. A lookup starts the download of what is missing, and never waits.
///
/// A download outlives the fetch that caused it, so a store that is slower than `fetch.max.wait.ms` still makes progress.
final class Downloads: Sendable {
  /// A segment, as one partition reads it.
  struct Target: Sendable {
    let partition: RemotePartition
    let segment: RemoteSegment
    /// Nil for the partition's own objects.
    let source: String?

    fileprivate func key(block: Int) -> Key { Key(partition: self.partition.key, upload: self.segment.id, block: block) }
  }

  struct Block: Sendable {
    let batches: ByteBuffer
    /// How many blocks to read ahead of this one. It doubles along a sequential read.
    let window: Int
  }

  fileprivate struct Key: Hashable, Sendable {
    let partition: TopicIDPartition
    let upload: UploadID
    let block: Int
  }

  let limit: TransferLimit
  private let runtime: RemoteRuntime
  private let indexes: Mutex<DownloadCache<Key, RemoteIndexObject>>
  private let blocks: Mutex<DownloadCache<Key, Block>>

  init(byteCountMax: Int, runtime: RemoteRuntime) {
    self.runtime = runtime
    self.limit = TransferLimit(countMax: 24, runtime: runtime)
    self.indexes = Mutex(DownloadCache(byteCountMax: byteCountMax / 16))
    self.blocks = Mutex(DownloadCache(byteCountMax: byteCountMax - byteCountMax / 16))
  }

  var byteCount: Int { self.indexes.withLock { $0.byteCount } + self.blocks.withLock { $0.byteCount } }

  func removeIdle() {
    let now: Instant = self.runtime.environment.now()
    self.indexes.withLock { $0.removeIdle(now: now) }
    self.blocks.withLock { $0.removeIdle(now: now) }
  }

  func index(of target: Target, isReadAhead: Bool = false) throws(RemoteWait) -> RemoteIndexObject {
    let (key, segment, now): (Key, RemoteSegment, Instant) = (target.key(block: 0), target.segment, self.runtime.environment.now())
    let bytes: Range<Int> = Int(segment.indexBytes.lowerBound)..<Int(segment.indexBytes.upperBound)
    let lookup: DownloadCache<Key, RemoteIndexObject>.Lookup = self.indexes.withLock {
      $0.lookUp(key, byteCount: bytes.count, isReadAhead: isReadAhead, now: now)
    }
    if case .reserved = lookup {
      self.download(bytes, ofPart: segment.partCount - 1, target, upTo: segment.endOffset) { bytes, name throws(TieringFault) in
        try SegmentDecoder.index(bytes, of: segment, name: name)
      } store: { result in
        self.indexes.withLock { $0.complete(key, result, now: self.runtime.environment.now()) }
      }
    }
    return try Self.value(of: lookup, target, isReadAhead: isReadAhead)
  }

  /// - Parameter window: for a block that is read ahead, that of the block which is being read.
  func block(_ number: Int, in index: RemoteIndexObject, of target: Target, aheadOf window: Int? = nil) throws(RemoteWait) -> Block {
    let (key, block, now): (Key, RemoteIndexObject.Block, Instant) = (
      target.key(block: number), index.blocks[number], self.runtime.environment.now()
    )
    // A buffer's capacity is a power of two.
    let capacity: Int = 1 << (Int32.bitWidth - (block.size - 1).leadingZeroBitCount)
    let lookup: DownloadCache<Key, Block>.Lookup = self.blocks.withLock {
      $0.lookUp(key, byteCount: capacity, isReadAhead: window != nil, now: now)
    }
    if case .reserved = lookup {
      let bytes: Range<Int> = Int(block.position)..<Int(block.position) + Int(block.storedSize)
      self.download(bytes, ofPart: block.part, target, upTo: Offset(block.endOffset)) { frame, name throws(TieringFault) in
        let batches: ByteBuffer = try SegmentDecoder.batches(frame, of: block, isRestored: target.segment.isRestored, name: name)
        return Block(batches: batches, window: min(2 * (window ?? 1), Self.windowMax))
      } store: { result in
        self.blocks.withLock { $0.complete(key, result, now: self.runtime.environment.now()) }
      }
    }
    return try Self.value(of: lookup, target, isReadAhead: window != nil)
  }

  /// A reader is past this block.
  func finish(block number: Int, in index: RemoteIndexObject, of target: Target) {
    self.blocks.withLock { $0.finish(target.key(block: number)) }
    if number == index.blocks.count - 1 { self.indexes.withLock { $0.finish(target.key(block: 0)) } }
  }

  private static var windowMax: Int { 24 }

  private static func value<Value>(of lookup: DownloadCache<Key, Value>.Lookup, _ target: Target, isReadAhead: Bool) throws(RemoteWait)
    -> Value
  {
    switch lookup {
    case .ready(let value): return value
    case .reserved, .loading: throw .pending
    case .failed: throw .failed
    case .deferred:
      if isReadAhead { throw .failed }
      target.partition.readers.wakeSoon()
      throw .pending
    }
  }

  private func download<Value: Sendable>(
    _ bytes: Range<Int>, ofPart part: Int32, _ target: Target, upTo endOffset: Offset,
    decode: @escaping @Sendable (ByteBuffer, _ name: String) throws(TieringFault) -> Value, store: @escaping Bucket.Completion<Value>
  ) {
    let (partition, lane): (RemotePartition, WorkLane) = (target.partition, self.runtime.downloadLane(self.runtime.environment.entropy()))
    @Sendable func end(_ result: Result<Value, TieringFault>) {
      store(result)
      self.limit.release()
      guard case .failure(var fault) = result else { return partition.readers.downloadEnded(upTo: endOffset, nil) }
      fault.message = "cannot read the records before offset \(endOffset): \(fault.message)"
      // A follower's manifest may be out of date.
      if fault.kind == .missing { partition.send(.manifestWanted) }
      partition.services.report(fault, of: partition.name)
      partition.readers.downloadEnded(upTo: endOffset, fault)
    }
    @Sendable func request() throws(TieringFault) {
      let found: ManifestObjects = try partition.objects(at: target.source)
      let (bucket, key): (Bucket, String) = (found.bucket, found.directory + target.segment.name(ofPart: part))
      bucket.get(key, range: bytes) { result in
        self.runtime.environment.submit(to: lane) {
          end(Result { () throws(TieringFault) in try decode(result.get().bytes, bucket.url(of: key)) })
        }
      }
    }
    // The caller holds a partition lock.
    self.limit.acquire(byteCount: bytes.count) {
      self.runtime.environment.submit(to: lane) { do throws(TieringFault) { try request() } catch { end(.failure(error)) } }
    }
  }
}
