/// The keys for the HTTP listener and the console.
public final class ConsoleKeys: KeyGroup {
  public let httpListener: BrokerKey<String> = .init(
    "http.listener", .string, "127.0.0.1:9644", kafka: .lacks, traits: [.emptyMeansNone],
    """
    The HOST:PORT on which the node serves metrics, health checks and the console. An empty value disables HTTP. If this key is not set \
    and the default port is in use, the node starts without HTTP.
    """)
  public let registryListener: BrokerKey<String> = .init(
    "schema.registry.listener", .string, nil, kafka: .lacks, traits: [.emptyMeansNone],
    "The HOST:PORT on which a broker serves the built-in schema registry. It shares TLS and logins with the console. Off if unset.")
  public let schemaWorkerMemoryBytes: BrokerKey<Int> = .init(
    "schema.worker.memory.bytes", .long, "1073741824", .atLeast(67_108_864), kafka: .lacks,
    "The memory limit of each child process that parses schemas. By default, at most an eighth of the node's own limit.")
  public let schemaWorkerTimeoutMs: BrokerKey<Duration> = .init(
    "schema.worker.timeout.ms", .long, "20000", .range(100...3_600_000), kafka: .lacks,
    "How long that process may take to parse a schema, compare two, or decode a batch for the console, in milliseconds.")
  public let registryURL: BrokerKey<String> = .init(
    "console.schema.registry.url", .password, nil, kafka: .lacks,
    "Another schema registry, from which the console reads schemas for all its users. The URL may include user:password@.")
  public let enable: BrokerKey<Bool> = .init(
    "console.enable", .boolean, "true", kafka: .lacks, traits: [.safeValue("false")],
    "Whether http.listener serves the web console. /metrics, /healthz, /readyz and /brokerz are served either way.")
  public let writesEnable: BrokerKey<Bool> = .init(
    "console.writes.enable", .boolean, "false", kafka: .lacks, traits: [.safeValue("false")],
    """
    Whether the console can change topics, groups, users, ACLs and quotas, produce records and elect leaders. On a cluster without \
    authentication, anyone who can reach the port can make these changes.
    """)
  public let hosts: BrokerKey<[String]> = .init(
    "console.hosts", .list, "", kafka: .lacks,
    """
    Additional host names under which browsers may open the console. IP addresses, localhost and other names without a dot are always \
    allowed.
    """)
  public let httpSslEnable: BrokerKey<Bool> = .init(
    "http.ssl.enable", .boolean, "false", kafka: .lacks, traits: [.safeValue("true")],
    "Whether http.listener uses HTTPS, with the keys listener.name.http.ssl.* or ssl.*.")
  public let httpMetricsToken: BrokerKey<String> = .init(
    "http.metrics.token", .password, nil, kafka: .lacks, traits: [.protectsNode, .rejectsEmptyReference],
    "If set, /metrics requires this value as a Bearer token or as the password of Basic authentication.")
  public let listenerName: BrokerKey<String> = .init(
    "console.listener.name", .string, nil, kafka: .lacks,
    "The broker listener through which the console connects and its users log in. Defaults to the first SASL listener.")
  public let sessionTimeoutMs: BrokerKey<Duration> = .init(
    "console.session.timeout.ms", .int, "28800000", .atLeast(1), kafka: .lacks,
    "The time after which a console user must log in again.")
}
