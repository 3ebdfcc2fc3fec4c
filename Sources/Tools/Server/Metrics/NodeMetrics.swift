import AccessControl
import Base
import Broker
import BuildInfo
import CommandSupport
import Console
import Controller
import Metadata
import Model
import NIOServer
import Observability
import Raft
import Wire

import enum KafkaClient.WallClock

/// Everything a node says to Prometheus. The names, units and meanings are the table of `Docs/metrics.md`, which a test holds against this.
struct NodeMetrics: Sendable {
  let broker: Broker
  let server: KafkaServer
  let events: EventMetrics
  let certificates: CertificateReloader
  private let startedAt = WallClock.milliseconds()

  init(_ broker: Broker, _ server: KafkaServer, _ events: EventMetrics, _ certificates: CertificateReloader) {
    (self.broker, self.server, self.events, self.certificates) = (broker, server, events, certificates)
  }

  func families(by detail: ConsoleSource.Detail, _ measures: BrokerMeasures) async -> [MetricFamily] {
    var families = ProcessMeasures.families(startedAt: self.startedAt)
    var build = MetricFamily("apus_build_info", .gauge, "Always 1; the version label holds the Apus version.")
    build.add(1, ("version", BuildInfo.version))
    families += [
      build, MetricFamily("apus_ready", .gauge, "1 if the node is ready (see /readyz), else 0.", self.broker.condition.isReady ? 1 : 0),
    ]
    if let meter = try? await self.server.requestMeter() { families += Self.requests(meter, self.server.connectionCount) }
    families += [
      MetricFamily("apus_queued_request_bytes", .gauge, "Bytes in use of queued.max.request.bytes.", self.server.queuedRequestByteCount),
      MetricFamily("apus_queued_response_bytes", .gauge, "Bytes in use of queued.max.response.bytes.", self.server.queuedResponseByteCount),
      MetricFamily("apus_waiting_connections", .gauge, "Connections waiting for request memory.", self.server.waitingConnectionCount),
    ]
    families += Self.traffic(measures) + Self.partitions(measures) + Self.storage(measures) + self.quorum()
    var unavailable = MetricFamily(
      "apus_partition_unavailable_seconds_total", .counter,
      "Total time partitions had no leader, in seconds; counted by the active controller.")
    let image = self.broker.controller.image
    unavailable.add(self.events.unavailable { image.topic($0.topic) != nil } / .seconds(1))
    families.append(unavailable)
    families.append(
      MetricFamily(
        "apus_unreachable_leaders", .gauge, "Brokers that this broker follows but cannot connect to.", self.broker.unreachableLeaderCount))
    families += self.events.registry.families + self.certificates.metrics + self.throttles()
    families += RackMetrics.families(self.broker, measures.traffic)
    if let audit = self.broker.audit as? AuditLog { families += audit.families }
    if let tiering = self.broker.tieringMeasures { families += TieringMetrics.families(tiering) }
    if let (status, bytes) = self.broker.mirrorMeasures { families += MirrorMetrics.families(status, copiedBytes: bytes) }
    switch detail {
    case .cluster: break
    case .broker:
      let controller = self.broker.controller
      if controller.isActive { families += BrokerLoadMetrics.families(image) { controller.latestReport(of: $0)?.report } }
    case .topic: families += Self.byTopic(measures)
    case .partition: families += Self.byPartition(measures)
    }
    families += (detail == .topic || detail == .partition ? ShareMetrics.families : ShareMetrics.alarms)(self.broker.shareMeasures)
    return families
  }

  private func throttles() -> [MetricFamily] {
    var times = MetricFamily("apus_quota_throttle_seconds_total", .counter, "Throttle time imposed on clients, by quota, in seconds.")
    var totals = self.broker.throttleTotals
    totals[.connectionCreationRate] = self.server.connectionThrottles
    for key in QuotaKey.allCases {
      times.add((totals[key]?.time ?? .zero) / .seconds(1), ("quota", key.rawValue))
    }
    return [times]
  }

  private static func requests(_ meter: RequestMeter, _ connectionCount: Int) -> [MetricFamily] {
    var durations = MetricFamily(
      "apus_request_duration_seconds", .histogram,
      "Time from the last byte of a request to its response, by API, in seconds. Includes the time a Fetch waits for records.")
    var requestBytes = MetricFamily("apus_request_bytes_total", .counter, "Request bytes received, by API.")
    var answerBytes = MetricFamily("apus_response_bytes_total", .counter, "Response bytes sent, by API.")
    for (key, api) in meter.counted {
      let name = ApiKey(rawValue: key)?.name ?? "\(key)"
      durations.add(api.durations, ("api", name))
      requestBytes.add(Double(api.requestByteCount), ("api", name))
      answerBytes.add(Double(api.answerByteCount), ("api", name))
    }
    var delay = MetricFamily(
      "apus_loop_delay_seconds", .histogram, "Event loop timer delay, in seconds. Requests are queued for the same time.")
    delay.add(meter.delays)
    return [
      durations, requestBytes, answerBytes, delay,
      MetricFamily("apus_connections", .gauge, "Open connections.", connectionCount),
    ]
  }

  private static func traffic(_ measures: BrokerMeasures) -> [MetricFamily] {
    let traffic = measures.traffic
    var fetched = MetricFamily("apus_fetched_bytes_total", .counter, "Record bytes fetched from this broker, by consumers or replicas.")
    fetched.add(Double(traffic.consumedByteCount), ("by", "consumer"))
    fetched.add(Double(traffic.replicatedByteCount), ("by", "replica"))
    var refused = MetricFamily("apus_produce_refused_total", .counter, "Rejected partitions in Produce requests, by error code.")
    for (code, count) in traffic.refusals { refused.add(Double(count), ("error", "\(code)")) }
    return [
      MetricFamily("apus_produced_records_total", .counter, "Records produced to this broker.", traffic.producedRecordCount),
      MetricFamily("apus_produced_bytes_total", .counter, "Record bytes produced, as received.", traffic.producedByteCount),
      fetched, refused,
      MetricFamily("apus_waiting_fetches", .gauge, "Consumer Fetch requests waiting for records.", measures.waitingFetchCount),
    ]
  }

  private static func partitions(_ measures: BrokerMeasures) -> [MetricFamily] {
    let all = measures.partitions
    return [
      MetricFamily("apus_replicas", .gauge, "Partition replicas on this broker.", all.count),
      MetricFamily("apus_leaders", .gauge, "Partitions led by this broker.", all.count(where: \.isLeader)),
      MetricFamily(
        "apus_under_replicated_partitions", .gauge, "Partitions led by this broker with a replica outside the ISR.",
        all.count(where: \.isUnderReplicated)),
      MetricFamily(
        "apus_under_min_isr_partitions", .gauge, "Partitions led by this broker below min.insync.replicas or min.insync.racks.",
        all.count(where: \.isUnderMinInSync)),
      MetricFamily("apus_offline_replicas", .gauge, "Replicas that could not be opened.", measures.offlineCount),
    ]
  }

  private static func storage(_ measures: BrokerMeasures) -> [MetricFamily] {
    var flushes = MetricFamily("apus_flush_duration_seconds", .histogram, "Time to flush records to disk, in seconds.")
    var logged = MetricFamily("apus_wal_bytes_total", .counter, "Record bytes made durable through the write-ahead log.")
    var stages = MetricFamily("apus_commit_stage_seconds", .histogram, "Time of sampled acks=all batches in each stage, in seconds.")
    var total = MetricFamily("apus_disk_bytes", .gauge, "Size of the disk that a log directory is on, in bytes.")
    var free = MetricFamily("apus_disk_free_bytes", .gauge, "Usable free space on a log directory's disk, in bytes.")
    var failed = MetricFamily("apus_log_directory_failed", .gauge, "1 if the log directory has failed, else 0.")
    for directory in measures.directories {
      let label = ("directory", directory.path)
      flushes.add(directory.flushDurations, label)
      logged.add(Double(directory.writeAheadByteCount), label)
      for stage in CommitStage.allCases {
        stages.add(directory.commitLatencies[stage] ?? DurationHistogram(), label, ("stage", stage.rawValue))
      }
      if let bytes = directory.totalByteCount { total.add(Double(bytes), label) }
      if let bytes = directory.usableByteCount { free.add(Double(bytes), label) }
      failed.add(directory.hasFailed ? 1 : 0, label)
    }
    return [
      flushes, logged, stages, total, free, failed,
      MetricFamily("apus_log_bytes", .gauge, "Log bytes before segment compression.", measures.partitions.reduce(0) { $0 + $1.byteCount }),
      MetricFamily(
        "apus_log_stored_bytes", .gauge, "Log bytes on disk, after compression of closed segments.",
        measures.partitions.reduce(0) { $0 + $1.storedByteCount }),
    ]
  }

  private func quorum() -> [MetricFamily] {
    let controller = self.broker.controller
    let (machine, image, isActive) = (controller.quorum.machine, controller.image, controller.isActive)
    var families = [
      MetricFamily("apus_active_controller", .gauge, "1 on the active controller, else 0.", isActive ? 1 : 0),
      MetricFamily("apus_quorum_epoch", .gauge, "Current quorum epoch on this node.", machine.hardState.term.rawValue),
      MetricFamily(
        "apus_quorum_high_watermark", .gauge, "High watermark of the metadata log on this node.", machine.highWatermark.rawValue),
      MetricFamily(
        "apus_metadata_lag_records", .gauge, "Committed records of the metadata log that this node has not applied.",
        max(0, Int64(machine.highWatermark.rawValue) - 1 - image.offset.rawValue)),
      MetricFamily("apus_topics", .gauge, "Topics in the cluster.", image.topicCount),
    ]
    if isActive {
      let leaderless = image.topicsByName.reduce(0) { $0 + $1.partitions.count { !$0.hasLeader } }
      families += [
        MetricFamily("apus_offline_partitions", .gauge, "Partitions without a leader; reported by the active controller.", leaderless),
        MetricFamily("apus_brokers", .gauge, "Registered brokers; reported by the active controller.", image.brokers.count),
        MetricFamily(
          "apus_fenced_brokers", .gauge, "Fenced brokers; reported by the active controller.",
          image.brokers.count(where: \.isFenced)),
      ]
    }
    return families
  }

  // MARK: On request

  private static func byTopic(_ measures: BrokerMeasures) -> [MetricFamily] {
    var topics: [(name: String, records: Int64, bytes: Int64)] = []
    for partition in measures.partitions where partition.isLeader {
      if topics.last?.name != partition.name.topic { topics.append((partition.name.topic, 0, 0)) }
      topics[topics.count - 1].records += partition.logEndOffset.rawValue
      topics[topics.count - 1].bytes += partition.byteCount
    }
    var ends = MetricFamily(
      "apus_topic_end_offsets", .gauge, "Sum of the end offsets of the topic's partitions led by this broker; grows by 1 per record.")
    var bytes = MetricFamily("apus_topic_log_bytes", .gauge, "Log size of the topic's partitions led by this broker, in bytes.")
    for topic in topics {
      ends.add(Double(topic.records), ("topic", topic.name))
      bytes.add(Double(topic.bytes), ("topic", topic.name))
    }
    return [ends, bytes]
  }

  private static func byPartition(_ measures: BrokerMeasures) -> [MetricFamily] {
    var ends = MetricFamily("apus_partition_end_offset", .gauge, "Log end offset of the replica.")
    var starts = MetricFamily("apus_partition_start_offset", .gauge, "Log start offset of the replica.")
    var bytes = MetricFamily("apus_partition_log_bytes", .gauge, "Log size of the replica, in bytes.")
    var inSync = MetricFamily(
      "apus_partition_in_sync_replicas", .gauge, "ISR size, for partitions led by this broker.")
    for partition in measures.partitions {
      let labels = [("topic", partition.name.topic), ("partition", "\(partition.name.partition)")]
      ends.add(Double(partition.logEndOffset.rawValue), labels[0], labels[1])
      starts.add(Double(partition.logStartOffset.rawValue), labels[0], labels[1])
      bytes.add(Double(partition.byteCount), labels[0], labels[1])
      if partition.isLeader { inSync.add(Double(partition.inSyncCount), labels[0], labels[1]) }
    }
    return [ends, starts, bytes, inSync]
  }
}
