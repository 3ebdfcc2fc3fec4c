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

  /// Kafka accepts a host name as the `ip` of a connection quota. Nil for any other quota.
  init?(hostQuota quota: ClientQuotaRecord) {
    guard quota.key == QuotaKey.connectionCreationRate.rawValue, quota.entity.count == 1,
      quota.entity[0].entityType == QuotaEntityType.ip.rawValue, let host = quota.entity[0].entityName
    else { return nil }
    let value = Array(buffer: MetadataRecord.clientQuota(quota).encoded())
    self = .unused(UnusedRecordKey(.clientQuota, host), value: value, isRemoval: quota.remove)
  }
}
