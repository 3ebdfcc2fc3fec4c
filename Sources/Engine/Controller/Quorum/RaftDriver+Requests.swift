import Environment
import Model
import NIOCore
import Raft
import Synchronization
import Wire

// Requests of other replicas and of tools to this one. `answer` is called exactly once, on some thread.
extension RaftDriver {
  public func serve(_ request: Wire.VoteRequest, _ answer: @escaping @Sendable (VoteResponse) -> Void) {
    do throws(QuorumMessageError) {
      self.receive(.vote(try request.decoded())) { [voters = self.staticVoterIDs ?? []] reply, _ in
        var response: VoteResponse = VoteResponse(reply)
        if reply.reverseVote != nil { response.staticVoters = voters }
        answer(response)
      }
    } catch { answer(VoteResponse(errorCode: .invalidRequest)) }
  }

  public func serve(_ request: BeginQuorumEpochRequest, _ answer: @escaping @Sendable (BeginQuorumEpochResponse) -> Void) {
    do throws(QuorumMessageError) {
      self.receive(.beginQuorum(try request.decoded())) { reply, _ in answer(BeginQuorumEpochResponse(reply)) }
    } catch { answer(BeginQuorumEpochResponse(errorCode: .invalidRequest)) }
  }

  public func serve(_ request: EndQuorumEpochRequest, _ answer: @escaping @Sendable (EndQuorumEpochResponse) -> Void) {
    do throws(QuorumMessageError) {
      self.receive(.endQuorum(try request.decoded())) { reply, _ in answer(EndQuorumEpochResponse(reply)) }
    } catch { answer(EndQuorumEpochResponse(errorCode: .invalidRequest)) }
  }

  /// A fetch of the metadata log (`concernsMetadataLog`).
  public func serve(_ request: Wire.FetchRequest, version: Int16, _ answer: @escaping @Sendable (FetchResponse) -> Void) {
    do throws(QuorumMessageError) {
      self.receive(.fetch(try request.decoded(version: version))) { [voters = self.staticVoterIDs ?? []] reply, bytes in
        var response: FetchResponse = FetchResponse(reply, records: bytes)
        if case .fetch = reply.body { response.staticVoters = voters }
        answer(response)
      }
    } catch { answer(FetchResponse(errorCode: .invalidRequest)) }
  }

  public func serve(_ request: Wire.FetchSnapshotRequest, _ answer: @escaping @Sendable (FetchSnapshotResponse) -> Void) {
    do throws(QuorumMessageError) {
      self.receive(.fetchSnapshot(try request.decoded())) { reply, bytes in answer(FetchSnapshotResponse(reply, bytes: bytes)) }
    } catch { answer(request.topics.isEmpty ? FetchSnapshotResponse(errorCode: .invalidRequest) : .unknownTopic(request)) }
  }

  public func serve(_ request: AddRaftVoterRequest, _ answer: @escaping @Sendable (AddRaftVoterResponse) -> Void) {
    self.receive(.addVoter(request.decoded)) { reply, _ in answer(AddRaftVoterResponse(reply)) }
  }

  public func serve(_ request: RemoveRaftVoterRequest, _ answer: @escaping @Sendable (RemoveRaftVoterResponse) -> Void) {
    self.receive(.removeVoter(request.decoded)) { reply, _ in answer(RemoveRaftVoterResponse(reply)) }
  }

  public func serve(_ request: UpdateRaftVoterRequest, _ answer: @escaping @Sendable (UpdateRaftVoterResponse) -> Void) {
    self.receive(.updateVoter(request.decoded)) { reply, _ in answer(UpdateRaftVoterResponse(reply)) }
  }

  /// Raises `kraft.version` where this replica leads the quorum.
  ///
  /// - Parameter done: called once, with nil when it is committed or was so already, else with why it is not.
  public func raiseVersion(to version: KRaftVersion, _ done: @escaping @Sendable (ApiError?) -> Void) {
    self.receive({ .raiseVersion($0, version) }) { reply, _ in
      let what = "Cannot upgrade kraft.version to \(version):"
      switch reply.status.error {
      case .none: done(nil)
      case .notLeaderOrFollower: done(ApiError(.notController, "This node is no longer the active controller."))
      case .invalidUpdateVersion:
        let causes: String = "a voter does not support it, has other controller.quorum.voters, or has not contacted the current leader."
        done(ApiError(.invalidUpdateVersion, "\(what) \(causes)"))
      case .requestTimedOut:
        done(
          ApiError(.requestTimedOut, "\(what) a voter is not responding, another quorum change is pending, or the leader is new."))
      case let other: done(ApiError(other, "\(what) \(other)."))
      }
    }
  }

  private func receive(_ request: RaftRequest, _ answer: @escaping @Sendable (OutgoingAnswer, ByteBuffer?) -> Void) {
    self.receive({ .request($0, request) }, answer)
  }

  private func receive(
    _ input: @escaping @Sendable (RequestID) -> RaftInput, _ answer: @escaping @Sendable (OutgoingAnswer, ByteBuffer?) -> Void
  ) {
    self.work.add {
      let id: RequestID? = self.state.withLock { state in
        if state.hasFailed || state.isClosed { return nil }
        let id = RequestID(rawValue: state.nextRequest)
        state.nextRequest += 1
        state.requests[id] = answer
        return id
      }
      // Whoever asks a replica that has stopped must not wait for it.
      guard let id else {
        let error: ErrorCode = self.state.withLock { $0.hasFailed } ? .kafkaStorageError : .requestTimedOut
        return answer(OutgoingAnswer(QuorumStatus(error: error, term: .zero)), nil)
      }
      self.runStep(input(id))
    }
  }
}
