/// The broker keys for tiered storage.
public final class TieringKeys: KeyGroup {
  public let systemEnable: BrokerKey<Bool> = .init(
    "remote.log.storage.system.enable", .boolean, "false", kafka: .has,
    "Whether topics can use tiered storage. Set it on all brokers and controllers.")
  public let url: BrokerKey<String> = .init(
    "remote.storage.url", .string, nil, kafka: .lacks,
    "The object store for tiered storage: s3://bucket/prefix or file:///path. All brokers need the same value.")
  public let claim: BrokerKey<String> = .init(
    "remote.storage.claim", .string, nil, dynamic: .cluster, kafka: .lacks,
    "Set by `apus cluster bucket claim`: the dispute over the prefix that was decided for this cluster.")
  public let discardedTopics: BrokerKey<String> = .init(
    "remote.storage.discarded.topics", .string, nil, dynamic: .cluster, kafka: .lacks,
    "Set by `apus cluster bucket discard`: the IDs of unknown topics whose objects are to be deleted.")
  public let finishedRestore: BrokerKey<String> = .init(
    "remote.restore.finished", .string, nil, dynamic: .cluster, kafka: .lacks,
    "Set by `apus cluster restore`: the cluster whose users, quotas, group configs and ACLs it has restored.")
  public let cacheBytes: BrokerKey<Int> = .init(
    "remote.storage.cache.bytes", .long, "134217728", .atLeast(1_048_576), kafka: .lacks,
    "The memory for records that were read from the object store, in bytes.")
  public let s3Endpoint: BrokerKey<String> = .init(
    "remote.storage.s3.endpoint", .string, nil, kafka: .lacks,
    "The http: or https: URL of the S3 server. If not set, AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, the profile's or AWS's applies.")
  public let s3Region: BrokerKey<String> = .init(
    "remote.storage.s3.region", .string, nil, kafka: .lacks,
    "The bucket's region. If not set, AWS_REGION, AWS_DEFAULT_REGION, the profile's or us-east-1 applies.")
  public let s3AddressingStyle: BrokerKey<S3Config.AddressingStyle> = .init(
    "remote.storage.s3.addressing.style", .choice, "auto", .cases(of: S3Config.AddressingStyle.self), kafka: .lacks,
    "Whether a request names the bucket in its path or in its host name (virtual). With auto, only requests to AWS use the host name.")
  public let s3InstanceCredentialsEnable: BrokerKey<Bool> = .init(
    "remote.storage.s3.instance.credentials.enable", .boolean, "false", kafka: .lacks,
    "Whether a broker without other credentials requests those of its ECS task, EKS pod identity or EC2 instance.")
  public let taskIntervalMs: BrokerKey<Duration> = .init(
    "remote.log.manager.task.interval.ms", .long, "30000", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "How often a broker looks for records to upload and for remote records to delete, in milliseconds.")
  public let copyMaxBytesPerSecond: BrokerKey<Int> = .init(
    "remote.log.manager.copy.max.bytes.per.second", .long, "9223372036854775807", .atLeast(1), dynamic: .cluster, kafka: .has,
    traits: [.defaultIfOutOfRange], "The maximum rate at which a broker uploads to the object store, in bytes per second.")
  public let fetchMaxBytesPerSecond: BrokerKey<Int> = .init(
    "remote.log.manager.fetch.max.bytes.per.second", .long, "9223372036854775807", .atLeast(1), dynamic: .cluster, kafka: .has,
    traits: [.defaultIfOutOfRange], "The maximum rate at which a broker reads records from the object store, in bytes per second.")
  public let listOffsetsRequestTimeoutMs: BrokerKey<Duration> = .init(
    "remote.list.offsets.request.timeout.ms", .long, "30000", .atLeast(1), dynamic: .cluster, kafka: .has, traits: [.defaultIfOutOfRange],
    "How long a ListOffsets request without its own timeout waits for the object store, in milliseconds.")
}
