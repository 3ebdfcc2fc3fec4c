import Environment
import Metadata
import Model
import Wire

// ControllerRegistration (KIP-919): a controller says where it is reached and what it can work with.
extension Broker {
  func handleControllerRegistration(_ exchange: Exchange<Env.Disk.File>, _ request: ControllerRegistrationRequest) {
    do throws(ApiError) {
      let registration = try Self.registration(request)
      self.decide(RegisterController(registration), for: exchange, timeoutMs: Self.controlTimeoutMs) { result in
        switch result {
        case .success: self.answer(nil, request, exchange)
        case .failure(let error): self.answer(error, request, exchange)
        }
      }
    } catch { self.answer(error, request, exchange) }
  }

  private func answer(_ error: ApiError?, _ request: ControllerRegistrationRequest, _ exchange: Exchange<Env.Disk.File>) {
    self.note(error?.code ?? .none, request.controllerId, exchange)
    exchange.respond(ControllerRegistrationResponse(errorCode: error?.code ?? .none, errorMessage: error?.message))
  }

  private static func registration(_ request: ControllerRegistrationRequest) throws(ApiError) -> ControllerRegistration {
    // Kafka 4 takes no notice of it; no controller that sets it can be one of this cluster.
    if request.zkMigrationReady { throw ApiError(.invalidRegistration, "ZooKeeper migration is not supported.") }
    return ControllerRegistration(
      nodeID: NodeID(request.controllerId), incarnationID: request.incarnationId,
      endpoints: try self.endpoints(
        request.listeners.map { (name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol) }),
      features: try self.features(
        request.features.map { (name: $0.name, lowest: $0.minSupportedVersion, highest: $0.maxSupportedVersion) }))
  }

  // MARK: - What brokers and controllers register alike

  static func endpoints(
    _ listeners: [(name: String, host: String, port: UInt16, securityProtocol: Int16)]
  ) throws(ApiError) -> [Listener] {
    var endpoints: [Listener] = []
    for listener in listeners {
      guard let securityProtocol = SecurityProtocol(rawValue: listener.securityProtocol) else {
        throw ApiError(.invalidRegistration, "Listener \(listener.name) has the unknown protocol \(listener.securityProtocol).")
      }
      if endpoints.contains(where: { $0.name == listener.name }) {
        throw ApiError(.invalidRegistration, "Duplicate listener \(listener.name).")
      }
      endpoints.append(Listener(name: listener.name, host: listener.host, port: listener.port, securityProtocol: securityProtocol))
    }
    return endpoints
  }

  static func features(
    _ ranges: [(name: String, lowest: Int16, highest: Int16)]
  ) throws(ApiError) -> [BrokerRegistration.FeatureRange] {
    var features: [BrokerRegistration.FeatureRange] = []
    for range in ranges {
      guard range.lowest <= range.highest, !features.contains(where: { $0.name == range.name }) else {
        throw ApiError(.invalidRegistration, "Feature \(range.name) is a duplicate or has an empty version range.")
      }
      features.append(.init(name: range.name, versions: range.lowest...range.highest))
    }
    return features
  }
}
