import Base
import Controller
import Environment
import Metadata
import Model
import Raft
import Wire

/// Describes the controller quorum and changes its voters.
final class QuorumAdminApis: Sendable {
  private let node: NodeContext
  private let quorum: RaftDriver
  private let rejector: RequestRejector
  private let decisions: ControllerDecisions

  init(node: NodeContext, quorum: RaftDriver, rejector: RequestRejector, decisions: ControllerDecisions) {
    self.node = node
    self.quorum = quorum
    self.rejector = rejector
    self.decisions = decisions
  }

  /// DescribeQuorum (KIP-836): how far each replica of the metadata log has come, by its leader.
  func handleDescribeQuorum(_ context: RequestContext, _ request: DescribeQuorumRequest) {
    guard request.topics.count == 1, request.topics[0].topicName == TopicName.clusterMetadata, request.topics[0].partitions.count == 1,
      request.topics[0].partitions[0].partitionIndex == 0
    else {
      var response = DescribeQuorumResponse(errorCode: .none, errorMessage: nil)
      response.topics = request.topics.map { topic in
        .init(
          topicName: topic.topicName,
          partitions: topic.partitions.map { .init(partitionIndex: $0.partitionIndex, errorCode: .unknownTopicOrPartition) })
      }
      return context.respond(response)
    }
    let (now, wall): (Instant, Timestamp) = self.readClocks()
    let machine = self.quorum.machine
    guard let quorum = machine.describe(at: now) else {
      context.noteNotController(ApiError(.notController))
      return context.respond(self.describeQuorum(.notLeaderOrFollower))
    }
    func state(_ progress: ReplicaProgress) -> DescribeQuorumResponse.ReplicaState {
      func timestamp(_ instant: Instant?) -> Int64 { instant.map { wall.rawValue - (now - $0).wholeMilliseconds } ?? -1 }
      let isCurrent = progress.hasFetched || progress.replica.node == quorum.leader
      return .init(
        replicaId: progress.replica.node.rawValue, replicaDirectoryId: progress.replica.directory,
        logEndOffset: progress.endIndex?.rawValue ?? -1, lastFetchTimestamp: isCurrent ? timestamp(progress.lastHeard) : -1,
        lastCaughtUpTimestamp: timestamp(progress.lastCaughtUp), isUnreachable: progress.isUnreachable)
    }
    var response = self.describeQuorum(.none)
    response.topics[0].partitions[0].leaderId = quorum.leader.rawValue
    response.topics[0].partitions[0].leaderEpoch = quorum.term.rawValue
    response.topics[0].partitions[0].highWatermark = quorum.highWatermark.rawValue
    response.topics[0].partitions[0].currentVoters = quorum.voters.map(state)
    response.topics[0].partitions[0].observers = quorum.observers.map(state)
    response.nodes = machine.log.voters.voters.map { voter in
      .init(
        nodeId: voter.key.node.rawValue,
        listeners: voter.endpoints.map { .init(name: $0.listener, host: $0.address.host, port: $0.address.port) })
    }
    context.respond(response)
  }

  /// A pause between the two would shift a dead voter's last fetch, which commands would take for a new one.
  private func readClocks(attempt: Int = 1) -> (Instant, Timestamp) {
    let (now, wall): (Instant, Timestamp) = (self.node.environment.now(), self.node.environment.wallClock())
    return self.node.environment.now() - now < .microseconds(50) || attempt == 10 ? (now, wall) : self.readClocks(attempt: attempt + 1)
  }

  private func describeQuorum(_ error: ErrorCode) -> DescribeQuorumResponse {
    var response = DescribeQuorumResponse(errorCode: .none, errorMessage: nil)
    response.topics = [
      .init(
        topicName: TopicName.clusterMetadata,
        partitions: [.init(partitionIndex: 0, errorCode: error, errorMessage: nil, leaderId: -1, leaderEpoch: -1, highWatermark: -1)])
    ]
    return response
  }

  /// AddRaftVoter and RemoveRaftVoter (KIP-853).
  func handleAddRaftVoter(_ context: RequestContext, _ request: AddRaftVoterRequest) {
    self.changeVoter(
      ReplicaKey(NodeID(request.voterId), request.voterDirectoryId), adds: true, context,
      change: { done in self.quorum.serve(request) { done($0.errorCode) } },
      respond: { context.respond(AddRaftVoterResponse(errorCode: $0)) })
  }

  func handleRemoveRaftVoter(_ context: RequestContext, _ request: RemoveRaftVoterRequest) {
    self.changeVoter(
      ReplicaKey(NodeID(request.voterId), request.voterDirectoryId), adds: false, context,
      change: { done in self.quorum.serve(request) { done($0.errorCode) } },
      respond: { context.respond(RemoveRaftVoterResponse(errorCode: $0)) })
  }

  /// A forwarded request succeeds if the change was needed when it first arrived and is committed now.
  private func changeVoter(
    _ voter: ReplicaKey, adds: Bool, _ context: RequestContext,
    change: @escaping @Sendable (@escaping @Sendable (ErrorCode) -> Void) -> Void, respond: @escaping @Sendable (ErrorCode) -> Void
  ) {
    let finish: @Sendable (ErrorCode) -> Void = { code in
      self.rejector.note(code, voter.node.rawValue, context)
      respond(code)
    }
    if context.requestID == .zero { return change(finish) }
    let isInEffect: @Sendable () -> Bool = { self.quorum.machine.log.voters.contains(voter) == adds }
    let begin = BeginVoterChange(voter: voter.node, isNeeded: !isInEffect())
    self.decisions.decideOnce(begin, for: context, timeoutMs: self.decisions.controlTimeoutMs) { result in
      switch result {
      case .failure(let error): finish(error.code)
      case .success(let wasNeeded):
        change { code in
          if code == .notLeaderOrFollower { context.noteNotController(ApiError(.notController)) }
          // The quorum returns these two errors only when its voter set is committed.
          let isRepeated = code == (adds ? .duplicateVoter : .voterNotFound) && wasNeeded && isInEffect()
          finish(isRepeated ? .none : code)
        }
      }
    }
  }
}
