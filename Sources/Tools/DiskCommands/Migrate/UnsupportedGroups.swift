import ClusterAdmin
import CommandSupport
import Compression
import NIOCore
import Records

/// Finds the Streams groups in one partition of `__consumer_offsets`.
struct UnsupportedGroups {
  private static let streamsTypes: ClosedRange<Int16> = 17...23

  /// The keys of their records that no tombstone has deleted.
  private var keys: Set<[UInt8]> = []
  private let decompressor: Decompressor = Decompressor()

  /// Call it for the segments in order.
  mutating func read(_ path: String, isSealed: Bool) throws {
    var reader = try BatchReader(path, isSealed: isSealed)
    while let (_, bytes) = try reader.next() {
      let batch = try RecordBatchView(frontOf: bytes)
      try batch.checkChecksum()
      if batch.header.attributes.isControl { continue }
      var records = try batch.records(using: self.decompressor)
      while let record = try records.next() {
        guard let key = record.key, let type = key.getInteger(at: key.readerIndex, as: Int16.self),
          Self.streamsTypes.contains(type)
        else { continue }
        if record.value == nil { self.keys.remove(Array(buffer: key)) } else { self.keys.insert(Array(buffer: key)) }
      }
    }
  }

  /// Every key starts with its type and the group ID.
  var streamsGroups: [String] {
    let names = self.keys.compactMap { bytes -> String? in
      var key = ByteBuffer(bytes: bytes)
      guard key.readInteger(as: Int16.self) != nil, let count = key.readInteger(as: UInt16.self) else { return nil }
      return key.readString(length: Int(count))
    }
    return Set(names).sorted()
  }
}
