import Environment
import Model
import NIOCore
import Records
import Tiering
import Wire

/// Reads the segments of one manifest past the cache, with one block in memory at a time. Callbacks run on a lane.
struct SegmentStream: Sendable {
  typealias Visitor = @Sendable (ByteBuffer) throws(TieringFault) -> Void

  let manifest: RemoteManifest
  let partition: RemotePartition

  func index(of segment: RemoteSegment, _ done: @escaping Bucket.Completion<RemoteIndexObject>) {
    self.get(Int(segment.indexBytes.lowerBound)..<Int(segment.indexBytes.upperBound), part: segment.partCount - 1, segment) {
      result, name in
      done(Result { () throws(TieringFault) in try SegmentDecoder.index(result.get(), of: segment, name: name) })
    }
  }

  /// The batches of one block. There are none if compaction has left no block there.
  struct Block: Sendable {
    var start: Offset
    var batches: ByteBuffer = ByteBuffer()
    /// Of its segment.
    var index: RemoteIndexObject = RemoteIndexObject()
  }

  func block(holding offset: Offset, _ done: @escaping Bucket.Completion<Block>) {
    guard let segment = self.manifest.segment(holding: offset) else { return done(.success(Block(start: offset))) }
    self.index(of: segment) { result in
      let index: RemoteIndexObject
      do throws(TieringFault) { index = try result.get() } catch { return done(.failure(error)) }
      let start: Offset = index.blocks.last { $0.endOffset <= offset.rawValue }.map { Offset($0.endOffset) } ?? segment.baseOffset
      guard let block = index.blocks.first(where: { $0.endOffset > offset.rawValue }) else { return done(.success(Block(start: start))) }
      self.get(Int(block.position)..<Int(block.position) + Int(block.storedSize), part: block.part, segment) { result, name in
        do throws(TieringFault) {
          let batches: ByteBuffer = try SegmentDecoder.batches(result.get(), of: block, isRestored: segment.isRestored, name: name)
          done(.success(Block(start: start, batches: batches, index: index)))
        } catch { done(.failure(error)) }
      }
    }
  }

  /// Visits the batches that end after `start`.
  func read(_ segment: RemoteSegment, from start: Offset, visit: @escaping Visitor, done: @escaping Bucket.Completion<Void>) {
    @Sendable func next(_ blocks: ArraySlice<RemoteIndexObject.Block>) {
      guard let block = blocks.first else { return done(.success(())) }
      self.get(Int(block.position)..<Int(block.position) + Int(block.storedSize), part: block.part, segment) { result, name in
        do throws(TieringFault) {
          let batches: ByteBuffer = try SegmentDecoder.batches(result.get(), of: block, isRestored: segment.isRestored, name: name)
          var (first, end): (Int, Int) = (0, 0)
          while let header = batches.batchHeader(at: end), header.nextOffset <= segment.endOffset {
            end += header.totalByteCount
            if header.nextOffset <= start { first = end }
          }
          if first < end, let wanted = batches.getSlice(at: first, length: end - first) { try visit(wanted) }
        } catch { return done(.failure(error)) }
        next(block.endOffset < segment.endOffset.rawValue ? blocks.dropFirst() : [])
      }
    }
    self.index(of: segment) { result in
      do throws(TieringFault) { next(try result.get().blocks.drop { $0.endOffset <= start.rawValue }) } catch { done(.failure(error)) }
    }
  }

  private func get(
    _ bytes: Range<Int>, part: Int32, _ segment: RemoteSegment,
    _ done: @escaping @Sendable (Result<ByteBuffer, TieringFault>, String) -> Void
  ) {
    let objects: ManifestObjects
    do throws(TieringFault) { objects = try self.partition.objects(at: self.manifest.source(of: segment)) } catch {
      return done(.failure(error), "")
    }
    let (key, runtime): (String, RemoteRuntime) = (objects.directory + segment.name(ofPart: part), self.partition.services.runtime)
    self.partition.downloads.limit.acquire(byteCount: bytes.count) {
      objects.bucket.get(key, range: bytes) { result in
        runtime.environment.submit(to: runtime.downloadLane(segment.id.nonce)) {
          done(result.map { $0.bytes }, objects.bucket.url(of: key))
          self.partition.downloads.limit.release()
        }
      }
    }
  }
}
