import Environment
import Metadata
import Model
import Wire

/// What brokers report about their replicas.
final class ReplicaStateApis: Sendable {
  private let rejector: RequestRejector
  private let decisions: ControllerDecisions

  init(rejector: RequestRejector, decisions: ControllerDecisions) {
    self.rejector = rejector
    self.decisions = decisions
  }

  /// AlterPartition (KIP-497): the leader of partitions asks for another ISR.
  func handleAlterPartition(_ context: RequestContext, _ request: AlterPartitionRequest) {
    var partitions: [Metadata.AlterPartition.Partition] = []
    for topic in request.topics {
      for partition in topic.partitions {
        let members: [Metadata.AlterPartition.Member] =
          context.version >= 3
          ? partition.newIsrWithEpochs.map { .init(NodeID($0.brokerId), BrokerEpoch($0.brokerEpoch)) }
          : partition.newIsr.map { .init(NodeID($0)) }
        partitions.append(
          .init(
            TopicIDPartition(topic.topicId, PartitionID(partition.partitionIndex)), leaderEpoch: LeaderEpoch(partition.leaderEpoch),
            partitionEpoch: PartitionEpoch(partition.partitionEpoch), inSyncReplicas: members,
            leaderRecoveryState: partition.leaderRecoveryState))
      }
    }
    let change = Metadata.AlterPartition(nodeID: NodeID(request.brokerId), epoch: BrokerEpoch(request.brokerEpoch), partitions)
    self.decisions.decide(change, for: context, timeoutMs: self.decisions.controlTimeoutMs) { result in
      switch result {
      case .failure(let error):
        self.rejector.note(error.code, request.brokerId, context)
        context.respond(AlterPartitionResponse(errorCode: error.code))
      case .success(let results):
        let response = Self.alterPartitionResponse(request, results)
        let errors = response.topics.flatMap { $0.partitions.map { $0.errorCode } }.filter { $0 != .none }
        // What was taken beside a refusal does not make the next one news.
        for error in errors.isEmpty ? [.none] : errors { self.rejector.note(error, request.brokerId, context) }
        context.respond(response)
      }
    }
  }

  /// The results are in the order of the request.
  private static func alterPartitionResponse(
    _ request: AlterPartitionRequest, _ results: [Metadata.AlterPartition.PartitionResult]
  ) -> AlterPartitionResponse {
    var response = AlterPartitionResponse()
    var next = results.makeIterator()
    response.topics = request.topics.map { topic in
      var answered = AlterPartitionResponse.TopicData(topicId: topic.topicId)
      answered.partitions = topic.partitions.map { partition in
        switch next.next()?.outcome {
        case .success(let image)?:
          .init(
            partitionIndex: partition.partitionIndex, errorCode: .none, leaderId: image.leader.rawValue,
            leaderEpoch: image.leaderEpoch.rawValue, isr: image.inSyncReplicas.map { $0.rawValue },
            leaderRecoveryState: image.leaderRecoveryState.rawValue, partitionEpoch: image.partitionEpoch.rawValue)
        case .failure(let error)?: .init(partitionIndex: partition.partitionIndex, errorCode: error.code)
        case nil: .init(partitionIndex: partition.partitionIndex, errorCode: .unknownServerError)
        }
      }
      return answered
    }
    return response
  }

  /// AssignReplicasToDirs (KIP-858): a broker says in which of its log directories replicas are.
  func handleAssignReplicasToDirs(_ context: RequestContext, _ request: AssignReplicasToDirsRequest) {
    var assignments: [AssignReplicasToDirectories.Assignment] = []
    for directory in request.directories {
      for topic in directory.topics {
        for partition in topic.partitions {
          let id: TopicIDPartition = TopicIDPartition(topic.topicId, PartitionID(partition.partitionIndex))
          assignments.append(.init(id, directory.id, movedFrom: partition.movedFrom == .zero ? nil : partition.movedFrom))
          assignments[assignments.count - 1].isRefill = partition.isRefill
        }
      }
    }
    var decision = AssignReplicasToDirectories(
      nodeID: NodeID(request.brokerId), epoch: BrokerEpoch(request.brokerEpoch), assignments)
    decision.directoryGenerations = request.logDirGenerations.map { DirectoryGeneration($0.id, $0.generation) }
    decision.lostCopies = request.lostCopies
    self.decisions.decide(decision, for: context, timeoutMs: self.decisions.controlTimeoutMs) { result in
      switch result {
      case .failure(let error):
        self.rejector.note(error.code, request.brokerId, context)
        context.respond(AssignReplicasToDirsResponse(errorCode: error.code))
      case .success(let results):
        var next = results.makeIterator()
        var response = AssignReplicasToDirsResponse()
        response.directories = request.directories.map { directory in
          var answered = AssignReplicasToDirsResponse.DirectoryData(id: directory.id)
          answered.topics = directory.topics.map { topic in
            .init(
              topicId: topic.topicId,
              partitions: topic.partitions.map {
                .init(partitionIndex: $0.partitionIndex, errorCode: next.next()?.error ?? .unknownServerError)
              })
          }
          return answered
        }
        context.respond(response)
      }
    }
  }
}
