import Base
import Metadata
import Model
import Wire

extension LoadReport {
  init(_ wire: BrokerHeartbeatRequest.Report) {
    self.init()
    self.requestMicros = wire.requestMicros == -1 ? nil : wire.requestMicros
    self.replicationMicros = wire.replicationMicros == -1 ? nil : wire.replicationMicros
    self.syncs = wire.syncs.map { Sync(directory: $0.directory, micros: $0.micros) }
    self.disks = wire.disks.map { disk in
      DiskUsage(
        directory: disk.directory, totalByteCount: disk.totalBytes, usableByteCount: disk.usableBytes,
        replicas: disk.replicas.map { .init(TopicIDPartition($0.topicId, PartitionID($0.partition)), byteCount: $0.size) })
    }
    self.total = Rates(bytesIn: wire.bytesInPerSec, bytesOut: wire.bytesOutPerSec, requests: wire.requestsPerSec)
    self.partitions = wire.partitions.map {
      Partition(
        id: TopicIDPartition($0.topicId, PartitionID($0.partition)),
        rates: Rates(bytesIn: $0.bytesInPerSec, bytesOut: $0.bytesOutPerSec, requests: $0.requestsPerSec))
    }
  }

  var wire: BrokerHeartbeatRequest.Report {
    .init(
      requestMicros: self.requestMicros ?? -1, replicationMicros: self.replicationMicros ?? -1,
      syncs: self.syncs.map { .init(directory: $0.directory, micros: $0.micros) }, bytesInPerSec: self.total.bytesIn,
      bytesOutPerSec: self.total.bytesOut, requestsPerSec: self.total.requests,
      partitions: self.partitions.map {
        .init(
          topicId: $0.id.topicID, partition: $0.id.partition.rawValue, bytesInPerSec: $0.rates.bytesIn, bytesOutPerSec: $0.rates.bytesOut,
          requestsPerSec: $0.rates.requests)
      },
      disks: self.disks.map { disk in
        .init(
          directory: disk.directory, totalBytes: disk.totalByteCount, usableBytes: disk.usableByteCount,
          replicas: disk.replicas.map { .init(topicId: $0.id.topicID, partition: $0.id.partition.rawValue, size: $0.byteCount) })
      })
  }
}

extension ListPartitionReassignmentsResponse.BrokerLoad {
  init(_ restriction: LeaderRestriction, _ latest: (report: LoadReport, age: Duration)?, includesPartitions: Bool) {
    let cause = restriction.demotion
    self.init(
      brokerId: restriction.nodeID.rawValue, inMaintenance: restriction.isInMaintenance, signal: cause?.signal.rawValue ?? 0,
      measured: cause?.measured ?? 0, reference: cause?.reference ?? 0, slowDirectories: restriction.slowDirectories)
    self.unreachableFrom = restriction.unreachableFrom.map { $0.rawValue }
    guard let (report, age) = latest else { return }
    (self.reportAgeMs, self.syncMicros) = (age.wholeMilliseconds, report.latency(.sync) ?? -1)
    (self.requestMicros, self.replicationMicros) = (report.requestMicros ?? -1, report.replicationMicros ?? -1)
    (self.bytesInPerSec, self.bytesOutPerSec, self.requestsPerSec) = (report.total.bytesIn, report.total.bytesOut, report.total.requests)
    guard includesPartitions else { return }
    self.partitions = report.partitions.map {
      .init(
        topicId: $0.id.topicID, partition: $0.id.partition.rawValue, bytesInPerSec: $0.rates.bytesIn, bytesOutPerSec: $0.rates.bytesOut,
        requestsPerSec: $0.rates.requests)
    }
  }
}
