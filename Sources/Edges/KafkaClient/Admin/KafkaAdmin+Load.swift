import AccessControl
import Model
import Wire

// Apus's extensions for leader management.
extension KafkaAdmin {
  /// What the active controller knows of each broker's load. Empty if the controller is Kafka or Apus 0.1.0.
  package func brokerLoads() async throws(KafkaError) -> [ListPartitionReassignmentsResponse.BrokerLoad] {
    try await self.controllerReport().brokerLoads
  }

  /// The broker loads, the registered controllers and the active controller's durability settings.
  package func controllerReport() async throws(KafkaError) -> ListPartitionReassignmentsResponse {
    let request = ListPartitionReassignmentsRequest(timeoutMs: self.timeoutMs, topics: [], includeLoad: 1)
    return try await self.cluster.retrying("describe broker load") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .controller)
      if response.errorCode != .none { throw KafkaError(response.errorCode, response.errorMessage, about: "the cluster", needs: .describe) }
      return response
    }
  }

  package func setMaintenance(_ isEnabled: Bool, of broker: Int32) async throws(KafkaError) {
    let request = AlterPartitionReassignmentsRequest(timeoutMs: self.timeoutMs, maintenanceBrokerId: broker, inMaintenance: isEnabled)
    try await self.cluster.changing("set the maintenance mode") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .controller)
      if response.errorCode != .none {
        throw KafkaError(response.errorCode, response.errorMessage, about: "broker \(broker)", needs: .alter)
      }
      guard response.maintenanceApplied else {
        throw KafkaError(.unsupportedVersion, "this cluster does not support maintenance mode; use `apus cluster drain --leaders-only`")
      }
    }
  }

  package func setDecommissioning(_ isEnabled: Bool, of broker: Int32) async throws(KafkaError) {
    let request = AlterPartitionReassignmentsRequest(timeoutMs: self.timeoutMs, decommissionBrokerId: broker, decommissioning: isEnabled)
    try await self.cluster.changing("decommission broker \(broker)") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .controller)
      if response.errorCode != .none {
        throw KafkaError(response.errorCode, response.errorMessage, about: "broker \(broker)", needs: .alter)
      }
      guard response.decommissionApplied else {
        throw KafkaError(.unsupportedVersion, "the active controller cannot decommission brokers; use `apus cluster drain`")
      }
    }
  }
}
