import ConfigCore
import Metadata
import Model
import Wire

/// Registrations of controllers between the core's words and Kafka's stored records.

extension RegisterControllerRecord {
  init(_ registration: ControllerRegistration) {
    self.init(
      controllerId: registration.nodeID.rawValue, incarnationId: registration.incarnationID, zkMigrationReady: false,
      endPoints: registration.endpoints.map {
        ControllerEndpoint(name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol.rawValue)
      },
      features: registration.features.map {
        ControllerFeature(name: $0.name, minSupportedVersion: $0.versions.lowerBound, maxSupportedVersion: $0.versions.upperBound)
      }, rack: registration.rack)
  }
}

extension ControllerRegistration {
  init(_ record: RegisterControllerRecord) throws(MetadataRecordError) {
    let endpoints = try record.endPoints.map { endpoint throws(MetadataRecordError) in
      guard let securityProtocol = SecurityProtocol(rawValue: endpoint.securityProtocol) else {
        throw .invalidField("ControllerEndpoint.securityProtocol", Int64(endpoint.securityProtocol))
      }
      return Listener(name: endpoint.name, host: endpoint.host, port: endpoint.port, securityProtocol: securityProtocol)
    }
    let features = try record.features.map { feature throws(MetadataRecordError) in
      guard feature.minSupportedVersion <= feature.maxSupportedVersion else {
        throw .invalidField("ControllerFeature.maxSupportedVersion", Int64(feature.maxSupportedVersion))
      }
      return BrokerRegistration.FeatureRange(name: feature.name, versions: feature.minSupportedVersion...feature.maxSupportedVersion)
    }
    self.init(
      nodeID: NodeID(record.controllerId), incarnationID: record.incarnationId, endpoints: endpoints, features: features, rack: record.rack)
  }
}
