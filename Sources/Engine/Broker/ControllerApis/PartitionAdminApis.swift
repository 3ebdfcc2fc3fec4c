import AccessControl
import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Wire

/// An administrator's changes to leaders and replica assignments.
final class PartitionAdminApis: Sendable {
  private let controller: ControllerDriver
  private let decisions: ControllerDecisions
  private let staticConfig: StaticConfig

  init(controller: ControllerDriver, decisions: ControllerDecisions, staticConfig: StaticConfig) {
    self.staticConfig = staticConfig
    self.controller = controller
    self.decisions = decisions
  }

  /// ElectLeaders (KIP-460, KIP-183): leaders at an administrator's wish.
  func handleElectLeaders(_ context: RequestContext, _ request: ElectLeadersRequest) {
    let topics = request.topicPartitions?.map { topic in
      ElectLeaders.Topic(topic.topic, topic.partitions.map { PartitionID($0) })
    }
    let call = self.decisions.operation(for: context, timeoutMs: request.timeoutMs) {
      (result: Result<[ElectLeaders.PartitionResult], ApiError>) in
      switch result {
      case .failure(let error):
        context.reject(request, error)
      case .success(let results):
        // The controller can be deposed while an unclean election waits for the replicas.
        for case .refused(let error) in results.map({ $0.outcome }) { context.noteNotController(error) }
        var response = Self.electLeadersResponse(results)
        for topic in topics ?? [] where topic.partitions.isEmpty { response.replicaElectionResults.append(.init(topic: topic.name)) }
        context.respond(response)
      }
    }
    // Version 0 knows preferred elections only.
    let type = context.version >= 1 ? request.electionType : ElectLeaders.ElectionType.preferred.rawValue
    self.controller.elect(ElectLeaders(electionType: type, topics), id: context.requestID) { call.complete($0) }
  }

  private static func electLeadersResponse(_ results: [ElectLeaders.PartitionResult]) -> ElectLeadersResponse {
    var response = ElectLeadersResponse()
    for result in results {
      var partition = ElectLeadersResponse.PartitionResult(partitionId: result.partition.rawValue)
      switch result.outcome {
      case .elected: partition.errorCode = .none
      case .refused(let error): (partition.errorCode, partition.errorMessage) = (error.code, error.message)
      // The replicas were asked, and nobody could be elected.
      case .needsLogEnds: partition.errorCode = .eligibleLeadersNotAvailable
      }
      if response.replicaElectionResults.last?.topic != result.topic {
        response.replicaElectionResults.append(.init(topic: result.topic))
      }
      response.replicaElectionResults[response.replicaElectionResults.count - 1].partitionResult.append(partition)
    }
    return response
  }

  /// AlterPartitionReassignments and ListPartitionReassignments (KIP-455).
  func handleAlterPartitionReassignments(_ context: RequestContext, _ request: AlterPartitionReassignmentsRequest) {
    if request.maintenanceBrokerId != -1 || request.decommissionBrokerId != -1 { return self.restrictBroker(context, request) }
    let partitions = request.topics.flatMap { topic in
      topic.partitions.map { partition in
        AlterPartitionReassignments.Partition(
          topic.name, PartitionID(partition.partitionIndex), partition.replicas.map { $0.map { NodeID($0) } })
      }
    }
    let decision = AlterPartitionReassignments(partitions, allowsOtherFactor: request.allowReplicationFactorChange)
    self.decisions.decideOnce(decision, for: context, timeoutMs: request.timeoutMs) { result in
      switch result {
      case .failure(let error):
        context.reject(request, error)
      case .success(let results):
        var next = results.makeIterator()
        var response = AlterPartitionReassignmentsResponse(errorMessage: nil)
        response.allowReplicationFactorChange = request.allowReplicationFactorChange || request.topics.isEmpty
        response.responses = request.topics.map { topic in
          .init(
            name: topic.name,
            partitions: topic.partitions.map {
              let error = next.next()?.error
              return .init(partitionIndex: $0.partitionIndex, errorCode: error?.code ?? .none, errorMessage: error?.message)
            })
        }
        context.respond(response)
      }
    }
  }

  /// Sets a broker's maintenance mode, or begins or cancels its decommission.
  private func restrictBroker(_ context: RequestContext, _ request: AlterPartitionReassignmentsRequest) {
    let isMaintenance = request.maintenanceBrokerId != -1
    guard request.topics.isEmpty, !isMaintenance || request.decommissionBrokerId == -1 else {
      return context.reject(request, ApiError(.invalidRequest, "One request cannot combine maintenance, decommission and reassignments."))
    }
    let answer: @Sendable (Result<Void, ApiError>) -> Void = { result in
      switch result {
      case .failure(let error): context.reject(request, error)
      case .success:
        context.respond(
          AlterPartitionReassignmentsResponse(errorMessage: nil, maintenanceApplied: isMaintenance, decommissionApplied: !isMaintenance))
      }
    }
    let change: SetBrokerMode =
      isMaintenance
      ? SetBrokerMode(.maintenance, nodeID: NodeID(request.maintenanceBrokerId), isEnabled: request.inMaintenance)
      : SetBrokerMode(.decommissioning, nodeID: NodeID(request.decommissionBrokerId), isEnabled: request.decommissioning)
    self.decisions.decideOnCurrentState(change, for: context, answer: answer)
  }

  func handleListPartitionReassignments(_ context: RequestContext, _ request: ListPartitionReassignmentsRequest) {
    let query = ListPartitionReassignments(
      request.topics?.map { topic in .init(topic.name, topic.partitionIndexes.map { PartitionID($0) }) })
    let call = self.decisions.operation(for: context, timeoutMs: request.timeoutMs) {
      (result: Result<([ListPartitionReassignments.Ongoing], [NodeID: Int], [NodeID]), ApiError>) in
      switch result {
      case .failure(let error):
        context.reject(request, error)
      case .success(let (ongoing, replicaCounts, lateBrokers)):
        var response = Self.reassignments(ongoing)
        let image = self.controller.image
        for broker in image.brokers where request.includeLoad > 0 {
          let latest = self.controller.latestReport(of: broker.nodeID)
          let restriction = image.restrictions[broker.nodeID]
          var load = ListPartitionReassignmentsResponse.BrokerLoad(restriction, latest, includesPartitions: request.includeLoad > 1)
          (load.decommissioning, load.cordoned) = (restriction.isDecommissioning, image.isCordoned(broker.nodeID))
          load.replicaCount = Int32(clamping: replicaCounts[broker.nodeID] ?? -1)
          load.hasLateMetadata = lateBrokers.contains(broker.nodeID)
          response.brokerLoads.append(load)
        }
        if request.includeLoad > 0 {
          self.describeControllers(image, context, &response)
          self.describeRepairs(image, &response)
        }
        context.respond(response)
      }
    }
    self.controller.read(
      { (query.answer(from: $0), $0.replicaCounts, $0.brokersWithLateMetadata) }, size: { $0.index.reassigning.count },
      completion: { call.complete($0) })
  }

  private func describeRepairs(_ image: MetadataImage, _ response: inout ListPartitionReassignmentsResponse) {
    response.repairObstacle = self.controller.repairObstacle ?? ""
    for id in image.repairs {
      guard let topic = image.topic(id.topicID), let reason = topic[id.partition]?.repairReason else { continue }
      response.repairs.append(.init(topic: topic.name, partition: id.partition.rawValue, reason: reason.rawValue))
    }
  }

  private func describeControllers(
    _ image: MetadataImage, _ context: RequestContext, _ response: inout ListPartitionReassignmentsResponse
  ) {
    for controller in image.controllers {
      for listener in controller.endpoints {
        response.controllerListeners.append(
          .init(
            nodeId: controller.nodeID.rawValue, name: listener.name, host: listener.host, port: Int32(listener.port), rack: controller.rack)
        )
      }
    }
    guard context.access?.allowsCluster(.describeConfigs, logsDenial: false) != false else { return }
    response.controllerConfigs = IgnoredSettings.controllerDurabilityKeys.map { .init(name: $0, value: self.staticConfig[$0]) }
  }

  private static func reassignments(_ ongoing: [ListPartitionReassignments.Ongoing]) -> ListPartitionReassignmentsResponse {
    var response = ListPartitionReassignmentsResponse(errorMessage: nil)
    for partition in ongoing {
      if response.topics.last?.name != partition.topic { response.topics.append(.init(name: partition.topic)) }
      response.topics[response.topics.count - 1].partitions.append(
        .init(
          partitionIndex: partition.partition.rawValue, replicas: partition.replicas.map { $0.rawValue },
          addingReplicas: partition.addingReplicas.map { $0.rawValue }, removingReplicas: partition.removingReplicas.map { $0.rawValue }))
    }
    return response
  }
}
