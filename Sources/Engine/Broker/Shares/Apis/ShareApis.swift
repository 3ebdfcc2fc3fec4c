import Environment
import Metadata
import Model
import Wire

/// Assembles the handlers that serve share groups (KIP-932).
final class ShareApis: Sendable {
  let fetch: ShareFetchApi
  let groups: ShareGroupApis
  let describeOffsets: DescribeShareOffsetsApi
  private let coordinators: ShareCoordinators
  private let leaders: ShareLeaderQueries

  init(shared: SharedServer, services: BrokerServices, coordinators: CoordinatorManager) {
    let (node, cache, common): (NodeContext, MetadataCache, CommonApis) = (shared.node, shared.cache, shared.apis)
    let (states, partitions): (ShareStateClient, SharePartitions) = (services.shareStates, services.sharePartitions)
    self.coordinators = coordinators.shares
    self.leaders = ShareLeaderQueries(node: node, cache: cache, partitions: partitions, peers: states.peers)
    self.fetch = ShareFetchApi(node: node, cache: cache, partitions: partitions, waits: shared.connectionWaits, traffic: services.traffic)
    self.groups = ShareGroupApis(cache: cache, groups: coordinators.groups, partitions: partitions, rejector: common.rejector)
    self.describeOffsets = DescribeShareOffsetsApi(
      cache: cache, groups: coordinators.groups, states: states, leaders: self.leaders, rejector: common.rejector)
  }

  func handleState<Message: ShareStateMessage>(_ context: RequestContext, _ request: Message) {
    self.coordinators.handle(group: request.groupId, request.items) { context.respond(Message.response($0)) }
  }

  func handleSummary(_ context: RequestContext, _ request: ReadShareGroupStateSummaryRequest) {
    if request.fromLeader { context.respond(self.leaders.response(to: request)) } else { self.handleState(context, request) }
  }
}

extension MetadataImage {
  func requireShareGroups() throws(ApiError) {
    if self.allowsShareGroups { return }
    throw ApiError(.unsupportedVersion, "share.version is 0 in this cluster. Share groups work once `apus migrate finalize` has run.")
  }
}

/// Kafka allows the length of a UUID.
func validShareMemberID(_ id: String?) throws(ApiError) -> String {
  guard let id, (1...36).contains(id.utf16.count) else { throw ApiError(.invalidRequest, "The member ID must have 1 to 36 characters.") }
  return id
}
