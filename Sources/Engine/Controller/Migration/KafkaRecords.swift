import AccessControl
import Metadata
import NIOCore
import Wire

// Converts between `KafkaChange` and Kafka's metadata records.
extension KafkaChange {
  var record: MetadataRecord {
    switch self {
    case .origin: return .noOp(NoOpRecord(hasKafkaOrigin: true))
    case .beginTransaction: return .beginTransaction(BeginTransactionRecord())
    case .endTransaction: return .endTransaction(EndTransactionRecord())
    case .abortTransaction: return .abortTransaction(AbortTransactionRecord())
    case .zooKeeperMigrationState(let state): return .zkMigrationState(ZkMigrationStateRecord(zkMigrationState: state))
    case .unused(_, let value, _):
      do { return try MetadataRecord(decoding: ByteBuffer(bytes: value)) } catch {
        fatalError("invariant broken: a record that was encoded here cannot be decoded: \(error)")
      }
    }
  }

  init(_ record: MetadataRecord, _ kind: UnusedRecordKey.Kind, _ name: String, isRemoval: Bool) {
    self = .unused(UnusedRecordKey(kind, name), value: Array(buffer: record.encoded()), isRemoval: isRemoval)
  }

  /// Kafka accepts a host name as the `ip` of a connection quota. Nil for any other quota.
  init?(hostQuota quota: ClientQuotaRecord) {
    guard quota.key == QuotaKey.connectionCreationRate.rawValue, quota.entity.count == 1,
      quota.entity[0].entityType == QuotaEntityType.ip.rawValue, let host = quota.entity[0].entityName
    else { return nil }
    self.init(.clientQuota(quota), .clientQuota, host, isRemoval: quota.remove)
  }
}
