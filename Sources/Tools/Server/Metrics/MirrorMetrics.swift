import Metadata
import Mirroring
import Observability
import Wire

/// The metrics of mirrors. A broker counts the partitions that it leads.
enum MirrorMetrics {
  static func families(_ status: DescribeMirrorsResponse, copiedBytes: [(name: String, count: UInt64)]) -> [MetricFamily] {
    var records: MetricFamily = .init("apus_mirror_lag_records", .gauge, "Records of the source that are not yet committed here.")
    var seconds: MetricFamily = .init("apus_mirror_lag_seconds", .gauge, "The span of writes that losing the source now could cost.")
    var failing: MetricFamily = .init("apus_mirror_failing_partitions", .gauge, "Partitions that are not being copied, by cause.")
    var problems: MetricFamily = .init("apus_mirror_problems", .gauge, "Problems with copying topics, configs, ACLs or group offsets.")
    var gaps: MetricFamily = .init("apus_mirror_not_carried", .gauge, "Findings about state that a promotion would lack.")
    var bytes: MetricFamily = .init("apus_mirror_copied_bytes_total", .counter, "Bytes of records copied from the source.")
    for link in status.mirrors {
      var faults: [String: Int] = [:]
      for topic in status.topics where topic.mirrorName == link.name && topic.state == MirroredTopic.State.copying.rawValue {
        let known: [Double] = topic.partitions.filter { $0.lagRecords >= 0 }.map { Double($0.lagRecords) }
        if !known.isEmpty, known.count == topic.partitions.count {
          records.add(known.reduce(0, +), ("mirror", link.name), ("topic", topic.name))
        }
        if let lag = topic.partitions.map({ $0.lagMs }).max(), lag >= 0 {
          seconds.add(Double(lag) / 1_000, ("mirror", link.name), ("topic", topic.name))
        }
        for partition in topic.partitions { faults[partition.fault, default: 0] += 1 }
      }
      for kind in MirrorFault.Kind.allCases {
        failing.add(Double(faults[kind.rawValue] ?? 0), ("mirror", link.name), ("cause", kind.rawValue))
      }
      problems.add(Double(link.problems.count), ("mirror", link.name))
      gaps.add(Double(link.gaps.count), ("mirror", link.name))
    }
    for (name, count) in copiedBytes { bytes.add(Double(count), ("mirror", name)) }
    return [records, seconds, failing, problems, gaps, bytes]
  }
}
