/// The keys by which nodes form one cluster. Timeouts are shorter than Kafka's, which take nine seconds to notice a silent failure.
public final class ClusterKeys: KeyGroup {
  public let usedSchemaIDs: BrokerKey<String> = .init(
    "schema.registry.used.ids", .string, nil, dynamic: .cluster, kafka: .lacks,
    "Set by the schema registry: its topic's ID and its highest schema ID. If that topic is lost, new IDs begin after a gap.")
  public let processRoles: BrokerKey<[String]> = .init(
    "process.roles", .list, "broker,controller", .elements(["broker", "controller"]), kafka: .has,
    "The roles of this node: broker, controller, or both. Default in Apus: both.")
  public let listenerNames: BrokerKey<String> = .init(
    "controller.listener.names", .listText, nil, kafka: .has,
    "The names of the controller listeners. This node uses the first to connect to other controllers.")
  public let quorumVoters: BrokerKey<[String]> = .init(
    "controller.quorum.voters", .list, "", kafka: .has, traits: [.protectsNode],
    "The voters of a static quorum, each as id@host:port. Must be the same on every node.")
  public let quorumBootstrapServers: BrokerKey<[String]> = .init(
    "controller.quorum.bootstrap.servers", .list, "", kafka: .has, traits: [.protectsNode],
    "The addresses used to discover the controllers of a dynamic quorum, each as host:port.")
  public let quorumAutoJoinEnable: BrokerKey<Bool> = .init(
    "controller.quorum.auto.join.enable", .boolean, "false", kafka: .has,
    "Whether a controller automatically adds itself as a voter of a dynamic quorum.")
  public let bootstrapEnable: BrokerKey<Bool> = .init(
    "cluster.bootstrap.enable", .boolean, "true", kafka: .lacks, traits: [.safeValue("false")],
    """
    Whether this node may form a new cluster when its metadata log is empty. Set it to false after the first start, so that a volume that \
    is not mounted cannot start an empty cluster. The node can still join a running one. Specific to Apus.
    """)
  public let logDirGenerationIntervalMs: BrokerKey<Duration> = .init(
    "log.dir.generation.interval.ms", .long, "300000", .atLeast(100), kafka: .lacks,
    """
    How often a broker raises the generation of its log directories, in milliseconds. It also does so at startup and at shutdown. A copy \
    of a directory is recognized as old once the generation has risen. Specific to Apus.
    """)
  public let quorumElectionTimeoutMs: BrokerKey<Duration> = .init(
    "controller.quorum.election.timeout.ms", .int, "200", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "How long a candidate waits for votes, in milliseconds, randomized up to twice this value. Default in Apus: 200; Kafka's is 1000.")
  public let quorumElectionBackoffMaxMs: BrokerKey<Duration> = .init(
    "controller.quorum.election.backoff.max.ms", .int, "200", .atLeast(0), kafka: .has, traits: [.defaultIfOutOfRange],
    "The maximum backoff between elections, in milliseconds. Default in Apus: 200; Kafka's is 1000.")
  public let quorumFetchMaxBytes: BrokerKey<Int32> = .init(
    "controller.quorum.fetch.max.bytes", .int, "1048576", .range(1024...8_388_608), kafka: .since("4.3"), traits: [.clampedToRange],
    "How much of the metadata log this node requests at a time, in bytes. A larger batch is still returned whole.")
  public let quorumFetchSnapshotMaxBytes: BrokerKey<Int32> = .init(
    "controller.quorum.fetch.snapshot.max.bytes", .int, "1048576", .range(1024...8_388_608), kafka: .since("4.3"),
    traits: [.clampedToRange], "How much of a metadata snapshot this node requests at a time, in bytes.")
  public let quorumFetchTimeoutMs: BrokerKey<Duration> = .init(
    "controller.quorum.fetch.timeout.ms", .int, "350", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    """
    How long a voter waits for a response from the quorum leader before it starts an election, in milliseconds. Default in Apus: 350; \
    Kafka's is 2000.
    """)
  public let quorumRequestTimeoutMs: BrokerKey<Duration> = .init(
    "controller.quorum.request.timeout.ms", .int, "1000", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "The timeout for requests to another controller, in milliseconds. Default in Apus: 1000; Kafka's is 2000.")
  public let quorumRetryBackoffMs: BrokerKey<Duration> = .init(
    "controller.quorum.retry.backoff.ms", .int, "20", .atLeast(0), kafka: .has, traits: [.defaultIfOutOfRange],
    "The backoff before a request to another controller is retried, in milliseconds.")
  public let brokerSessionTimeoutMs: BrokerKey<Duration> = .init(
    "broker.session.timeout.ms", .int, "700", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    """
    How long a broker can miss heartbeats before it is fenced and its partitions get new leaders, in milliseconds. Default in Apus: 700; \
    Kafka's is 9000.
    """)
  public let brokerHeartbeatIntervalMs: BrokerKey<Duration> = .init(
    "broker.heartbeat.interval.ms", .int, "100", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "How often a broker sends a heartbeat to the controller, in milliseconds. Default in Apus: 100; Kafka's is 2000.")
  public let initialBrokerRegistrationTimeoutMs: BrokerKey<Duration> = .init(
    "initial.broker.registration.timeout.ms", .int, "60000", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "How long a broker tries to register with the controller before startup fails, in milliseconds.")
  public let fencedBrokerLingerMs: BrokerKey<Duration> = .init(
    "fenced.broker.linger.ms", .int, "200", .atLeast(0), kafka: .lacks,
    """
    How long Metadata responses still list a broker after it fails or is stopped, in milliseconds. The delay lets clients switch to the \
    new leaders before they abandon pending requests to that broker. librdkafka stalls for a second if the broker disappears immediately, \
    and also if an unreachable broker stays listed for long. With client.prompt.enable, librdkafka sees a broker whose process has ended \
    ten times as long. Specific to Apus; 0 gives Kafka's behavior.
    """)
  public let clientPromptEnable: BrokerKey<Bool> = .init(
    "client.prompt.enable", .boolean, "true", kafka: .lacks,
    """
    Whether this broker makes affected clients refresh their metadata when another broker falls silent. Without it, they wait for their \
    own request timeouts. Specific to Apus; false gives Kafka's behavior.
    """)
  public let clientPromptReconnectRate: BrokerKey<Int> = .init(
    "client.prompt.reconnect.rate", .int, "1000", .atLeast(1), kafka: .lacks,
    "How many reconnects a second this broker's prompts may cause. A TLS connection counts as four. Specific to Apus.")
  public let clientPromptRebootstrap: BrokerKey<String> = .init(
    "client.prompt.rebootstrap", .string, "safe", .oneOf(["safe", "always", "never"]), kafka: .lacks,
    """
    Which Java producers a prompt sends back to their bootstrap servers. With safe, only those that bootstrapped through a surviving \
    broker. Use always only if every producer has several bootstrap servers or a load balancer. Specific to Apus.
    """)
  public let floatingAddress: BrokerKey<String> = .init(
    "floating.address", .string, nil, kafka: .lacks, traits: [.emptyMeansNone],
    """
    The IP/PREFIX of this broker's client listeners, which Apus adds to the interface of that subnet. When the broker is lost, another one \
    takes the address and resets its connections. Requires CAP_NET_ADMIN and CAP_NET_RAW. Off if unset.
    """)
  public let floatingAddressCommand: BrokerKey<String> = .init(
    "floating.address.command", .string, nil, kafka: .lacks, traits: [.emptyMeansNone],
    "A program that routes a floating address to this host, on networks that ignore ARP. Its arguments are the address and the interface.")
  public let floatingAddressCommandTimeoutMs: BrokerKey<Duration> = .init(
    "floating.address.command.timeout.ms", .int, "10000", .atLeast(1), kafka: .lacks,
    "How long floating.address.command may run before it is killed and tried again, in milliseconds.")
  public let controlledShutdownEnable: BrokerKey<Bool> = .init(
    "controlled.shutdown.enable", .boolean, "true", kafka: .has,
    "Whether a broker transfers partition leadership before it shuts down.")
  public let autoLeaderRebalanceEnable: BrokerKey<Bool> = .init(
    "auto.leader.rebalance.enable", .boolean, "true", kafka: .has, traits: [.controllerOnly],
    "Whether leadership automatically returns to the preferred replica once it is in the ISR.")
  public let leaderImbalanceCheckIntervalSeconds: BrokerKey<Int> = .init(
    "leader.imbalance.check.interval.seconds", .long, "5", .atLeast(1), kafka: .has, traits: [.controllerOnly],
    "How often the controller checks for partitions not led by their preferred replica, in seconds. Default in Apus: 5; Kafka's is 300.")
  public let uncleanLeaderElectionIntervalMs: BrokerKey<Duration> = .init(
    "unclean.leader.election.interval.ms", .long, "300000", .atLeast(1), kafka: .has, traits: [.controllerOnly],
    "How often the controller checks for partitions that need an unclean leader election, in milliseconds.")
  public let brokerMetadataLagMaxMs: BrokerKey<Duration> = .init(
    "broker.metadata.lag.max.ms", .int, "10000", .atLeast(100), kafka: .lacks, traits: [.controllerOnly],
    """
    How long a broker's metadata may stay behind that of half of the other brokers, in milliseconds. The broker then stops leading, and \
    is fenced 3 s later, until it has caught up.
    """)
  public let reassignmentTargetTimeoutMs: BrokerKey<Duration> = .init(
    "reassignment.target.timeout.ms", .int, "600000", .atLeast(100), kafka: .lacks, traits: [.controllerOnly],
    """
    How long a reassignment waits for an unavailable target broker, in milliseconds. The controller then picks another broker in the same \
    rack or cancels the reassignment. Specific to Apus; Kafka waits indefinitely.
    """)
  public let racks: BrokerKey<[String]> = .init(
    "cluster.racks", .list, "", dynamic: .cluster, kafka: .lacks, traits: [.sameOnAllBrokers],
    """
    The racks that a new broker may name in broker.rack. If it is empty, a cluster that has topics and uses min.insync.racks admits \
    only the racks that it has. Specific to Apus.
    """)
  public let maxRecordsPerStep: BrokerKey<Int> = .init(
    "controller.max.records.per.step", .int, "500", .range(1...10_000), kafka: .lacks,
    "How many partitions or metadata records the controller processes before it serves heartbeats and Raft again. Specific to Apus.")
  public let metadataLogMaxRecordBytesBetweenSnapshots: BrokerKey<Int> = .init(
    "metadata.log.max.record.bytes.between.snapshots", .long, "20971520", .atLeast(1), kafka: .has,
    "Bytes of metadata records after which a snapshot is written.")
  public let metadataLogMaxSnapshotIntervalMs: BrokerKey<Duration> = .init(
    "metadata.log.max.snapshot.interval.ms", .long, "3600000", .atLeast(0), kafka: .has,
    "The longest time between two snapshots while there are new records, in milliseconds; 0 is no limit.")
  public let metadataMaxRetentionBytes: BrokerKey<Int> = .init(
    "metadata.max.retention.bytes", .long, "104857600", kafka: .has,
    "Bytes of metadata log and snapshots that are kept once newer snapshots cover them; negative is no limit.")
  public let metadataMaxRetentionMs: BrokerKey<Int> = .init(
    "metadata.max.retention.ms", .long, "604800000", kafka: .has,
    "How long metadata log and snapshots are kept once newer snapshots cover them, in milliseconds; negative is no limit.")
}
