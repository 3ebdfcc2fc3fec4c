import Environment
import Model
import NIOCore
import Records
import Tiering
import Wire

/// Runs a `ManifestRebuild`: lists a partition's objects, and reads the last part of each upload.
struct ObjectScan: Sendable {
  let objects: ManifestObjects
  let runtime: RemoteRuntime
  let done: Bucket.Completion<RemoteManifest?>

  func list(_ before: ManifestRebuild, token: String? = nil) {
    self.objects.list(token: token) { result in
      var rebuild: ManifestRebuild = before
      do throws(TieringFault) {
        let page: ObjectPage = try result.get()
        rebuild.note(page.keys)
        if page.nextToken == nil { self.readNext(&rebuild) } else { self.list(rebuild, token: page.nextToken) }
      } catch {
        // Without the permission to list, no sweep deletes what the manifest lacks.
        self.done(error.kind == .denied && !before.hasGap ? .success(nil) : .failure(error))
      }
    }
  }

  private func readNext(_ rebuild: inout ManifestRebuild) {
    guard let upload = rebuild.next() else { return self.done(.success(rebuild.result)) }
    self.objects.bucket.get(self.objects.directory + upload.name(ofPart: upload.partCount - 1), range: nil) { [before = rebuild] result in
      if case .failure(let fault) = result, fault.kind != .missing, fault.kind != .corrupt { return self.done(.failure(fault)) }
      self.runtime.environment.submit(to: self.runtime.downloadLane(upload.id.nonce)) {
        var rebuild: ManifestRebuild = before
        if let part = try? result.get().bytes.slice(), let (segment, epoch) = self.segment(upload, lastPart: part) {
          rebuild.add(segment, lastEpoch: epoch)
        }
        self.readNext(&rebuild)
      }
    }
  }

  /// Nil if the upload is incomplete or damaged.
  private func segment(_ upload: RemoteSegment, lastPart part: ByteBuffer) -> (RemoteSegment, LeaderEpoch)? {
    let end: Int = part.readableBytes
    let start: Int? = stride(from: end, through: 8, by: -1).first { position in
      part.getInteger(at: position - 8, endianness: .little) == SegmentEncoder.skippableFrameMagic
        && part.getInteger(at: position - 4, endianness: .little) == UInt32(end - position)
    }
    guard let start, let bytes = part.getSlice(at: start, length: end - start),
      let index = try? SegmentDecoder.index(bytes, of: upload, name: ""),
      let last = index.blocks.last, let frame = part.getSlice(at: Int(last.position), length: Int(last.storedSize)),
      let batches = try? SegmentDecoder.batches(frame, of: last, isRestored: false, name: "")
    else { return nil }
    var (segment, position, epoch): (RemoteSegment, Int, LeaderEpoch) = (upload, 0, .unknown)
    while let header = batches.batchHeader(at: position) {
      (position, epoch) = (position + header.totalByteCount, header.partitionLeaderEpoch)
    }
    (segment.endOffset, segment.indexBytes, segment.uploadTime) = (
      Offset(last.endOffset), Int32(start)..<Int32(end), self.runtime.timestamp()
    )
    for block in index.blocks {
      segment.byteCount += Int64(block.size)
      segment.storedByteCount += Int64(block.storedSize)
      segment.maxTimestamp = max(segment.maxTimestamp, Timestamp(block.maxTimestamp))
    }
    return (segment, epoch)
  }
}
