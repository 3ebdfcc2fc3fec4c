import Broker
import ConfigCore
import Controller
import Metadata
import Observability

/// The metrics of racks and of self-repair.
enum RackMetrics {
  static func families(_ broker: Broker, _ traffic: TrafficMeasures) -> [MetricFamily] {
    var families: [MetricFamily] = []
    if broker.config.rack != nil {
      var bytes: MetricFamily = MetricFamily(
        "apus_cross_rack_bytes_total", .counter, "Record bytes fetched from another rack, by replicas or by consumers with client.rack.")
      bytes.add(Double(traffic.crossRackBytes.consumers), ("by", "consumer"))
      bytes.add(Double(traffic.crossRackBytes.replicas), ("by", "replica"))
      families.append(bytes)
    }
    let isBlocked: Bool = broker.controller.repairObstacle != nil
    guard broker.controller.runsRepairs else { return families }
    return families + [
      MetricFamily("apus_replica_repairs", .gauge, "Partitions that self-repair is moving.", broker.controller.image.repairs.count),
      MetricFamily("apus_replica_repair_blocked", .gauge, "1 if self-repair has stopped or cannot make a repair.", isBlocked ? 1 : 0),
    ]
  }
}
