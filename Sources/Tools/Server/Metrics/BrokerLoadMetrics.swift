import Metadata
import Model
import Observability

/// The active controller's view of every broker, for `/metrics?by=broker`.
enum BrokerLoadMetrics {
  static func families(_ image: MetadataImage, report: (NodeID) -> LoadReport?) -> [MetricFamily] {
    var demoted = MetricFamily("apus_broker_demoted", .gauge, "1 while the broker is demoted because of this latency, else 0.")
    var maintenance = MetricFamily("apus_broker_maintenance", .gauge, "1 while the broker is in maintenance, else 0.")
    var unreachable = MetricFamily("apus_broker_unreachable_from", .gauge, "Brokers that cannot connect to the broker.")
    var latency = MetricFamily("apus_broker_latency_seconds", .gauge, "Latency in the broker's last report, in seconds.")
    var load = MetricFamily("apus_broker_load_bytes", .gauge, "Client bytes in the last second, plus 16 KiB per request.")
    for broker in image.brokers {
      let (label, restriction, report) = (("broker", "\(broker.nodeID)"), image.restrictions[broker.nodeID], report(broker.nodeID))
      maintenance.add(restriction.isInMaintenance ? 1 : 0, label)
      unreachable.add(Double(restriction.unreachableFrom.count), label)
      if let report { load.add(Double(report.total.cost), label) }
      for signal in [MoveCause.Signal.sync, .request, .replication] {
        demoted.add(restriction.demotion?.signal == signal ? 1 : 0, label, ("signal", "\(signal)"))
        if let micros = report?.latency(signal) { latency.add(Double(micros) / 1e6, label, ("signal", "\(signal)")) }
      }
    }
    return [demoted, maintenance, unreachable, latency, load]
  }
}
