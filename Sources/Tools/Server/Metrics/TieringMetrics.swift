import Base
import Observability
import RemoteLog
import Tiering

/// The metrics of tiered storage. The number of series is fixed. Only leaders count sizes and lags, so that they add up over a cluster.
enum TieringMetrics {
  static func families(_ measures: TieringMeasures) -> [MetricFamily] {
    var (byteCount, storedByteCount, segmentCount, lagByteCount): (Int64, Int64, Int, Int64) = (0, 0, 0, 0)
    var lagStart: Instant = measures.now
    for (_, status) in measures.partitions where status.isLeader {
      byteCount += status.byteCount
      storedByteCount += status.storedByteCount
      segmentCount += status.segmentCount
      lagByteCount += status.lagByteCount
      lagStart = min(lagStart, status.lagStart ?? lagStart)
    }
    var lag = MetricFamily("apus_remote_upload_lag_seconds", .gauge, "How long the oldest records have been due for upload.")
    lag.add((measures.now - lagStart) / .seconds(1))
    var holds = MetricFamily("apus_remote_partitions", .gauge, "Tiered replicas, by why their oldest segment is still local.")
    for hold in TieringStatus.Hold.allCases {
      holds.add(Double(measures.partitions.count { $0.status.hold == hold }), ("hold", hold.rawValue))
    }
    var faults = MetricFamily("apus_remote_failing_partitions", .gauge, "Tiered replicas with a fault, by its kind.")
    var backup = MetricFamily("apus_remote_backup_failing", .gauge, "1 while the catalog or the committed offsets cannot be written.")
    for kind in TieringFault.Kind.allCases {
      faults.add(Double(measures.partitions.count { $0.status.fault?.kind == kind }), ("kind", kind.rawValue))
      backup.add(measures.fault?.kind == kind ? 1 : 0, ("kind", kind.rawValue))
    }
    let traffic: StoreTraffic.Counts = measures.traffic
    let plain: [(name: String, help: String, value: Int64)] = [
      ("apus_remote_requests_total", "Requests to the object store.", traffic.requestCount),
      ("apus_remote_request_errors_total", "Requests to the object store that failed.", traffic.errorCount),
      ("apus_remote_uploaded_bytes_total", "Bytes written to the object store.", traffic.uploadedByteCount),
      ("apus_remote_downloaded_bytes_total", "Bytes read from the object store.", traffic.downloadedByteCount),
      ("apus_remote_cache_bytes", "Bytes in use of remote.storage.cache.bytes.", Int64(measures.cacheByteCount)),
      ("apus_remote_log_bytes", "Remote records of the partitions that this broker leads.", byteCount),
      ("apus_remote_stored_bytes", "Size of the objects that hold those records.", storedByteCount),
      ("apus_remote_segments", "Remote segments of the partitions that this broker leads.", Int64(segmentCount)),
      ("apus_remote_upload_lag_bytes", "Records that are due for upload.", lagByteCount),
      ("apus_remote_unknown_topics", "Topics in the object store that the cluster does not know.", Int64(measures.unknownTopics.count)),
    ]
    return plain.map { MetricFamily($0.name, $0.name.hasSuffix("_total") ? .counter : .gauge, $0.help, $0.value) } + [
      lag, holds, faults, backup,
    ]
  }
}
