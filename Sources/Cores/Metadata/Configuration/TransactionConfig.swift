/// What the coordinators of transactions take from the broker's configuration.
public struct TransactionConfig: Hashable, Sendable {
  public var timeoutMax: Duration
  public var idExpiration: Duration
  public var idExpirationCheckInterval: Duration
  /// Whether a partition's leader asks the coordinator before it lets a transaction begin there (KIP-890).
  public var verifiesPartitions: Bool
  public var loadBufferBytes: Int

  init(_ reader: BrokerConfigReader) throws(ConfigError) {
    self.timeoutMax = try reader.duration("transaction.max.timeout.ms")
    self.idExpiration = try reader.duration("transactional.id.expiration.ms")
    self.idExpirationCheckInterval = try reader.duration("transaction.remove.expired.transaction.cleanup.interval.ms")
    self.verifiesPartitions = try reader.boolean("transaction.partition.verification.enable")
    self.loadBufferBytes = try reader.int("transaction.state.log.load.buffer.size")
  }
}

let transactionConfigs: [ConfigDefinition] = [
  .broker("transaction.max.timeout.ms", .int, "900000", .atLeast(1),
    "The maximum transaction timeout a producer may request, in milliseconds."),
  .broker("transactional.id.expiration.ms", .int, "604800000", .atLeast(1),
    "How long an unused transactional ID is kept before it expires, in milliseconds."),
  .broker("transaction.remove.expired.transaction.cleanup.interval.ms", .int, "3600000", .atLeast(1),
    "How often the coordinator removes expired transactional IDs, in milliseconds."),
  .broker("transaction.partition.verification.enable", .boolean, "true",
    "Whether a partition leader verifies a transaction with its coordinator before accepting its first write (KIP-890)."),
  .broker("transaction.state.log.num.partitions", .int, "50", .atLeast(1), "The number of partitions of __transaction_state at creation."),
  .broker("transaction.state.log.replication.factor", .short, "3", .range(1...32_767),
    """
    The replication factor of __transaction_state. If set, the topic is not created until that many brokers are registered. If not \
    set, Apus starts with the available brokers and adds replicas, up to 3, as brokers join.
    """),
  .broker("transaction.state.log.min.isr", .int, "2", .atLeast(1),
    "The min.insync.replicas of __transaction_state. If not set, a topic created with one replica gets it once it has grown to 3."),
  .broker("transaction.state.log.segment.bytes", .int, "104857600", .atLeast(1),
    "The segment size of __transaction_state, in bytes."),
  .broker("transaction.state.log.load.buffer.size", .int, "5242880", .atLeast(1),
    "The read size used when a coordinator loads transactions from __transaction_state, in bytes."),
]
