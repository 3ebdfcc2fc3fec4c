import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Wire

/// The requests of the quorum's replicas: `RaftMachine` answers them, with Kafka's errors.
final class RaftApis: Sendable {
  private let node: NodeContext
  private let quorum: RaftDriver
  private let rejector: RequestRejector
  private let metadataLog: MetadataLogApis

  init(node: NodeContext, quorum: RaftDriver, rejector: RequestRejector, metadataLog: MetadataLogApis) {
    self.node = node
    self.quorum = quorum
    self.rejector = rejector
    self.metadataLog = metadataLog
  }

  func handleFetch(_ context: RequestContext, _ request: FetchRequest) {
    let replica = context.version >= 15 ? request.replicaState.replicaId : request.replicaId
    // Replicas that look for the leader do not say who they are either, but to which cluster they belong.
    if replica < 0, request.clusterId == nil, let fetch = MetadataFetch(request, bytesMax: self.node.config.fetchBytesMax) {
      return self.metadataLog.handleMetadataFetch(context, request, fetch)
    }
    if let error = self.node.authorization.metadataReplicationError(context.client, api: .fetch) {
      return context.reject(request, error)
    }
    guard request.concernsMetadataLog else {
      // The only one there is here.
      return context.respond(FetchResponse(errorCode: .invalidRequest))
    }
    self.quorum.serve(request, version: context.version) { response in
      self.rejector.note(response.errorCode, response.responses.first?.partitions.first?.errorCode, replica, context)
      var response = response
      if self.usesOtherListener(context) { response.nodeEndpoints = [] }
      context.respond(response)
    }
  }

  func handleVote(_ context: RequestContext, _ request: VoteRequest) {
    let sender = request.topics.first?.partitions.first?.replicaId ?? -1
    self.quorum.serve(request) { response in
      self.rejector.note(response.errorCode, response.topics.first?.partitions.first?.errorCode, sender, context)
      var response = response
      if self.usesOtherListener(context) { response.nodeEndpoints = [] }
      context.respond(response)
    }
  }

  func handleBeginQuorumEpoch(_ context: RequestContext, _ request: BeginQuorumEpochRequest) {
    let sender = request.topics.first?.partitions.first?.leaderId ?? -1
    self.quorum.serve(request) { response in
      self.rejector.note(response.errorCode, response.topics.first?.partitions.first?.errorCode, sender, context)
      var response = response
      if self.usesOtherListener(context) { response.nodeEndpoints = [] }
      context.respond(response)
    }
  }

  func handleEndQuorumEpoch(_ context: RequestContext, _ request: EndQuorumEpochRequest) {
    let sender = request.topics.first?.partitions.first?.leaderId ?? -1
    self.quorum.serve(request) { response in
      self.rejector.note(response.errorCode, response.topics.first?.partitions.first?.errorCode, sender, context)
      var response = response
      if self.usesOtherListener(context) { response.nodeEndpoints = [] }
      context.respond(response)
    }
  }

  func handleFetchSnapshot(_ context: RequestContext, _ request: FetchSnapshotRequest) {
    if request.replicaId < 0, request.clusterId == nil { return self.metadataLog.handleSnapshotFetch(context, request) }
    if let error = self.node.authorization.metadataReplicationError(context.client, api: .fetchSnapshot) {
      return context.reject(request, error)
    }
    self.quorum.serve(request) { response in
      self.rejector.note(response.errorCode, response.topics.first?.partitions.first?.errorCode, request.replicaId, context)
      var response = response
      if self.usesOtherListener(context) { response.nodeEndpoints = [] }
      context.respond(response)
    }
  }

  func handleUpdateRaftVoter(_ context: RequestContext, _ request: UpdateRaftVoterRequest) {
    self.quorum.serve(request) {
      // Kafka voters also send this in a static quorum, and accept the rejection.
      if $0.errorCode != .unsupportedVersion { self.rejector.note($0.errorCode, request.voterId, context) }
      context.respond($0)
    }
  }

  /// The leader's address in a response belongs to this node's first controller listener. A replica that uses another one, during a
  /// migration, gets no address and takes it from its own voter set.
  private func usesOtherListener(_ context: RequestContext) -> Bool {
    self.node.config.cluster.controllerListenerNames.dropFirst().contains(context.client.listener)
  }
}
