import CommandSupport
import KafkaClient
import Mirroring
import Mirrors
import Wire

/// Where a saved record was. It is the record's last header: `apus.resync=OFFSET,COMMON-END,SOURCE-END`.
struct SavedOrigin {
  private static let name: String = "apus.resync"

  let offset: Int64
  /// Both sites had the same records below this offset, and possibly further. At most `offset`.
  let commonEnd: Int64
  let sourceEnd: Int64

  init(_ offset: Int64, in row: MirrorStatus.Partition) {
    (self.offset, self.sourceEnd) = (offset, row.sourceEnd)
    self.commonEnd = row.fault == MirrorFault.Kind.diverged.rawValue ? min(offset, row.resyncOffset) : offset
  }

  init(of record: ConsumerRecord) throws {
    let header: RecordHeader? = record.headers.last
    let numbers: [Int64] = String(decoding: header?.value ?? [], as: UTF8.self).split(separator: ",").compactMap { Int64($0) }
    guard header?.name == Self.name, numbers.count == 3 else {
      throw CommandFailure("offset \(record.offset) of \(record.partition) was not written by a resync")
    }
    (self.offset, self.commonEnd, self.sourceEnd) = (numbers[0], numbers[1], numbers[2])
  }

  var header: RecordHeader { RecordHeader(Self.name, text: "\(self.offset),\(self.commonEnd),\(self.sourceEnd)") }
}
