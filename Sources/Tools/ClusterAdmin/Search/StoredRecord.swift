import KafkaClient
import Records

/// A record as the writers of `consume` see it: the parts lie in `bytes`.
package struct StoredRecord {
  package var partition: TopicPartition
  package var offset: Int64
  /// Milliseconds since 1970.
  package var timestamp: Int64
  package var isLogAppendTime: Bool
  package var raw: RawRecord
  package var bytes: UnsafeRawBufferPointer
  /// Only in a share group.
  package var deliveryCount: Int?
  /// Set by `RecordDecoder`.
  package var decoded: UnsafePointer<(key: DecodedPart, value: DecodedPart)>?

  package init(
    partition: TopicPartition, offset: Int64, timestamp: Int64, isLogAppendTime: Bool, raw: RawRecord, bytes: UnsafeRawBufferPointer,
    deliveryCount: Int? = nil
  ) {
    (self.partition, self.offset, self.timestamp, self.isLogAppendTime) = (partition, offset, timestamp, isLogAppendTime)
    (self.raw, self.bytes, self.deliveryCount) = (raw, bytes, deliveryCount)
  }

  package var key: UnsafeRawBufferPointer? {
    self.decoded?.pointee.key.json ?? self.raw.keyRange.map { UnsafeRawBufferPointer(rebasing: self.bytes[$0]) }
  }
  package var value: UnsafeRawBufferPointer? {
    self.decoded?.pointee.value.json ?? self.raw.valueRange.map { UnsafeRawBufferPointer(rebasing: self.bytes[$0]) }
  }

  /// Walks the headers: name, value (nil: null).
  package func forEachHeader(_ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer?) -> Void) {
    var position = self.raw.headersStart
    for _ in 0..<self.raw.headerCount {
      // The record was parsed with its headers, so that this one is known to be good.
      guard let header = try? RawHeader(self.bytes, at: &position) else { return }
      let name = UnsafeRawBufferPointer(rebasing: self.bytes[header.keyStart..<header.keyStart + header.keyByteCount])
      let value =
        header.valueByteCount < 0
        ? nil : UnsafeRawBufferPointer(rebasing: self.bytes[header.valueStart..<header.valueStart + header.valueByteCount])
      body(name, value)
    }
  }
}
