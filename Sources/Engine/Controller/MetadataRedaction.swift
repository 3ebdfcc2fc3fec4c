import Base
import ConfigCore
import Metadata
import NIOCore
import Records
import Wire

/// Removes secrets and access rules from metadata records before they are shown to anyone but a node.
public enum MetadataRedaction {
  /// The record with `[hidden]` in place of its secrets. Nil if it has none.
  public static func hidingSecrets(of record: MetadataRecord) -> MetadataRecord? {
    if case .userScramCredential(var credential) = record {
      let hidden = ByteBuffer(string: "[hidden]")
      (credential.salt, credential.storedKey, credential.serverKey) = (hidden, hidden, hidden)
      return .userScramCredential(credential)
    }
    if case .noOp(var noOp) = record, let credentials = noOp.mirrors.first?.credentials, !credentials.isEmpty {
      noOp.mirrors[0].credentials = credentials.map { .init(name: $0.name, value: ByteBuffer(string: "[hidden]")) }
      return .noOp(noOp)
    }
    guard case .config(var config) = record, config.value != nil, Self.isSensitive(config) else { return nil }
    config.value = "[hidden]"
    return .config(config)
  }

  /// An unknown key may be a secret of a later version.
  private static func isSensitive(_ config: ConfigRecord) -> Bool {
    switch ConfigResource.Kind(rawValue: config.resourceType) {
    case .topic: ConfigRegistry.topicConfig(config.name)?.isSensitive ?? true
    case .broker: ConfigRegistry.brokerConfig(config.name)?.isSensitive ?? true
    case .brokerLogger, .clientMetrics, .group: false
    case nil: true
    }
  }

  /// Replaces ACLs, credentials, quotas, sensitive configs and receipts with NoOpRecords of the same size, so that offsets and positions
  /// stay valid. `batches` must start at a batch of the log or of a snapshot. An incomplete batch at the end is dropped.
  public static func redact(batches: ByteBuffer) throws(MetadataLogError) -> ByteBuffer {
    var result = batches.slice()
    var sequence = BatchSequence(batches)
    var position = 0
    var isCompressed = false
    do throws(RecordError) {
      while let batch = try sequence.next() {
        isCompressed = batch.header.attributes.codecNumber != 0
        if isCompressed { break }
        if let redacted = try Self.redact(batch) { result.setBuffer(redacted, at: position) }
        position += batch.bytes.readableBytes
      }
    } catch { throw MetadataLogError("invalid record batch: \(error)") }
    if isCompressed { throw MetadataLogError("a compressed metadata batch cannot be redacted") }
    result.moveWriterIndex(to: position)
    return result
  }

  /// Nil if the batch needs no change.
  private static func redact(_ batch: RecordBatchView) throws(RecordError) -> ByteBuffer? {
    if batch.header.attributes.isControl { return nil }
    var body = batch.bytes
    body.moveReaderIndex(forwardBy: BatchHeader.byteCount)
    var records = RecordIterator(header: batch.header, records: body)
    var redacted: ByteBuffer?
    while let record = try records.next() {
      guard let range = record.raw.valueRange, let value = record.value, Self.isPrivate(value) else { continue }
      if redacted == nil { redacted = ByteBuffer(bytes: batch.bytes.readableBytesView) }
      redacted?.setBuffer(Self.noOp(byteCount: range.count), at: BatchHeader.byteCount + range.lowerBound)
    }
    guard var bytes = redacted.take() else { return nil }
    let crc = bytes.withUnsafeReadableBytes { CRC32C.checksum(UnsafeRawBufferPointer(rebasing: $0[BatchHeader.crcCoverageStart...])) }
    bytes.setInteger(crc, at: BatchHeader.crcCoverageStart - MemoryLayout<UInt32>.size)
    return bytes
  }

  private static func isPrivate(_ value: ByteBuffer) -> Bool {
    guard let record = try? MetadataRecord(decoding: value) else { return true }
    return switch record {
    case .accessControlEntry, .removeAccessControlEntry, .userScramCredential, .removeUserScramCredential, .clientQuota, .delegationToken,
      .removeDelegationToken:
      true
    case .config(let config): Self.isSensitive(config)
    // Receipts name deleted ACLs and initial users.
    case .noOp(let noOp): !noOp.appliedItems.isEmpty || !noOp.mirrors.isEmpty
    case .topic, .partition, .partitionChange, .removeTopic, .registerBroker, .registerController, .unregisterController, .unregisterBroker,
      .brokerRegistrationChange, .fenceBroker, .unfenceBroker, .featureLevel, .producerIds, .clearElr, .zkMigrationState, .beginTransaction,
      .endTransaction, .abortTransaction:
      false
    }
  }

  /// A NoOpRecord padded with an unassigned tagged field. The field's size is a varint, which skips a length whenever it grows by a byte;
  /// a two-byte tag covers those lengths.
  static func noOp(byteCount: Int) -> ByteBuffer {
    for tag: UInt32 in [127, 16_383] {
      for overhead in 6...11 where overhead <= byteCount {
        var writer = WireWriter()
        // The frame version, record type, record version and number of tagged fields.
        for number in [1, UInt32(NoOpRecord.apiKey), 0, 1, tag, UInt32(byteCount - overhead)] { writer.writeUnsignedVarint(number) }
        var bytes = writer.buffer
        guard bytes.readableBytes == overhead else { continue }
        bytes.writeRepeatingByte(0, count: byteCount - overhead)
        return bytes
      }
    }
    // Only a record that could not be decoded is this short.
    return ByteBuffer(repeating: 0, count: byteCount)
  }
}
