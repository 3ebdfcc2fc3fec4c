import Base
import Controller
import Environment
import Metadata
import Model
import Wire

// BrokerRegistration (KIP-631): a broker says that it is there.
extension Broker {
  func handleBrokerRegistration(_ exchange: Exchange<Env.Disk.File>, _ request: BrokerRegistrationRequest) {
    do throws(ApiError) {
      let registration = try Self.registration(request)
      let answer: @Sendable (Result<BrokerEpoch, ApiError>) -> Void = { result in
        switch result {
        case .success(let epoch):
          self.note(.none, request.brokerId, exchange)
          exchange.respond(BrokerRegistrationResponse(errorCode: .none, brokerEpoch: epoch.rawValue))
        case .failure(let error):
          self.note(error.code, request.brokerId, exchange)
          exchange.respond(BrokerRegistrationResponse(errorCode: error.code))
        }
      }
      // Of this process's own last incarnation nobody needs to ask whether it lives.
      if exchange.client.isThisProcess { return self.controller.registerOwn(registration, completion: answer) }
      self.decide(registration, for: exchange, timeoutMs: Self.controlTimeoutMs, answer: answer)
    } catch {
      self.note(error.code, request.brokerId, exchange)
      exchange.respond(BrokerRegistrationResponse(errorCode: error.code))
    }
  }

  /// What brokers and controllers ask of the active controller carries no time of its own.
  static var controlTimeoutMs: Int32 { 30_000 }

  private static func registration(_ request: BrokerRegistrationRequest) throws(ApiError) -> RegisterBroker {
    if request.isMigratingZkBroker { throw ApiError(.invalidRegistration, "ZooKeeper migration is not supported.") }
    return RegisterBroker(
      clusterID: request.clusterId, nodeID: NodeID(request.brokerId), incarnationID: request.incarnationId,
      endpoints: try self.endpoints(
        request.listeners.map { (name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol) }),
      features: try self.features(
        request.features.map { (name: $0.name, lowest: $0.minSupportedVersion, highest: $0.maxSupportedVersion) }),
      rack: request.rack, logDirectories: request.logDirs, previousEpoch: BrokerEpoch(request.previousBrokerEpoch),
      syncedEpoch: BrokerEpoch(request.syncedBrokerEpoch))
  }
}
