import Controller
import Environment
import Metadata
import Model
import Raft
import Wire

// AddRaftVoter and RemoveRaftVoter (KIP-853).
extension Broker {
  func handleAddRaftVoter(_ exchange: Exchange<Env.Disk.File>, _ request: AddRaftVoterRequest) {
    self.changeVoter(
      ReplicaKey(NodeID(request.voterId), request.voterDirectoryId), adds: true, exchange,
      change: { done in self.controller.quorum.serve(request) { done($0.errorCode) } },
      respond: { exchange.respond(AddRaftVoterResponse(errorCode: $0)) })
  }

  func handleRemoveRaftVoter(_ exchange: Exchange<Env.Disk.File>, _ request: RemoveRaftVoterRequest) {
    self.changeVoter(
      ReplicaKey(NodeID(request.voterId), request.voterDirectoryId), adds: false, exchange,
      change: { done in self.controller.quorum.serve(request) { done($0.errorCode) } },
      respond: { exchange.respond(RemoveRaftVoterResponse(errorCode: $0)) })
  }

  /// A forwarded request succeeds if the change was needed when it first arrived and is committed now.
  private func changeVoter(
    _ voter: ReplicaKey, adds: Bool, _ exchange: Exchange<Env.Disk.File>,
    change: @escaping @Sendable (@escaping @Sendable (ErrorCode) -> Void) -> Void, respond: @escaping @Sendable (ErrorCode) -> Void
  ) {
    let finish: @Sendable (ErrorCode) -> Void = { code in
      self.note(code, voter.node.rawValue, exchange)
      respond(code)
    }
    if exchange.requestID == .zero { return change(finish) }
    let isInEffect: @Sendable () -> Bool = { self.controller.quorum.machine.log.voters.contains(voter) == adds }
    let begin = BeginVoterChange(voter: voter.node, isNeeded: !isInEffect())
    self.decideOnce(begin, for: exchange, timeoutMs: Self.controlTimeoutMs) { result in
      switch result {
      case .failure(let error): finish(error.code)
      case .success(let wasNeeded):
        change { code in
          if code == .notLeaderOrFollower { Self.noteNotController(ApiError(.notController), exchange) }
          // The quorum returns these two errors only when its voter set is committed.
          let isRepeated = code == (adds ? .duplicateVoter : .voterNotFound) && wasNeeded && isInEffect()
          finish(isRepeated ? .none : code)
        }
      }
    }
  }
}
