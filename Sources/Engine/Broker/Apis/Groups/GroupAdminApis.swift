import AccessControl
import Environment
import Groups
import Model
import NIOCore
import Peers
import Wire

/// ListGroups, DescribeGroups, DeleteGroups.
final class GroupAdminApis: Sendable {
  private let groups: GroupCoordinators
  private let rejector: RequestRejector

  init(groups: GroupCoordinators, rejector: RequestRejector) {
    self.groups = groups
    self.rejector = rejector
  }

  /// The groups of this broker's coordinators. While one is still reading its log, the list would lack some without a word.
  func handleListGroups(_ context: RequestContext, _ request: ListGroupsRequest) {
    let states = Set(request.statesFilter.map { $0.lowercased().filter { !$0.isWhitespace } })
    let types = Set(request.typesFilter.map { $0.lowercased() })
    let seesAll = context.hasClusterPermission(.describe)
    let coordinators = self.groups.all.filter { $0.isLeading }
    let collector = ResponseCollector<(ErrorCode, [ListedGroup])>(count: coordinators.count) { answers in
      let groups = answers.flatMap(\.1).filter { group in
        (states.isEmpty || states.contains(group.state.lowercased())) && (types.isEmpty || types.contains(group.type))
          && (seesAll || context.mayList(.group, group.id))
      }
      context.respond(
        ListGroupsResponse(
          errorCode: answers.first { $0.0 != .none }?.0 ?? .none,
          groups: groups.map { .init(groupId: $0.id, protocolType: $0.protocolType, groupState: $0.state, groupType: $0.type) }))
    }
    for (place, coordinator) in coordinators.enumerated() {
      coordinator.handle(.list) { answer in
        let (error, groups) = answer.listResult
        // One that does not lead any longer has no groups; one that may not speak now has some.
        let isGone = error == .notCoordinator && !coordinator.isLeading
        collector.note((isGone ? .none : error == .notCoordinator ? .coordinatorNotAvailable : error, groups), at: place)
      }
    }
  }

  func handleDescribeGroups(_ context: RequestContext, _ request: DescribeGroupsRequest) {
    var unique = request
    guard self.rejector.mayName(&unique.groups, context, by: { $0 }) else { return }
    let request = unique
    let version = context.version
    let collector = ResponseCollector<DescribedGroup>(count: request.groups.count) { groups in
      context.respond(
        DescribeGroupsResponse(
          groups: groups.map { group in
            let isMissing = group.error == .groupIdNotFound
            // Old versions know missing groups as dead ones.
            let error: ErrorCode = isMissing && version < 6 ? .none : group.error
            let listsOperations: Bool = request.includeAuthorizedOperations && error == .none
            return .init(
              errorCode: error, errorMessage: isMissing ? "Group \(group.id) not found." : nil,
              groupId: group.id, groupState: group.state, protocolType: group.protocolType, protocolData: group.protocolName,
              members: group.members.map { member in
                .init(
                  memberId: member.id, groupInstanceId: member.instance, clientId: member.clientID, clientHost: member.clientHost,
                  memberMetadata: ByteBuffer(bytes: member.metadata), memberAssignment: ByteBuffer(bytes: member.assignment))
              },
              authorizedOperations: listsOperations ? context.authorizedOperations(group: group.id) : .min)
          }))
    }
    for (place, group) in request.groups.enumerated() {
      self.groups.askGroup(group, .describe(group: group), requiring: .describe, context) { answer in
        collector.note(answer.describeResult, at: place)
      }
    }
  }

  func handleDeleteGroups(_ context: RequestContext, _ request: DeleteGroupsRequest) {
    var unique = request
    guard self.rejector.mayName(&unique.groupsNames, context, by: { $0 }) else { return }
    let request = unique
    let names = request.groupsNames
    let collector = ResponseCollector<ErrorCode>(count: names.count) { errors in
      context.respond(DeleteGroupsResponse(results: zip(names, errors).map { .init(groupId: $0, errorCode: $1) }))
    }
    for (place, group) in names.enumerated() {
      self.groups.askGroup(group, .delete(group: group), requiring: .delete, context) { answer in
        collector.note(answer.deleteResult, at: place)
      }
    }
  }
}
