/// Kafka's keys that Apus does not act on, but that have a dynamic scope or a trait, or that code names.
/// `acceptedConfigDefinitions` has the others.
public final class UnusedKeys: KeyGroup {
  public let alterConfigPolicyClassName: BrokerKey<String> = .init(
    "alter.config.policy.class.name", .class, nil, kafka: .has, status: .unsafeToIgnore, traits: [.protectsNode])
  public let backgroundThreads: BrokerKey<Int> = .init(
    "background.threads", .int, "10", dynamic: .cluster, kafka: .has, status: .noThreadPool, traits: [.threadCount])
  public let clientQuotaCallbackClass: BrokerKey<String> = .init(
    "client.quota.callback.class", .class, nil, kafka: .has, status: .notImplemented)
  public let createTopicPolicyClassName: BrokerKey<String> = .init(
    "create.topic.policy.class.name", .class, nil, kafka: .has, status: .unsafeToIgnore, traits: [.protectsNode])
  public let groupConsumerMaxHeartbeatIntervalMs: BrokerKey<Duration> = .init(
    "group.consumer.max.heartbeat.interval.ms", .int, "15000", kafka: .has, status: .notInGroupCoordinator)
  public let groupConsumerMaxSessionTimeoutMs: BrokerKey<Duration> = .init(
    "group.consumer.max.session.timeout.ms", .int, "60000", kafka: .has, status: .notInGroupCoordinator)
  public let groupConsumerMinHeartbeatIntervalMs: BrokerKey<Duration> = .init(
    "group.consumer.min.heartbeat.interval.ms", .int, "1000", kafka: .has, status: .notInGroupCoordinator)
  public let groupConsumerMinSessionTimeoutMs: BrokerKey<Duration> = .init(
    "group.consumer.min.session.timeout.ms", .int, "45000", kafka: .has, status: .notInGroupCoordinator)
  public let logCleanerIOBufferSize: BrokerKey<Int> = .init(
    "log.cleaner.io.buffer.size", .int, "524288", dynamic: .cluster, kafka: .has, status: .notConfigurable, traits: [.kafkaMinimum(0)])
  public let logMessageFormatVersion: BrokerKey<String> = .init(
    "log.message.format.version", .string, "3.0-IV1", kafka: .has, status: .removedFromKafka)
  public let metricReporters: BrokerKey<[String]> = .init(
    "metric.reporters", .list, "org.apache.kafka.common.metrics.JmxReporter", dynamic: .cluster, kafka: .has, status: .noJVMMetrics)
  public let numIOThreads: BrokerKey<Int> = .init(
    "num.io.threads", .int, "8", dynamic: .cluster, kafka: .has, status: .noThreadPool, traits: [.threadCount])
  public let remoteFetchMaxWaitMs: BrokerKey<Duration> = .init(
    "remote.fetch.max.wait.ms", .int, "500", dynamic: .cluster, kafka: .has, status: .notInTiering, traits: [.kafkaMinimum(1)])
  public let remoteLogIndexFileCacheTotalSizeBytes: BrokerKey<Int> = .init(
    "remote.log.index.file.cache.total.size.bytes", .long, "1073741824", dynamic: .cluster, kafka: .has, status: .notInTiering,
    traits: [.kafkaMinimum(1)])
  public let remoteLogManagerCopierThreadPoolSize: BrokerKey<Int> = .init(
    "remote.log.manager.copier.thread.pool.size", .int, "10", dynamic: .cluster, kafka: .has, status: .noThreadPool,
    traits: [.threadCount])
  public let remoteLogManagerExpirationThreadPoolSize: BrokerKey<Int> = .init(
    "remote.log.manager.expiration.thread.pool.size", .int, "10", dynamic: .cluster, kafka: .has, status: .noThreadPool,
    traits: [.threadCount])
  public let remoteLogManagerFollowerThreadPoolSize: BrokerKey<Int> = .init(
    "remote.log.manager.follower.thread.pool.size", .int, "2", dynamic: .cluster, kafka: .has, status: .noThreadPool,
    traits: [.threadCount])
  public let remoteLogManagerThreadPoolSize: BrokerKey<Int> = .init(
    "remote.log.manager.thread.pool.size", .int, "2", kafka: .has, status: .noThreadPool)
  public let remoteLogReaderThreads: BrokerKey<Int> = .init(
    "remote.log.reader.threads", .int, "10", dynamic: .cluster, kafka: .has, status: .noThreadPool, traits: [.threadCount])
  public let saslKerberosKinitCmd: BrokerKey<String> = .init(
    "sasl.kerberos.kinit.cmd", .string, "/usr/bin/kinit", dynamic: .listenerSetup, kafka: .has,
    status: .accepted("Apus renews tickets itself and runs no command"))
  public let saslLoginRefreshBufferSeconds: BrokerKey<Int> = .init(
    "sasl.login.refresh.buffer.seconds", .short, "300", dynamic: .listenerSetup, kafka: .has, status: .fixedTokenRefresh)
  public let saslLoginRefreshMinPeriodSeconds: BrokerKey<Int> = .init(
    "sasl.login.refresh.min.period.seconds", .short, "60", dynamic: .listenerSetup, kafka: .has, status: .fixedTokenRefresh)
  public let saslLoginRefreshWindowFactor: BrokerKey<Double> = .init(
    "sasl.login.refresh.window.factor", .double, "0.8", dynamic: .listenerSetup, kafka: .has, status: .fixedTokenRefresh)
  public let saslLoginRefreshWindowJitter: BrokerKey<Double> = .init(
    "sasl.login.refresh.window.jitter", .double, "0.05", dynamic: .listenerSetup, kafka: .has, status: .fixedTokenRefresh)
  public let securityProviders: BrokerKey<String> = .init(
    "security.providers", .string, nil, kafka: .has, status: .noSecurityProviders)
  public let sslKeymanagerAlgorithm: BrokerKey<String> = .init(
    "ssl.keymanager.algorithm", .string, "SunX509", dynamic: .listenerSetup, kafka: .has, status: .noSecurityProviders)
  public let sslProvider: BrokerKey<String> = .init(
    "ssl.provider", .string, nil, dynamic: .listenerSetup, kafka: .has, status: .noSecurityProviders)
  public let sslSecureRandomImplementation: BrokerKey<String> = .init(
    "ssl.secure.random.implementation", .string, nil, dynamic: .listenerSetup, kafka: .has, status: .noSecurityProviders)
  public let sslTrustmanagerAlgorithm: BrokerKey<String> = .init(
    "ssl.trustmanager.algorithm", .string, "PKIX", dynamic: .listenerSetup, kafka: .has, status: .noSecurityProviders)
  public let zookeeperConnect: BrokerKey<String> = .init(
    "zookeeper.connect", .string, nil, kafka: .has, status: .removedFromKafka)
}

/// The reasons that several keys share.
extension ConfigDefinition.Status {
  static let notInShareGroups: Self = .accepted("share groups in Apus have no such setting")
  static let notInTiering: Self = .accepted("tiered storage in Apus has no such setting")
  static let noStoragePlugins: Self = .accepted("Apus loads no storage plug-ins; remote.storage.url names the object store")
  static let noSecurityProviders: Self = .accepted("Apus does not use Java security providers")
  static let fixedTokenRefresh: Self = .accepted("how a node requests and refreshes its token is not configurable")
  static let notConfigurable: Self = .accepted("this behavior is not configurable in this version")
  static let noThreadPool: Self = .accepted("Apus has no such thread pool or queue")
  static let noJVMMetrics: Self = .accepted("Apus does not use JVM metrics")
  static let notInGroupCoordinator: Self = .accepted("the group coordinator does not implement this feature, or implements it differently")
  static let removedFromKafka: Self = .accepted("Apache Kafka removed it before 4.2")
  static let notImplemented: Self = .accepted("this version does not implement it")
  static let unsafeToIgnore: Self = .unsupported("this version does not implement it, and ignoring it would be unsafe")
}
