import AccessControl
import Base
import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Raft
import Wire

/// DescribeCluster (KIP-700): the cluster's id, and on a broker's listener its brokers, on a controller's its controllers (KIP-919).
final class DescribeClusterApi: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let controller: ControllerDriver
  private let replicator: Replicator?

  init(node: NodeContext, cache: MetadataCache, controller: ControllerDriver, replicator: Replicator?) {
    self.node = node
    self.cache = cache
    self.controller = controller
    self.replicator = replicator
  }

  func handleDescribeCluster(_ context: RequestContext, _ request: DescribeClusterRequest) {
    if !request.auditQuery.isEmpty { return AuditQueryApi.handle(context, request, log: self.node.audit) }
    if context.client.role == .controller, context.access?.allowsCluster(.alter) == false {
      return context.reject(request, .denied(.alter, .cluster))
    }
    let wanted = EndpointType(rawValue: request.endpointType)
    let served: EndpointType = context.client.role == .controller ? .controller : .broker
    guard wanted == served else {
      let message =
        wanted.map { "The request is for endpoint type \($0), but this is a \(served) listener." }
        ?? "Unknown endpoint type \(request.endpointType)."
      // Version 0 has neither the field nor errors for it: it asks for brokers.
      let error: ErrorCode =
        context.version == 0 ? .invalidRequest : wanted == nil ? .unsupportedEndpointType : .mismatchedEndpointType
      return context.reject(request, ApiError(error, message))
    }
    var response = DescribeClusterResponse(endpointType: served.rawValue)
    if request.includeClusterAuthorizedOperations { response.clusterAuthorizedOperations = context.authorizedClusterOperations }
    if request.includeClock { response.clockMs = self.node.environment.wallClock().rawValue }
    response.floatingAddresses = (served == .broker ? self.cache.catalog.image : self.controller.image).brokers.compactMap { broker in
      broker.floating.map {
        .init(ownerId: broker.nodeID.rawValue, address: "\($0.address)", holderId: $0.holder.rawValue, phase: $0.phase.rawValue)
      }
    }
    switch served {
    case .broker: self.describeBrokers(request, context, &response)
    case .controller: self.describeControllers(context, &response)
    }
    context.respond(response)
  }

  private func describeBrokers(
    _ request: DescribeClusterRequest, _ context: RequestContext, _ response: inout DescribeClusterResponse
  ) {
    let catalog = self.cache.catalog
    response.clusterId = catalog.image.clusterID
    response.unverifiedBrokers = self.replicator?.reachability.unverified.map { $0.rawValue } ?? []
    response.replicationFailures = (self.replicator?.fetchers.unreachableLeaders ?? []).map {
      .init(followerId: self.node.config.nodeID.rawValue, leaderId: $0.leader.rawValue, reason: $0.reason)
    }
    response.controllerId = self.node.advertisedController(catalog.endpoints(listener: context.client.listener))
    response.brokers = catalog.image.brokers.compactMap { broker in
      guard !broker.isFenced || request.includeFencedBrokers, let endpoint = broker.endpoint(context.client.listener) else { return nil }
      return .init(
        brokerId: broker.nodeID.rawValue, host: endpoint.host, port: Int32(endpoint.port), rack: broker.rack, isFenced: broker.isFenced,
        shutdownState: broker.isInControlledShutdown ? 1 : 0)
    }
  }

  /// Those that registered, and voters that did not, or not yet, as the quorum knows them. A leader that is not among them on this listener
  /// is not named, as in Kafka.
  private func describeControllers(_ context: RequestContext, _ response: inout DescribeClusterResponse) {
    let listener = context.client.listener
    let image = self.controller.image
    var controllers = image.controllers.compactMap { controller in
      controller.endpoint(listener).map { (id: controller.nodeID, host: $0.host, port: $0.port) }
    }
    for voter in self.controller.quorum.machine.log.voters.voters where image.controller(voter.key.node) == nil {
      if let address = voter.address(at: listener) { controllers.append((voter.key.node, address.host, address.port)) }
    }
    response.clusterId = self.node.clusterID
    response.brokers = controllers.ordered { $0.id < $1.id }.map {
      .init(brokerId: $0.id.rawValue, host: $0.host, port: Int32($0.port))
    }
    let leader = self.controller.quorumLeader.node
    response.controllerId = leader.flatMap { leader in controllers.first { $0.id == leader }?.id.rawValue } ?? -1
  }
}

/// Whose endpoints are asked for (KIP-919), with Kafka's numbers.
private enum EndpointType: Int8, CustomStringConvertible {
  case broker = 1
  case controller = 2

  var description: String {
    switch self {
    case .broker: "broker"
    case .controller: "controller"
    }
  }
}
