import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Wire

/// Registers and unregisters nodes, and allocates producer IDs to registered brokers.
final class RegistrationApis: Sendable {
  private let controller: ControllerDriver
  private let rejector: RequestRejector
  private let decisions: ControllerDecisions

  init(controller: ControllerDriver, rejector: RequestRejector, decisions: ControllerDecisions) {
    self.controller = controller
    self.rejector = rejector
    self.decisions = decisions
  }

  /// BrokerRegistration (KIP-631): a broker says that it is there.
  func handleBrokerRegistration(_ context: RequestContext, _ request: BrokerRegistrationRequest) {
    do throws(ApiError) {
      let registration = try Self.registration(request)
      let answer: @Sendable (Result<BrokerEpoch, ApiError>) -> Void = { result in
        switch result {
        case .success(let epoch):
          self.rejector.note(.none, request.brokerId, context)
          context.respond(BrokerRegistrationResponse(errorCode: .none, brokerEpoch: epoch.rawValue))
        case .failure(let error):
          self.rejector.note(error.code, request.brokerId, context)
          context.respond(BrokerRegistrationResponse(errorCode: error.code))
        }
      }
      // Of this process's own last incarnation nobody needs to ask whether it lives.
      if context.client.isThisProcess { return self.controller.registerOwn(registration, completion: answer) }
      self.decisions.decide(registration, for: context, timeoutMs: self.decisions.controlTimeoutMs, answer: answer)
    } catch {
      self.rejector.note(error.code, request.brokerId, context)
      context.respond(BrokerRegistrationResponse(errorCode: error.code))
    }
  }

  private static func registration(_ request: BrokerRegistrationRequest) throws(ApiError) -> RegisterBroker {
    if request.isMigratingZkBroker { throw ApiError(.invalidRegistration, "ZooKeeper migration is not supported.") }
    var registration = RegisterBroker(
      clusterID: request.clusterId, nodeID: NodeID(request.brokerId), incarnationID: request.incarnationId,
      endpoints: try self.endpoints(
        request.listeners.map { (name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol) }),
      features: try self.features(
        request.features.map { (name: $0.name, lowest: $0.minSupportedVersion, highest: $0.maxSupportedVersion) }),
      rack: request.rack, logDirectories: request.logDirs, previousEpoch: BrokerEpoch(request.previousBrokerEpoch),
      syncedEpoch: BrokerEpoch(request.syncedBrokerEpoch))
    registration.directoryGenerations = request.logDirGenerations.map { DirectoryGeneration($0.id, $0.generation) }
    registration.unsyncedTopics = Set(request.unsyncedTopics)
    registration.floatingAddress = FloatingAddress(request.floatingAddress)
    if registration.floatingAddress == nil, !request.floatingAddress.isEmpty {
      throw ApiError(.invalidRegistration, "The floating address is not of the form IP/PREFIX.")
    }
    return registration
  }

  /// ControllerRegistration (KIP-919): a controller says where it is reached and what it can work with.
  func handleControllerRegistration(_ context: RequestContext, _ request: ControllerRegistrationRequest) {
    do throws(ApiError) {
      let registration = try Self.registration(request)
      self.decisions.decide(RegisterController(registration), for: context, timeoutMs: self.decisions.controlTimeoutMs) { result in
        switch result {
        case .success: self.answer(nil, request, context)
        case .failure(let error): self.answer(error, request, context)
        }
      }
    } catch { self.answer(error, request, context) }
  }

  private func answer(_ error: ApiError?, _ request: ControllerRegistrationRequest, _ context: RequestContext) {
    self.rejector.note(error?.code ?? .none, request.controllerId, context)
    context.respond(ControllerRegistrationResponse(errorCode: error?.code ?? .none, errorMessage: error?.message))
  }

  private static func registration(_ request: ControllerRegistrationRequest) throws(ApiError) -> ControllerRegistration {
    // Kafka 4 takes no notice of it; no controller that sets it can be one of this cluster.
    if request.zkMigrationReady { throw ApiError(.invalidRegistration, "ZooKeeper migration is not supported.") }
    return ControllerRegistration(
      nodeID: NodeID(request.controllerId), incarnationID: request.incarnationId,
      endpoints: try self.endpoints(
        request.listeners.map { (name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol) }),
      features: try self.features(
        request.features.map { (name: $0.name, lowest: $0.minSupportedVersion, highest: $0.maxSupportedVersion) }), rack: request.rack)
  }

  private static func endpoints(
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

  private static func features(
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

  /// UnregisterBroker: the cluster forgets a broker that will not come back.
  func handleUnregisterBroker(_ context: RequestContext, _ request: UnregisterBrokerRequest) {
    self.decisions.decideOnce(UnregisterBroker(nodeID: NodeID(request.brokerId)), for: context, timeoutMs: self.decisions.controlTimeoutMs)
    { result in
      switch result {
      case .success: context.respond(UnregisterBrokerResponse(errorCode: .none, errorMessage: nil))
      case .failure(let error): context.respond(UnregisterBrokerResponse(errorCode: error.code, errorMessage: error.message))
      }
    }
  }

  /// UnregisterController (KIP-1312): the cluster forgets a controller that has left the quorum.
  func handleUnregisterController(_ context: RequestContext, _ request: UnregisterControllerRequest) {
    let removal = UnregisterController(nodeID: NodeID(request.controllerId))
    self.decisions.decideOnce(removal, for: context, timeoutMs: self.decisions.controlTimeoutMs) { result in
      switch result {
      case .success: context.respond(UnregisterControllerResponse(errorCode: .none, errorMessage: nil))
      case .failure(let error): context.respond(UnregisterControllerResponse(errorCode: error.code, errorMessage: error.message))
      }
    }
  }

  /// AllocateProducerIds (KIP-730): a broker takes a block of producer ids.
  func handleAllocateProducerIds(_ context: RequestContext, _ request: AllocateProducerIdsRequest) {
    let allocation = AllocateProducerIDs(nodeID: NodeID(request.brokerId), epoch: BrokerEpoch(request.brokerEpoch))
    self.decisions.decide(allocation, for: context, timeoutMs: self.decisions.controlTimeoutMs) { result in
      switch result {
      case .success(let block):
        context.respond(
          AllocateProducerIdsResponse(errorCode: .none, producerIdStart: block.first.rawValue, producerIdLen: Int32(block.count)))
      case .failure(let error):
        self.rejector.note(error.code, request.brokerId, context)
        context.respond(AllocateProducerIdsResponse(errorCode: error.code))
      }
    }
  }
}
