import Model
import NIOCore
import Records
import RemoteLog
import Tiering
import VirtualWorld
import Wire

/// A partition's remote log, read from the bucket alone.
struct StoredLog: Sendable {
  private(set) var manifest: RemoteManifestObject = RemoteManifestObject()
  /// Of all objects that the manifest needs, and its own.
  private(set) var keys: Set<String> = []
  private(set) var batches: [DiskLog.Batch] = []
  /// The highest end offset so far.
  private(set) var highestEnd: Offset = .zero
  private(set) var hasDiverged: Bool = false
  /// By nonce. These objects never change, so each is decoded once.
  private var segments: [Int64: (keys: [String], batches: [DiskLog.Batch])] = [:]
  private var pages: [String: [RemoteManifestObject.Segment]] = [:]

  var start: Offset { Offset(self.manifest.startOffset) }
  var end: Offset { self.batches.last?.nextOffset ?? self.start }

  /// Reads the manifest in `directory` again, and returns the batches of its new segments. Throws unless the log is whole.
  mutating func update(from bucket: VirtualBucket, directory: String) throws -> [SeenBatch] {
    let (key, before): (String, Set<String>) = (directory + RemoteManifest.objectName, self.keys)
    self.manifest = try RemoteFormat.decode(Self.object(key, in: bucket), name: key)
    (self.keys, self.batches) = ([key], [])
    var (entries, added): ([RemoteManifestObject.Segment], [SeenBatch]) = ([], [])
    for page in self.manifest.pages {
      let key: String = directory + Self.id(page.leaderEpoch, page.nonce).pageName
      self.pages[key] =
        try self.pages[key] ?? (RemoteFormat.decode(Self.object(key, in: bucket), name: key) as RemoteManifestObject).segments
      self.keys.insert(key)
      entries += self.pages[key]!.filter { $0.endOffset > self.manifest.startOffset }
    }
    for entry in entries + self.manifest.segments {
      if self.segments[entry.nonce] == nil { added += try self.read(entry, from: bucket, directory: directory) }
      self.keys.formUnion(self.segments[entry.nonce]!.keys)
      if entry.isDiverged { continue }
      let offsets: Range<Offset> = max(self.start, Offset(entry.baseOffset))..<max(self.start, Offset(entry.endOffset))
      guard offsets.lowerBound == self.end else { throw TieringFault(.missing, "offset \(offsets.lowerBound) follows \(self.end)") }
      self.batches += self.segments[entry.nonce]!.batches.filter { offsets.contains($0.baseOffset) }
      guard offsets.upperBound == self.end else { throw TieringFault(.missing, "the segment \(offsets) ends at \(self.end)") }
    }
    for key in self.keys.subtracting(before).sorted() { _ = try Self.object(key, in: bucket) }
    (self.highestEnd, self.hasDiverged) = (
      max(self.highestEnd, self.end), self.hasDiverged || self.manifest.segments.contains { $0.isDiverged }
    )
    if self.hasDiverged { self.keys.insert(directory + SetAsideList.objectName) }
    return added
  }

  private mutating func read(_ entry: RemoteManifestObject.Segment, from bucket: VirtualBucket, directory: String) throws -> [SeenBatch] {
    let segment: RemoteSegment = .init(
      id: Self.id(entry.leaderEpoch, entry.nonce), offsets: Offset(entry.baseOffset)..<Offset(entry.endOffset))
    let keys: [String] = (0..<Int32(entry.partCount)).map { directory + segment.name(ofPart: $0) }
    func slice(_ part: Int, _ position: Int32, _ count: Int32) throws -> ByteBuffer {
      try Self.object(keys[part], in: bucket).getSlice(at: Int(position), length: Int(count)) ?? ByteBuffer()
    }
    let index: RemoteIndexObject = try SegmentDecoder.index(
      slice(keys.count - 1, entry.indexStart, entry.indexEnd - entry.indexStart), of: segment, name: keys[0])
    var batches: [SeenBatch] = []
    for block in index.blocks {
      let frame: ByteBuffer = try slice(Int(block.part), block.position, block.storedSize)
      for var batch in try SeenBatch.all(in: SegmentDecoder.batches(frame, of: block, isRestored: false, name: keys[0])) {
        let (offset, producer): (Int64, Int64) = (batch.summary.baseOffset.rawValue, batch.header.producerID.rawValue)
        guard batch.summary.baseOffset == batches.last?.summary.nextOffset ?? segment.baseOffset,
          self.manifest.epochs.last(where: { $0.startOffset <= offset })?.leaderEpoch == batch.summary.epoch.rawValue
        else { throw TieringFault(.corrupt, "\(batch.summary) does not fit into \(keys[0]) with the epochs \(self.manifest.epochs)") }
        if batch.isTransactionalData {
          batch.isAborted = index.abortedTransactions.contains {
            $0.producerId == producer && $0.firstOffset <= offset && offset <= $0.lastOffset
          }
        }
        batches.append(batch)
      }
    }
    self.segments[entry.nonce] = (keys, batches.map { $0.summary })
    return batches
  }

  private static func id(_ epoch: Int32, _ nonce: Int64) -> UploadID {
    UploadID(epoch: LeaderEpoch(epoch), nonce: UInt64(bitPattern: nonce))
  }

  private static func object(_ key: String, in bucket: VirtualBucket) throws -> ByteBuffer {
    guard let bytes = bucket.contents(of: key) else { throw TieringFault(.missing, "\(key) does not exist") }
    return bytes
  }
}
