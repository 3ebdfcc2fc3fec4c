import Environment
import Metadata
import Model
import Wire

/// Assembles the parts that serve share groups (KIP-932).
final class ShareApis: Sendable {
  let partitions: SharePartitions
  let fetch: ShareFetchApi
  let groups: ShareGroupApis
  let describeOffsets: DescribeShareOffsetsApi
  private let coordinators: ShareCoordinators
  private let leaders: ShareLeaderQueries

  init(
    node: NodeContext, cache: MetadataCache, common: CommonApis, coordinators: CoordinatorManager,
    topicCreator: TopicCreator, appender: ProduceAppender, traffic: Traffic
  ) {
    let states: ShareStateClient = ShareStateClient(node: node, cache: cache, local: coordinators.shares, topicCreator: topicCreator)
    let deadLetters: DeadLetterWriter = DeadLetterWriter(node: node, cache: cache, appender: appender, topicCreator: topicCreator)
    coordinators.groups.connect(to: states)
    self.coordinators = coordinators.shares
    self.partitions = SharePartitions(services: ShareServices(node: node, states: states, deadLetters: deadLetters), cache: cache)
    self.leaders = ShareLeaderQueries(node: node, cache: cache, partitions: self.partitions, peers: states.peers)
    self.fetch = ShareFetchApi(node: node, cache: cache, partitions: self.partitions, waits: common.connectionWaits, traffic: traffic)
    self.groups = ShareGroupApis(cache: cache, groups: coordinators.groups, partitions: self.partitions, rejector: common.rejector)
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
