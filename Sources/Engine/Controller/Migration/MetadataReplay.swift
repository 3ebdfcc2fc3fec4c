import Metadata
import MetadataRecords
import Model
import NIOCore
import Records

/// Builds a metadata image from record batches, for tools that run no controller. The image has no cluster ID.
public struct MetadataReplay {
  public private(set) var image: MetadataImage = MetadataImage(clusterID: "")
  public private(set) var endOffset: Offset = .zero
  private var transaction: MetadataTransaction = MetadataTransaction()
  private let workspace: RecordWorkspace = RecordWorkspace()

  public init() {}

  /// - Parameter snapshot: the file, in parts that end at batch boundaries.
  public init(snapshot: [ByteBuffer], endOffset: Offset) throws {
    let records = try snapshot.flatMap { try MetadataRecordReader.values(in: $0) }
    self.image = try MetadataImage.decoding(snapshot: records, end: endOffset, clusterID: "")
    self.endOffset = endOffset
  }

  /// Records below `endOffset` are skipped.
  public mutating func append(_ batch: RecordBatchView) throws {
    guard batch.header.nextOffset > self.endOffset else { return }
    if batch.header.attributes.isControl {
      _ = try EntryScan.contents(of: batch)
    } else {
      var records = try batch.records(using: self.workspace.decompressor)
      while let record = try records.next() {
        if record.offset >= self.endOffset { try self.apply(record.value ?? ByteBuffer(), at: record.offset) }
      }
    }
    self.endOffset = batch.header.nextOffset
  }

  private mutating func apply(_ value: ByteBuffer, at offset: Offset) throws(ControllerLoadError) {
    let change: MetadataChange
    do throws(MetadataRecordError) { change = try MetadataChange(decoding: value) } catch { throw .record(at: offset, error) }
    var delta = MetadataDelta()
    do throws(ReplayError) {
      try self.transaction.replay(change) { (change) throws(ReplayError) in try self.image.apply(change, at: offset, into: &delta) }
    } catch { throw .replay(at: offset, error) }
  }
}
