/// The keys for replicas that the controller moves by itself.
public final class RepairKeys: KeyGroup {
  public let delayMs: BrokerKey<Duration> = .init(
    "replica.repair.delay.ms", .int, "-1", .atLeast(-1), dynamic: .cluster, kafka: .lacks,
    traits: [.sameOnAllBrokers, .reservesPrefix("replica.repair.")],
    """
    How long a broker must be dead before the controller rebuilds its replicas elsewhere, in milliseconds. It also turns on the repair of \
    rack spread and of nearly full disks. -1 turns all repairs off. Specific to Apus.
    """)
  public let maxPartitions: BrokerKey<Int> = .init(
    "replica.repair.max.partitions", .int, "10", .range(1...1000), dynamic: .cluster, kafka: .lacks, traits: [.sameOnAllBrokers],
    "How many partitions are repaired at once. Specific to Apus.")
  public let maxFailedBrokers: BrokerKey<Int> = .init(
    "replica.repair.max.failed.brokers", .int, "1", .atLeast(1), dynamic: .cluster, kafka: .lacks, traits: [.sameOnAllBrokers],
    "No repair starts while more brokers than this are down. Specific to Apus.")
  public let diskPercent: BrokerKey<Int> = .init(
    "replica.repair.disk.percent", .int, "85", .range(10...100), dynamic: .cluster, kafka: .lacks, traits: [.sameOnAllBrokers],
    "Replicas move off a disk that is fuller than this, in percent. Specific to Apus.")
  public let throttledRate: BrokerKey<Int64> = .init(
    "replica.repair.throttled.rate", .long, "52428800", .atLeast(1), dynamic: .cluster, kafka: .lacks,
    """
    The bytes per second that a broker sends, and that it fetches, for repairs. Where leader.replication.throttled.rate or \
    follower.replication.throttled.rate is set, that applies instead. Specific to Apus.
    """)
}
