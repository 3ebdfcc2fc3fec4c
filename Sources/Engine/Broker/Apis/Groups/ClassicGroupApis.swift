import Environment
import Groups
import Model
import NIOCore
import Wire

/// The classic group protocol: JoinGroup, SyncGroup, Heartbeat, LeaveGroup.
final class ClassicGroupApis: Sendable {
  private let node: NodeContext
  private let groups: GroupCoordinators

  init(node: NodeContext, groups: GroupCoordinators) {
    self.node = node
    self.groups = groups
  }

  func handleJoinGroup(_ context: RequestContext, _ request: JoinGroupRequest) {
    let version = context.version
    let session = Duration.milliseconds(Int64(request.sessionTimeoutMs))
    let join = JoinGroup(
      id: GroupMemberID(group: request.groupId, member: request.memberId, instance: request.groupInstanceId),
      clientID: context.clientID ?? "", clientHost: "/\(context.client.host)", sessionTimeout: session,
      rebalanceTimeout: version == 0 ? session : .milliseconds(Int64(max(0, request.rebalanceTimeoutMs))),
      protocolType: request.protocolType,
      protocols: request.protocols.map { GroupProtocol(name: $0.name, metadata: Array($0.metadata.readableBytesView)) },
      takesIDFirst: version >= 4, canSkipAssignment: version >= 9, reason: request.reason)
    self.groups.askGroup(request.groupId, .join(join)) { answer in
      let answer = answer.joinResult
      // Before version 7 it cannot be null. From then on it is never empty.
      let name: String = answer.protocolName ?? ""
      let hasNoCoordinator: Bool = answer.error == .notCoordinator || answer.error == .coordinatorLoadInProgress
      context.respond(
        JoinGroupResponse(
          errorCode: answer.error, generationId: answer.generation, protocolType: answer.protocolType,
          protocolName: version >= 7 && name.isEmpty ? nil : name, leader: answer.leader,
          skipAssignment: answer.skipsAssignment, memberId: hasNoCoordinator ? "" : answer.member,
          members: answer.members.map { .init(memberId: $0.id, groupInstanceId: $0.instance, metadata: ByteBuffer(bytes: $0.metadata)) }))
    }
  }

  func handleSyncGroup(_ context: RequestContext, _ request: SyncGroupRequest) {
    let sync = SyncGroup(
      id: GroupMemberID(
        group: request.groupId, member: request.memberId, instance: request.groupInstanceId, generation: request.generationId),
      protocolType: request.protocolType, protocolName: request.protocolName,
      assignments: request.assignments.map { ($0.memberId, Array($0.assignment.readableBytesView)) }, namesProtocol: context.version >= 5)
    self.groups.askGroup(request.groupId, .sync(sync)) { answer in
      let answer = answer.syncResult
      // Java and aiokafka raise this error to the application. The rebalance did not move with the coordinator, so the member joins again.
      let error: ErrorCode = answer.error == .coordinatorLoadInProgress ? .rebalanceInProgress : answer.error
      context.respond(
        SyncGroupResponse(
          errorCode: error, protocolType: answer.protocolType, protocolName: answer.protocolName,
          assignment: ByteBuffer(bytes: answer.assignment)))
    }
  }

  func handleHeartbeat(_ context: RequestContext, _ request: HeartbeatRequest) {
    let id = GroupMemberID(
      group: request.groupId, member: request.memberId, instance: request.groupInstanceId, generation: request.generationId)
    self.groups.askGroup(request.groupId, .heartbeat(id)) { answer in
      var error: ErrorCode = answer.heartbeatResult
      // This error stops an aiokafka consumer for good. As in Kafka, the member goes on, since no rebalance can begin during the loading.
      if error == .coordinatorLoadInProgress, !self.node.environment.makes(.failsHeartbeatsWhileLoading) {
        error = self.groups.holdsLease(for: request.groupId) ? .none : .notCoordinator
      }
      context.respond(HeartbeatResponse(errorCode: error))
    }
  }

  func handleLeaveGroup(_ context: RequestContext, _ request: LeaveGroupRequest) {
    let leaving =
      context.version < 3
      ? [LeavingMember(member: request.memberId)]
      : request.members.map { LeavingMember(member: $0.memberId, instance: $0.groupInstanceId, reason: $0.reason) }
    self.groups.askGroup(request.groupId, .leave(group: request.groupId, leaving)) { answer in
      let (error, members) = answer.leaveResult
      context.respond(
        LeaveGroupResponse(
          // One member, and no place for its own error, before version 3.
          errorCode: context.version < 3 && error == .none ? members.first?.error ?? .none : error,
          members: members.map { .init(memberId: $0.member.member, groupInstanceId: $0.member.instance, errorCode: $0.error) }))
    }
  }
}
