import Base
import Environment
import Metadata
import Model
import Peers
import Shares
import Wire

/// Sends the requests that set, delete and read one group's offset in the topic of `ChangeOperator`. Each reports nil without a response.
struct OffsetRequests: Sendable {
  typealias Done = @Sendable (ErrorCode?) -> Void

  private static let topic: String = ChangeCheck.partition.topic

  private let stored: StoredOffset
  private let coordinator: Peer
  let topicID: KafkaUUID

  /// Nil while the group has no coordinator, or the topic is missing.
  init?(_ stored: StoredOffset, client: SimClient, image: MetadataImage?) {
    guard let offsets = image?.topic(InternalTopic.offsets.rawValue), let topicID = image?.topicID(Self.topic) else { return nil }
    let hash: Int32 = stored.group.utf16.reduce(0) { $0 &* 31 &+ Int32($1) }
    guard let leader = offsets[PartitionID(Int32(hash.magnitude % UInt32(offsets.partitions.count)))]?.leader, leader != .none else {
      return nil
    }
    self.stored = stored
    self.coordinator = client.peer(at: NodeAddress(host: NodeSettings.host(leader), port: NodeSettings.clientPort))
    self.topicID = topicID
  }

  /// As `apus group reset-offsets` does.
  func set(_ offset: Int64, _ done: @escaping Done) {
    guard self.stored.isShareGroup else {
      let request: OffsetCommitRequest = .init(
        groupId: self.stored.group, topics: [.init(name: Self.topic, partitions: [.init(committedOffset: offset)])])
      return self.send(request, notAbove: 9) { done($0?.topics.first?.partitions.first?.errorCode) }
    }
    let request: AlterShareGroupOffsetsRequest = .init(
      groupId: self.stored.group, topics: [.init(topicName: Self.topic, partitions: [.init(startOffset: offset)])])
    self.send(request) { done(Self.code($0?.errorCode, $0?.responses.first?.partitions.first?.errorCode)) }
  }

  func deleteOffset(_ done: @escaping Done) {
    guard self.stored.isShareGroup else {
      let request: OffsetDeleteRequest = .init(
        groupId: self.stored.group, topics: [.init(name: Self.topic, partitions: [.init(partitionIndex: 0)])])
      return self.send(request) { done(Self.code($0?.errorCode, $0?.topics.first?.partitions.first?.errorCode)) }
    }
    let request: DeleteShareGroupOffsetsRequest = .init(groupId: self.stored.group, topics: [.init(topicName: Self.topic)])
    self.send(request) { done(Self.code($0?.errorCode, $0?.responses.first?.errorCode)) }
  }

  func deleteGroup(_ done: @escaping Done) {
    self.send(DeleteGroupsRequest(groupsNames: [self.stored.group])) { done($0?.results.first?.errorCode) }
  }

  /// Reports -1 if the group has no offset, and nil after an error.
  func read(_ done: @escaping @Sendable (Int64?) -> Void) {
    guard self.stored.isShareGroup else {
      let request: OffsetFetchRequest = .init(groupId: self.stored.group, topics: [.init(name: Self.topic, partitionIndexes: [0])])
      return self.send(request, notAbove: 7) { response in
        let partition: OffsetFetchResponse.OffsetFetchResponsePartition? = response?.topics.first?.partitions.first
        done(Self.code(response?.errorCode, partition?.errorCode) == ErrorCode.none ? partition?.committedOffset : nil)
      }
    }
    let request: DescribeShareGroupOffsetsRequest = .init(
      groups: [.init(groupId: self.stored.group, topics: [.init(topicName: Self.topic, partitions: [0])])], includeDetails: true)
    self.send(request) { response in
      guard let topic = response?.groups.first?.topics.first, topic.topicId == self.topicID, let partition = topic.partitions.first else {
        return done(nil)
      }
      // Only the details tell missing state from a share coordinator that did not respond.
      let isKnown: Bool = partition.startOffset >= 0 || partition.problem == ApiError.missingShareState.message
      done(isKnown ? partition.startOffset : nil)
    }
  }

  private static func code(_ outer: ErrorCode?, _ inner: ErrorCode?) -> ErrorCode? { outer == ErrorCode.none ? inner : outer }

  private func send<Request: ApiRequest>(
    _ request: Request, notAbove limit: Int16 = .max, _ done: @escaping @Sendable (Request.Response?) -> Void
  ) {
    self.coordinator.call(request, notAbove: limit, timeout: .milliseconds(1_500)) { done(try? $0.get()) }
  }
}
