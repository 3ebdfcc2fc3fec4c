import KafkaClient
import Wire

/// Whether a registered broker accepts new replicas, and how many it has, as the active controller knows it.
package struct BrokerPlacement: Equatable {
  var isDecommissioning: Bool = false
  var isCordoned: Bool = false
  /// Includes the topics that ACLs hide. Nil if the controller is an older Apus.
  var replicaCount: Int?

  /// Why the broker gets no new replicas, in one word.
  var ban: String? { self.isDecommissioning ? "decommissioning" : self.isCordoned ? "cordoned" : nil }

  /// Empty if the controller is Kafka or Apus 0.1.0.
  package static func byBroker(_ admin: KafkaAdmin) async throws(KafkaError) -> [Int32: BrokerPlacement] {
    try await BrokerLoadStatus.byBroker(admin).mapValues { $0.placement }
  }
}

extension BrokerLoadStatus {
  var placement: BrokerPlacement {
    BrokerPlacement(
      isDecommissioning: self.report.decommissioning, isCordoned: self.report.cordoned,
      replicaCount: self.report.replicaCount < 0 ? nil : Int(self.report.replicaCount))
  }
}
