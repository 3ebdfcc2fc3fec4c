/// The rest of Kafka 4.2's broker configs, and those that Kafka 3 still had: known, so that a `server.properties` written for
/// Kafka starts Apus, and each with the reason why it changes nothing here. One line per key: name, type, default (none: not set).
///
/// A table in text, since 300 initialiser calls would cost more to compile than this costs to read at start.
let acceptedConfigDefinitions: [ConfigDefinition] = acceptedGroups.flatMap { group in
  group.keys.split(separator: "\n").map { line in
    let columns = line.split(separator: " ", maxSplits: 2).map { String($0) }
    let defaultValue = columns.count > 2 ? columns[2] : nil
    return ConfigDefinition(columns[0], acceptedType(columns[1]), defaultValue, kafka: .has, status: group.status, group.status.note)
  }
}

func acceptedType(_ name: String) -> ConfigType {
  switch name {
  case "boolean": .boolean
  case "int": .int
  case "short": .short
  case "long": .long
  case "double": .double
  case "list": .list
  case "class": .class
  case "password": .password
  default: .string
  }
}

extension ConfigDefinition.Status {
  var note: String {
    switch self {
    case .used: ""
    case .accepted(let reason): "Accepted, has no effect: \(reason)."
    case .unsupported(let reason): "Not supported: \(reason)."
    }
  }
}

/// Keys whose ending is the user's own: plug-ins' and listeners' settings.
let acceptedPrefixes: [(prefix: String, status: ConfigDefinition.Status)] = [
  ("listener.name.", .accepted("it does not end in a known key")),
  ("config.providers.", .used),
  ("rsm.config.", .noStoragePlugins),
  ("rlmm.config.", .noStoragePlugins),
]

/// Keys that share a reason.
private struct AcceptedGroup {
  var status: ConfigDefinition.Status
  var keys: String
  init(_ status: ConfigDefinition.Status, _ keys: String) { (self.status, self.keys) = (status, keys) }
}

private let acceptedGroups = [
  AcceptedGroup(.removedFromKafka, """
    auto.include.jmx.reporter boolean true
    broker.id.generation.enable boolean true
    control.plane.listener.name string
    controlled.shutdown.max.retries int 3
    controlled.shutdown.retry.backoff.ms long 5000
    delegation.token.master.key password
    eligible.leader.replicas.enable boolean false
    group.coordinator.new.enable boolean true
    group.share.max.groups short 10
    inter.broker.protocol.version string
    leader.imbalance.per.broker.percentage int 10
    log.message.downconversion.enable boolean true
    metadata.log.segment.min.bytes int 8388608
    offsets.commit.required.acks short -1
    password.encoder.cipher.algorithm string AES/CBC/PKCS5Padding
    password.encoder.iterations int 4096
    password.encoder.key.length int 128
    password.encoder.keyfactory.algorithm string
    password.encoder.old.secret password
    password.encoder.secret password
    reserved.broker.max.id int 1000
    share.fetch.max.fetch.records int 2147483647
    zookeeper.clientCnxnSocket string
    zookeeper.connection.timeout.ms int
    zookeeper.max.in.flight.requests int 10
    zookeeper.metadata.migration.min.batch.size int 200
    zookeeper.session.timeout.ms int 18000
    zookeeper.set.acl boolean false
    zookeeper.ssl.cipher.suites list
    zookeeper.ssl.client.enable boolean false
    zookeeper.ssl.crl.enable boolean false
    zookeeper.ssl.enabled.protocols list
    zookeeper.ssl.endpoint.identification.algorithm string HTTPS
    zookeeper.ssl.keystore.location string
    zookeeper.ssl.keystore.password password
    zookeeper.ssl.keystore.type string
    zookeeper.ssl.ocsp.enable boolean false
    zookeeper.ssl.protocol string TLSv1.2
    zookeeper.ssl.truststore.location string
    zookeeper.ssl.truststore.password password
    zookeeper.ssl.truststore.type string
    """),
  AcceptedGroup(.notInGroupCoordinator, """
    group.consumer.regex.refresh.interval.ms int 600000
    group.coordinator.append.linger.ms int -1
    group.coordinator.rebalance.protocols list classic,consumer,streams
    group.coordinator.threads int 4
    group.streams.heartbeat.interval.ms int 5000
    group.streams.initial.rebalance.delay.ms int 3000
    group.streams.max.heartbeat.interval.ms int 15000
    group.streams.max.session.timeout.ms int 60000
    group.streams.max.size int 2147483647
    group.streams.max.standby.replicas int 2
    group.streams.min.heartbeat.interval.ms int 5000
    group.streams.min.session.timeout.ms int 45000
    group.streams.num.standby.replicas int 0
    group.streams.session.timeout.ms int 45000
    offsets.commit.timeout.ms int 5000
    offsets.topic.compression.codec int 0
    """),
  AcceptedGroup(.accepted("the coordinator queues requests instead of retrying, and aborts transactions when they time out"), """
    add.partitions.to.txn.retry.backoff.max.ms int 100
    add.partitions.to.txn.retry.backoff.ms int 20
    transaction.abort.timed.out.transaction.cleanup.interval.ms int 10000
    """),
  AcceptedGroup(.accepted("two-phase commits are not supported by this version"), """
    transaction.two.phase.commit.enable boolean false
    """),
  AcceptedGroup(.notInShareGroups, """
    group.share.assignors list simple
    group.share.enable boolean false
    group.share.initialize.retry.interval.ms int 30000
    group.share.persister.class.name string org.apache.kafka.server.share.persister.DefaultStatePersister
    share.coordinator.append.linger.ms int -1
    share.coordinator.cold.partition.snapshot.interval.ms int 300000
    share.coordinator.snapshot.update.records.per.snapshot int 500
    share.coordinator.state.topic.compression.codec int 0
    share.coordinator.threads int 1
    share.fetch.purgatory.purge.interval.requests int 1000
    """),
  AcceptedGroup(.accepted("nodes do not log in with JWT assertions"), """
    sasl.oauthbearer.assertion.algorithm string RS256
    sasl.oauthbearer.assertion.claim.aud string
    sasl.oauthbearer.assertion.claim.exp.seconds int 300
    sasl.oauthbearer.assertion.claim.iss string
    sasl.oauthbearer.assertion.claim.jti.include boolean false
    sasl.oauthbearer.assertion.claim.nbf.seconds int 60
    sasl.oauthbearer.assertion.claim.sub string
    sasl.oauthbearer.assertion.file string
    sasl.oauthbearer.assertion.private.key.file string
    sasl.oauthbearer.assertion.private.key.passphrase password
    sasl.oauthbearer.assertion.template.file string
    """),
  AcceptedGroup(.accepted("it is a client setting"), """
    sasl.mechanism string GSSAPI
    """),
  AcceptedGroup(.fixedTokenRefresh, """
    sasl.login.retry.backoff.max.ms long 10000
    sasl.login.retry.backoff.ms long 100
    """),
  AcceptedGroup(.notInTiering, """
    remote.log.manager.copy.quota.window.num int 11
    remote.log.manager.copy.quota.window.size.seconds int 1
    remote.log.manager.fetch.quota.window.num int 11
    remote.log.manager.fetch.quota.window.size.seconds int 1
    remote.log.manager.task.retry.backoff.max.ms long 30000
    remote.log.manager.task.retry.backoff.ms long 500
    remote.log.manager.task.retry.jitter double 0.2
    remote.log.reader.max.pending.tasks int 100
    """),
  AcceptedGroup(.noStoragePlugins, """
    remote.log.metadata.custom.metadata.max.bytes int 128
    remote.log.metadata.manager.class.name string org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager
    remote.log.metadata.manager.class.path string
    remote.log.metadata.manager.impl.prefix string rlmm.config.
    remote.log.metadata.manager.listener.name string
    remote.log.storage.manager.class.name string
    remote.log.storage.manager.class.path string
    remote.log.storage.manager.impl.prefix string rsm.config.
    """),
  AcceptedGroup(.notImplemented, """
    alter.log.dirs.replication.quota.window.num int 11
    alter.log.dirs.replication.quota.window.size.seconds int 1
    """),
  AcceptedGroup(.accepted("it is a client quota; set it with apus quota"), """
    connection_creation_rate int 2147483647
    consumer_byte_rate long 9223372036854775807
    controller_mutation_rate double 2147483647.0
    producer_byte_rate long 9223372036854775807
    request_percentage double 2147483647.0
    """),
  AcceptedGroup(.notImplemented, """
    controller.performance.always.log.threshold.ms long 2000
    controller.performance.sample.period.ms long 60000
    controller.quorum.append.linger.ms int 25
    controller.socket.timeout.ms int 30000
    log.dir.failure.timeout.ms long 30000
    metadata.max.idle.interval.ms int 500
    num.replica.alter.log.dirs.threads int
    replica.socket.receive.buffer.bytes int 65536
    request.timeout.ms int 30000
    socket.connection.setup.timeout.max.ms long 30000
    socket.connection.setup.timeout.ms long 10000
    """),
  AcceptedGroup(.notConfigurable, """
    internal.metadata.delete.delay.millis long 60000
    internal.metadata.log.segment.bytes int
    internal.metadata.max.batch.size.in.bytes int 8388608
    internal.metadata.max.fetch.size.in.bytes int 8388608
    """),
  AcceptedGroup(.noThreadPool, """
    delete.records.purgatory.purge.interval.requests int 1
    fetch.purgatory.purge.interval.requests int 1000
    internal.segment.bytes int
    log.initial.task.delay.ms long 30000
    producer.purgatory.purge.interval.requests int 1000
    queued.max.requests int 500
    server.max.startup.time.ms long 9223372036854775807
    """),
  AcceptedGroup(.noJVMMetrics, """
    kafka.metrics.polling.interval.secs int 10
    kafka.metrics.reporters list
    metrics.num.samples int 2
    metrics.recording.level string INFO
    metrics.sample.window.ms long 30000
    """),
  AcceptedGroup(.accepted("only released versions of the protocol are supported"), """
    unstable.api.versions.enable boolean false
    unstable.feature.versions.enable boolean false
    """),
  AcceptedGroup(.accepted("use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"), """
    log.message.timestamp.difference.max.ms long 9223372036854775807
    """),
  AcceptedGroup(.unsupported("finish the migration from ZooKeeper with Kafka 3.9, then remove this key"), """
    zookeeper.metadata.migration.enable boolean false
    """),
]
