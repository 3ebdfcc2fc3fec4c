import AccessControl
import Base
import Model
import Wire

/// Keeps a member in its share group. It has its own connections, so that a heartbeat never waits behind a fetch.
final class ShareMembership: Sendable {
  let cluster: ClusterClient
  private let group: String
  private let member: String
  private let topics: [String]

  init(_ cluster: ClusterClient, group: String, member: String, topics: [String]) {
    (self.cluster, self.group, self.member, self.topics) = (cluster, group, member, topics)
  }

  /// Sends heartbeats, and reports the assignment or error of each, until the task is cancelled or an error is not retriable.
  func run(_ report: (Result<[TopicIDPartition], KafkaError>) -> Void) async {
    var epoch: Int32 = 0
    var assignment: [TopicIDPartition] = []
    var pause: Duration = .milliseconds(25)
    repeat {
      do throws(KafkaError) {
        let response: ShareGroupHeartbeatResponse = try await self.heartbeat(epoch: epoch)
        (epoch, assignment) = (response.memberEpoch, Self.assignment(in: response) ?? assignment)
        report(.success(assignment))
        let interval: Duration = .milliseconds(max(10, response.heartbeatIntervalMs))
        // A new group has partitions to assign a moment after its first heartbeat.
        pause = assignment.isEmpty ? ExponentialBackoff.doubled(pause, upTo: interval) : interval
      } catch {
        pause = self.cluster.configuration.retryBackoff
        if epoch != 0, error.code == .unknownMemberId || error.code == .fencedMemberEpoch || error.code == .groupIdNotFound {
          epoch = 0
          continue
        }
        report(.failure(error))
        if !error.isRetriable { return }
      }
    } while (try? await Task.sleep(for: pause)) != nil
  }

  /// If this fails, the member's session expires.
  func leave() async { _ = try? await self.heartbeat(epoch: -1) }

  /// Always names the topics. The coordinator then repeats the assignment, so a lost response does no harm.
  private func heartbeat(epoch: Int32) async throws(KafkaError) -> ShareGroupHeartbeatResponse {
    try await self.cluster.withCoordinator(of: self.group, "heartbeat to group", needs: .read) { node throws(KafkaError) in
      let request: ShareGroupHeartbeatRequest = ShareGroupHeartbeatRequest(
        groupId: self.group, memberId: self.member, memberEpoch: epoch, rackId: self.cluster.configuration.rack,
        subscribedTopicNames: epoch < 0 ? nil : self.topics)
      let response: ShareGroupHeartbeatResponse = try await self.cluster.send(request, to: .node(node))
      if response.errorCode == .none { return response }
      throw KafkaError(response.errorCode, response.errorMessage, about: "share group \(self.group)", needs: .read)
    }
  }

  private static func assignment(in response: ShareGroupHeartbeatResponse) -> [TopicIDPartition]? {
    guard let topics = response.assignment?.topicPartitions else { return nil }
    var result: [TopicIDPartition] = []
    for topic in topics { for number in topic.partitions { result.append(TopicIDPartition(topic.topicId, PartitionID(number))) } }
    return result
  }
}
