import AccessControl
import Base
import Broker
import Controller
import Groups
import LogCore
import Logging
import Metadata
import Model
import NIOServer
import Raft
import Replication
import Storage
import Wire

/// Tells the log what the broker and its listeners report, at the level it deserves.
struct BrokerEventLog: BrokerEvents {
  let log: Logger

  func record(_ event: BrokerEvent) {
    switch event {
    case .logDirectoryOpened(let path, let partitionCount, let wasClosedCleanly):
      self.log.info(
        "log directory opened", metadata: ["path": "\(path)", "partitions": "\(partitionCount)", "clean": "\(wasClosedCleanly)"])
    case .storageNotice(let notice): self.log.warning("\(notice)")
    case .logRecovered(let report):
      self.log.info(
        "log recovered",
        metadata: [
          "partition": "\(report.topicPartition)", "from": "\(report.recoveryPoint)", "end": "\(report.logEndOffset)",
          "scannedBytes": "\(report.scannedByteCount)", "removedBytes": "\(report.removedByteCount)",
        ])
      for notice in report.notices { self.log.warning("\(notice)") }
    case .started(let node, let clusterID, let partitionCount, let took):
      self.log.info(
        "broker started",
        metadata: ["node": "\(node)", "cluster": "\(clusterID)", "partitions": "\(partitionCount)", "ms": "\(took.wholeMilliseconds)"])
    case .partitionCreated(let partition, let topicID):
      self.log.info("partition created", metadata: ["partition": "\(partition)", "topicId": "\(topicID)"])
    case .partitionDeleted(let partition, let topicID):
      self.log.info("partition deleted", metadata: ["partition": "\(partition)", "topicId": "\(topicID)"])
    case .strayPartition(let path, let reason):
      self.log.warning(
        "stray partition directory ignored; it may be the only copy of its records: run `apus storage strays DIRECTORY`",
        metadata: ["path": "\(path)", "reason": "\(reason)"])
    case .becameLeader(let partition, let epoch, let logEndOffset, let highWatermark):
      self.log.debug(
        "became partition leader",
        metadata: ["partition": "\(partition)", "epoch": "\(epoch)", "end": "\(logEndOffset)", "highWatermark": "\(highWatermark)"])
    case .replica(let partition, let event):
      self.log.log(
        level: Self.level(of: event), "\(partition): \(ReplicationLogText.message(event))", metadata: ["partition": "\(partition)"])
    case .leaderUnreachable(let leader, let reason):
      self.log.warning(
        "cannot connect to the leader to replicate: check inter.broker.listener.name, advertised.listeners and firewalls",
        metadata: ["leader": "\(leader)", "reason": "\(reason)"])
    case .brokerUnreachable(let broker, let reason):
      self.log.warning(
        "cannot connect to broker \(broker)",
        metadata: ["reason": "\(reason)", "hint": "if it only got a new address, DNS may still return the old one"])
    case .leaderReachable(let leader): self.log.info("connected to the leader, replication resumed", metadata: ["leader": "\(leader)"])
    case .promptingClients(let lost, let count):
      self.log.info(
        "a broker fell silent, prompting clients to refresh their metadata", metadata: ["broker": "\(lost)", "connections": "\(count)"])
    case .fetchSessionLost(let leader, let error):
      self.log.info("replica fetch session lost, reconnecting", metadata: ["leader": "\(leader)", "reason": "\(error)"])
    case .partitionOffline(let partition, let cause):
      self.log.error("partition offline", metadata: ["partition": "\(partition)", "reason": "\(cause)"])
    case .logDirectoryFailed(let path, let cause):
      self.log.critical("log directory failed", metadata: ["path": "\(path)", "reason": "\(cause)"])
    case .logDirectoryReplaced(let path, let isOldCopy, let lackedRoster):
      let finding = lackedRoster ? DirectoryRoster.lackMessage : isOldCopy ? "is an old copy" : "is missing or replaced"
      self.log.warning("log directory \(finding): its replicas catch up if others have their records", metadata: ["path": "\(path)"])
    case .replicaHeld(let partition, let node, let reason):
      self.log.error(
        """
        replica stays offline because it may be the only copy: start the other replicas, bring its files back and restart, or run \
        `apus storage give-up \(node) \(partition.topic):\(partition.partition)`
        """, metadata: ["partition": "\(partition)", "reason": "\(reason)"])
    case .replicaGivenUp(let partition, let clientID):
      self.log.warning("missing log given up on request", metadata: ["partition": "\(partition)", "client": "\(clientID ?? "")"])
    case .awaitingExistingCluster(let path):
      self.log.warning(
        """
        the metadata log is empty, and this controller will only join an existing cluster: its log directories have data, or \
        cluster.bootstrap.enable is false. If no quorum forms, mount the controllers' volumes. If their metadata is lost for good, use \
        `apus quorum recover` with a broker's copy, or `apus storage detach`
        """, metadata: ["path": "\(path)"])
    case .partitionBackOnline(let partition): self.log.info("partition back online", metadata: ["partition": "\(partition)"])
    case .flushDeferred(let partition, let cause):
      self.log.error("flush delayed, retrying", metadata: ["partition": "\(partition)", "reason": "\(cause)"])
    case .appendRefused(let partition, let cause):
      self.log.error("append failed", metadata: ["partition": "\(partition)", "reason": "\(cause)"])
    case .readFailed(let partition, let offset, let cause):
      self.log.error("read failed", metadata: ["partition": "\(partition)", "offset": "\(offset)", "reason": "\(cause)"])
    case .recordsDeleted(let partition, let logStartOffset, let cause):
      let because: String =
        switch cause {
        case .retention: "retention"
        case .deleteRecords(let clientID): "DeleteRecords from \(clientID ?? "an unnamed client")"
        }
      self.log.info("records deleted", metadata: ["partition": "\(partition)", "start": "\(logStartOffset)", "cause": "\(because)"])
    case .compacted(let partition, let report, let took):
      self.log.info(
        "log compacted",
        metadata: [
          "partition": "\(partition)", "end": "\(report.endOffset)", "keys": "\(report.keyCount)",
          "records": "\(report.writtenRecordCount) of \(report.readRecordCount)", "bytes": "\(report.writtenByteCount)",
          "ms": "\(took.wholeMilliseconds)",
        ])
    case .sealed(let partition, let report):
      let stored = report.storedByteCount.map { "\($0)" } ?? "uncompressed: compression saves no space"
      self.log.debug(
        "segment compression finished",
        metadata: [
          "partition": "\(partition)", "segment": "\(report.baseOffset)", "bytes": "\(report.byteCount)", "stored": "\(stored)",
        ])
    case .diskReserve(let path, let isShort, let usable, let reserve):
      let metadata: Logger.Metadata = ["directory": "\(path)", "usableBytes": "\(usable)", "disk.reserve.bytes": "\(reserve)"]
      if isShort {
        self.log.error("free space is below disk.reserve.bytes; leadership moves to other brokers or writes fail", metadata: metadata)
      } else {
        self.log.warning("free space is above disk.reserve.bytes again; accepting writes", metadata: metadata)
      }
    case .replicaMoved(let partition, let directory):
      self.log.info("replica moved", metadata: ["partition": "\(partition)", "directory": "\(directory)"])
    case .rewriting(let partition, let byteCount, let total):
      self.log.info("compaction or compression in progress", metadata: ["partition": "\(partition)", "bytes": "\(byteCount) of \(total)"])
    case .rewritingFailed(let partition, let cause, retryAfter: let delay?):
      self.log.error(
        "log compaction or compression failed; retrying in \(delay.components.seconds) s",
        metadata: ["partition": "\(partition)", "reason": "\(cause)"])
    case .rewritingFailed(let partition, let cause, retryAfter: nil):
      self.log.error(
        "log compaction and compression disabled until restart", metadata: ["partition": "\(partition)", "reason": "\(cause)"])
    case .damageFound(let partition, let damages):
      for damage in damages { self.log.error("corrupt records found", metadata: ["partition": "\(partition)", "damage": "\(damage)"]) }
    case .damageRepaired(let partition, let damages, let source):
      self.log.warning(
        "corrupt records repaired",
        metadata: [
          "partition": "\(partition)", "places": "\(damages.count)", "from": source.map { "broker \($0)" } ?? "the local log",
        ])
    case .damageRemains(let partition, let damages, let reason):
      for damage in damages {
        self.log.error("records cannot be read", metadata: ["partition": "\(partition)", "damage": "\(damage)", "reason": "\(reason)"])
      }
    case .scrubbed(let byteCount, let damageCount, let took):
      self.log.info(
        "log integrity scan completed",
        metadata: ["bytes": "\(byteCount)", "damaged": "\(damageCount)", "ms": "\(took.wholeMilliseconds)"])
    case .logLevelChanged(let logger, let level, let clientID):
      self.log.warning(
        "log level changed", metadata: ["logger": "\(logger)", "level": "\(level.rawValue)", "clientId": "\(clientID ?? "")"])
    case .group(let event):
      let line = CoordinatorLogText.line(event)
      self.log.log(level: Self.level(of: event), line.message, metadata: line.fields)
    case .transaction(let event):
      let line = CoordinatorLogText.line(event)
      self.log.info(line.message, metadata: line.fields)
    case .coordinatorLoaded(let partition, let recordCount, let took):
      self.log.debug(
        "coordinator state loaded",
        metadata: ["partition": "\(partition)", "records": "\(recordCount)", "ms": "\(took.wholeMilliseconds)"])
    case .shareGroupBlocked(let group, let partition, let error):
      self.log.warning(
        "share group is blocked, retrying", metadata: ["group": "\(group)", "partition": "\(partition)", "reason": "\(error)"])
    case .coordinatorNotLoaded(let partition, let reason):
      self.log.error("cannot load coordinator state, retrying", metadata: ["partition": "\(partition)", "reason": "\(reason)"])
    case .coordinatorRecordIgnored(let partition, let offset, let reason):
      self.log.error(
        "invalid coordinator record skipped", metadata: ["partition": "\(partition)", "offset": "\(offset)", "reason": "\(reason)"])
    case .tiering(let event): TieringLog.record(event, in: self.log)
    case .mirror(let name, let partition, let problem): MirrorLog.record(name, partition, problem: problem, in: self.log)
    case .topicConfigChanged(let topic): self.log.info("topic config changed", metadata: ["topic": "\(topic)"])
    case .topicConfigIgnored(let topic, let error):
      self.log.warning("topic config ignored", metadata: ["topic": "\(topic)", "reason": "\(error)"])
    case .checkpointFailed(let logDirectory, let cause):
      self.log.error("checkpoint failed", metadata: ["path": "\(logDirectory)", "reason": "\(cause)"])
    case .backgroundWorkFailed(let what, let cause):
      self.log.error("background task failed", metadata: ["what": "\(what)", "reason": "\(cause)"])
    case .connectionRefused(let client, let clientID, let reason):
      self.log.warning(
        "request rejected, closing the connection",
        metadata: ["peer": "\(client.host):\(client.port)", "clientId": "\(clientID ?? "")", "reason": "\(reason)"])
    case .controlRequestRefused(let client, let node, let api, let error, let isOrdinary):
      self.log.log(
        level: isOrdinary ? .debug : .warning, "inter-node request rejected",
        metadata: ["api": "\(api)", "node": "\(node)", "peer": "\(client.host):\(client.port)", "error": "\(error)"])
    case .configWarning(let message): self.log.warning("\(message)")
    case .controllerRegistration(.registered): self.log.info("registered as a controller")
    case .controllerRegistration(.refused(let error)):
      self.log.warning("controller registration rejected, retrying", metadata: ["error": "\(error)"])
    case .controllerRegistration(.replaced): self.log.warning("another process has registered with this controller's node.id")
    case .waitingForQuorum(_, isNewcomer: true):
      self.log.warning(
        """
        no quorum yet: this controller started with an empty disk or lost metadata, and joins only after contacting the other voters; a \
        new cluster forms when every node in controller.quorum.voters is running; a dynamic quorum in which no majority has its \
        metadata needs `apus quorum recover`
        """)
    case .waitingForQuorum:
      self.log.warning(
        """
        no quorum yet: a majority of the controllers must run, reach each other, and belong to the same cluster (meta.properties); if a \
        majority is lost for good, see `apus quorum recover`
        """)
    case .registered(let epoch): self.log.info("registered with the cluster", metadata: ["epoch": "\(epoch)"])
    case .membership(let event): self.record(event)
    case .leftCluster(let leaving): self.log.info("left the cluster", metadata: ["how": "\(ReplicationLogText.describe(leaving))"])
    case .failed(let error):
      self.log.critical("fatal error, stopping the node", metadata: ["reason": "\(error)"])
    case .controller(let event): self.record(event)
    case .metadataCloseFailed(let error): self.log.error("the metadata log could not be closed", metadata: ["reason": "\(error)"])
    case .accessDenied(let denial):
      var metadata: Logger.Metadata = [
        "principal": "\(denial.principal)", "peer": "\(denial.host)", "listener": "\(denial.listener)", "api": "\(denial.api)",
        "operation": "\(denial.operation)", "resource": "\(denial.resourceType):\(denial.resourceName)",
      ]
      if denial.suppressedCount > 0 { metadata["suppressed"] = "\(denial.suppressedCount)" }
      self.log.info("access denied", metadata: metadata)
    case .shutdownBegan: self.log.info("shutdown started")
    case .shutdownEnded(let took): self.log.info("shutdown completed", metadata: ["ms": "\(took.wholeMilliseconds)"])
    }
  }

  private func record(_ event: BrokerLifecycleEvent) {
    switch event {
    case .registrationDelayed(.noAnswer): self.log.info("broker registration delayed: no response from an active controller")
    case .registrationDelayed(.error(let error)):
      self.log.warning("broker registration rejected, retrying", metadata: ["error": "\(error)"])
    case .registrationLost(let error):
      self.log.warning("broker registration is no longer valid, registering again", metadata: ["error": "\(error)"])
    case .heartbeatRefused(let error): self.log.warning("broker heartbeat rejected", metadata: ["error": "\(error)"])
    case .metadataStuck(let offset):
      self.log.warning("metadata updates stalled: this broker has no lease and requests fencing", metadata: ["offset": "\(offset)"])
    case .fenced: self.log.warning("this broker is fenced and cannot lead partitions until it catches up")
    case .unfenced: self.log.info("this broker is unfenced")
    }
  }

  private static func level(of event: ReplicationEvent) -> Logger.Level {
    switch event {
    case .refusedTruncation: .error
    case .underMinInSync, .underMinInSyncRacks, .leaseEnded, .slept, .missedTombstones: .warning
    case .truncated, .restarted: .info
    // Who is in sync stands in the metadata log, with the reason. Told here of thousands of partitions, it would delay their leaders.
    case .inSyncReplicasChanged, .tookLeadership, .resigned, .proposed, .proposalFailed, .staleAnswer, .following, .stoppedFollowing,
      .fetchFailed:
      .debug
    }
  }

  private static func level(of event: GroupEvent) -> Logger.Level {
    switch event {
    case .rebalanceBegan, .stabilized, .memberExpired, .offsetsExpired, .changedProtocol: .info
    case .generationBegan: .debug
    }
  }

  private func record(_ event: ControllerEvent) {
    switch event {
    case .loaded, .snapshotLoaded, .snapshotTaken, .quorumLeaderChanged, .becameActive, .brokerRegistered, .brokerUnfenced,
      .controllerRegistered, .brokerShutsDown, .brokerUnregistered, .brokerFenced(_, _, cause: .controlledShutdown), .initialUsersCreated:
      self.log.info("\(event)")
    case .partitionChanged(let partition, let change): self.log.debug("\(partition): \(PartitionLogText.message(change))")
    case .quorum(.conflict(let conflict)): self.log.warning("\(conflict.explanation)")
    case .quorum(.voterNotCounted(let voter)): self.log.warning("\(QuorumLogText.message(.voterNotCounted(voter)))")
    case .quorum(.resigned(_, .unreachable(let voter))):
      self.log.warning("the active controller hands over: voter \(voter) cannot connect to it")
    case .quorum(let trace): self.log.debug("quorum: \(QuorumLogText.message(trace))")
    case .steppedDown, .brokerFenced, .cleanUpFailed, .uncleanElectionGaveUp, .initialUsersDelayed: self.log.warning("\(event)")
    case .tokenChanged: self.log.info("\(event)")
    case .aclsNotEnforced: self.log.warning("\(event)")
    case .demotionEnded, .maintenanceChanged, .decommissionChanged, .cordonChanged, .reachabilityChanged: self.log.info("\(event)")
    case .brokerDemoted, .handingOver: self.log.warning("\(event)")
    case .snapshotFailed, .snapshotRefused, .commitDelayed, .failed: self.log.error("\(event)")
    }
  }

  func record(_ event: ServerEvent) {
    switch event {
    case .slow(let client, let apiKey, let took):
      self.log.debug(
        "slow request",
        metadata: [
          "api": "\(ApiKey(rawValue: apiKey)?.name ?? "\(apiKey)")", "ms": "\(took.wholeMilliseconds)",
          "peer": "\(client.host):\(client.port)",
        ])
    case .opened(let client):
      self.log.debug("connection opened", metadata: ["peer": "\(client.host):\(client.port)", "listener": "\(client.listener)"])
    case .closed(let client, let reason, let isError):
      self.log.log(
        level: isError ? .warning : .debug, "connection closed",
        metadata: ["peer": "\(client.host):\(client.port)", "listener": "\(client.listener)", "reason": "\(reason)"])
    case .refused(let host, let listener, let reason):
      self.log.warning("connection rejected", metadata: ["peer": "\(host)", "listener": "\(listener)", "reason": "\(reason)"])
    case .authenticated(let client, _):
      self.log.debug(
        "authenticated",
        metadata: ["peer": "\(client.host):\(client.port)", "listener": "\(client.listener)", "principal": "\(client.principal)"])
    case .authenticationFailed(let client, let stage, let reason):
      self.log.warning(
        stage == .handshake ? "TLS handshake failed" : "authentication failed",
        metadata: ["peer": "\(client.host):\(client.port)", "listener": "\(client.listener)", "reason": "\(reason)"])
    case .acceptFailed(let listener, let reason):
      self.log.error("cannot accept connections, retrying in 1 s", metadata: ["listener": "\(listener)", "reason": "\(reason)"])
    }
  }
}
