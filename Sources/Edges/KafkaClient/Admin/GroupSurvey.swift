import Model
import Wire

/// Reads the members and committed offsets of all groups, with a few requests to each coordinator.
package struct GroupSurvey: Sendable {
  package struct Group: Sendable {
    package let listing: GroupListing
    /// Nil for a share group, and if the group could not be described.
    package fileprivate(set) var memberCount: Int?
    package fileprivate(set) var assigned: [TopicPartition] = []
    package fileprivate(set) var committed: [TopicPartition: Int64] = [:]
    /// Why `committed` is missing.
    package fileprivate(set) var error: KafkaError?

    package var isShareGroup: Bool { self.listing.type.lowercased() == "share" }
  }

  private static let groupsPerRequest: Int = 200

  /// By name.
  package let groups: [Group]
  /// Of all topics.
  package let metadata: ClusterMetadata

  package init(_ admin: KafkaAdmin) async throws(KafkaError) {
    let metadata: ClusterMetadata = try await admin.refresh(nil)
    let groups: [Group] = try await admin.onEveryBroker("list groups") { node throws(KafkaError) in
      let all: [Group] = try await admin.groups(on: node).map { Group(listing: $0) }
      var (done, rest): ([Group], ArraySlice<Group>) = (all.filter { $0.isShareGroup }, all.filter { !$0.isShareGroup }[...])
      while !rest.isEmpty {
        var chunk: Chunk = Chunk(Array(rest.prefix(Self.groupsPerRequest)), node: node, admin: admin)
        try await chunk.readMembers()
        try await chunk.readOffsets()
        done += chunk.groups
        rest = rest.dropFirst(Self.groupsPerRequest)
      }
      return done
    }
    (self.groups, self.metadata) = (groups.sorted { $0.listing.name < $1.listing.name }, metadata)
  }

  private struct Chunk {
    private(set) var groups: [Group]
    /// By the bytes of the name, because different group IDs can be equal as strings.
    private let places: [[UInt8]: Int]
    private let node: Int32
    private let admin: KafkaAdmin

    init(_ groups: [Group], node: Int32, admin: KafkaAdmin) {
      (self.groups, self.node, self.admin) = (groups, node, admin)
      self.places = Dictionary(groups.enumerated().map { (Array($1.listing.name.utf8), $0) }) { $1 }
    }

    mutating func readMembers() async throws(KafkaError) {
      let modern: [String] = self.groups.filter { $0.listing.type.lowercased() == "consumer" }.map { $0.listing.name }
      let classic: [String] = self.groups.filter { ["", "classic"].contains($0.listing.type.lowercased()) }.map { $0.listing.name }
      if !modern.isEmpty {
        for group in try await self.admin.cluster.send(ConsumerGroupDescribeRequest(groupIds: modern), to: .node(self.node)).groups {
          guard group.errorCode == .none, let place = self.places[Array(group.groupId.utf8)] else { continue }
          self.groups[place].memberCount = group.members.count
          self.groups[place].assigned = group.members.flatMap { $0.assignment.topicPartitions }.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
          }
        }
      }
      if classic.isEmpty { return }
      for group in try await self.admin.cluster.send(DescribeGroupsRequest(groups: classic), to: .node(self.node)).groups {
        guard group.errorCode == .none, let place = self.places[Array(group.groupId.utf8)] else { continue }
        self.groups[place].memberCount = group.members.count
        guard group.protocolType == "consumer" else { continue }
        self.groups[place].assigned = group.members.flatMap { KafkaAdmin.partitions(inAssignment: $0.memberAssignment) }
      }
    }

    mutating func readOffsets() async throws(KafkaError) {
      let request: OffsetFetchRequest = OffsetFetchRequest(
        groupId: self.groups[0].listing.name, topics: nil, groups: self.groups.map { .init(groupId: $0.listing.name, topics: nil) })
      var missing: Set<Int> = Set(self.groups.indices)
      // Later versions lack the names of topics.
      for group in try await self.admin.cluster.send(request, to: .node(self.node), notAbove: 9).groups {
        guard let place = self.places[Array(group.groupId.utf8)] else { continue }
        missing.remove(place)
        if group.errorCode != .none {
          self.groups[place].error = KafkaError(group.errorCode, about: "group \(group.groupId)", needs: .describe)
        }
        if let error = self.groups[place].error, error.isRetriable { throw error }
        for topic in group.topics {
          for partition in topic.partitions where partition.committedOffset >= 0 {
            self.groups[place].committed[TopicPartition(topic: topic.name, partition: partition.partitionIndex)] = partition.committedOffset
          }
        }
      }
      // Before Kafka 3.0, a request has one group.
      for place in missing {
        do throws(KafkaError) {
          self.groups[place].committed = try await self.admin.groupOffsets(self.groups[place].listing.name).mapValues { $0.offset }
        } catch {
          if error.isRetriable { throw error }
          self.groups[place].error = error
        }
      }
    }
  }
}
