import Base
import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Wire

/// BrokerHeartbeat (KIP-631): a broker says that it is alive, and what it wants.
final class BrokerHeartbeatApi: Sendable {
  private let node: NodeContext
  private let controller: ControllerDriver
  private let rejector: RequestRejector
  private let heartbeatConnections = HeartbeatConnections()

  init(node: NodeContext, controller: ControllerDriver, rejector: RequestRejector) {
    self.node = node
    self.controller = controller
    self.rejector = rejector
  }

  func handleBrokerHeartbeat(_ context: RequestContext, _ request: BrokerHeartbeatRequest) {
    var heartbeat = Metadata.BrokerHeartbeat(
      nodeID: NodeID(request.brokerId), epoch: BrokerEpoch(request.brokerEpoch), metadataOffset: Offset(request.currentMetadataOffset),
      wantsFence: request.wantFence, wantsShutdown: request.wantShutDown, offlineDirectories: request.offlineLogDirs,
      fullDirectories: request.fullLogDirs)
    heartbeat.cordonedDirectories = context.version >= 2 ? request.cordonedLogDirs : request.earlyCordonedLogDirs
    heartbeat.staticMinInSyncReplicas = request.staticMinInSyncReplicas > 0 ? Int(request.staticMinInSyncReplicas) : nil
    heartbeat.report = request.loadReports.first.map { LoadReport($0) }
    heartbeat.addressOrders = request.addressOrders.map { AddressOrder(owner: NodeID($0.ownerId), version: $0.number) }
    // Before the answer, so that it is known when the connection ends. Who only claims to be that broker is left out.
    if self.controller.image.broker(heartbeat.nodeID)?.epoch == heartbeat.epoch {
      self.heartbeatConnections.heard(heartbeat.nodeID, by: context.client)
      self.controller.clocks.note(Timestamp(request.wallClockMs), of: heartbeat.nodeID)
    }
    self.controller.heartbeat(heartbeat) { result in
      switch result {
      case .success(let outcome):
        self.rejector.note(.none, request.brokerId, context)
        context.respond(
          BrokerHeartbeatResponse(
            errorCode: .none, isCaughtUp: outcome.answer.isCaughtUp, isFenced: outcome.answer.isFenced,
            shouldShutDown: outcome.answer.shouldShutDown,
            sessionTimeoutMs: Int32(clamping: outcome.session.wholeMilliseconds),
            catchUpOffset: (outcome.answer.catchUpOffset ?? .unknown).rawValue, loadReportLevel: outcome.reportLevel.rawValue,
            configOffset: outcome.configOffset.rawValue,
            peerClockMs: self.controller.clocks.reference(for: NodeID(request.brokerId), in: self.controller.image).rawValue))
      case .failure(let error):
        self.rejector.note(error.code, request.brokerId, context)
        context.respond(BrokerHeartbeatResponse(errorCode: error.code))
      }
    }
    // A decision of its own, so that no lease waits for its records.
    let report = ReportUnreachableBrokers(
      nodeID: heartbeat.nodeID, epoch: heartbeat.epoch, unreachable: request.unreachableBrokers.map { NodeID($0) })
    if report.mayChange(self.controller.image) { self.controller.submit(report) { _ in } }
    let placement: PlaceAddresses = PlaceAddresses(after: heartbeat)
    if placement.mayChange(self.controller.image) { self.controller.submit(placement) { _ in } }
  }

  /// If a broker sent its heartbeats on this connection, the controller probes it. This starts a fast failover.
  func disconnected(_ client: ClientContext) { self.heartbeatConnections.ended(client, self.controller) }
}
