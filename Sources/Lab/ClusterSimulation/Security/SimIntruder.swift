import Model
import Peers
import VirtualWorld
import Wire

/// A user without any ACL. None of its requests may succeed, whether the broker serves or forwards them.
struct SimIntruder: Sendable {
  static let user: String = "intruder"
  /// What it tries to create for itself.
  static let items: [SecurityItem] = SecurityItem.Kind.allCases.map { SecurityItem(kind: $0, user: Self.user) }

  let client: SimClient
  let topic: String

  /// Sends one random request to the next broker.
  func attempt(topicID: KafkaUUID) {
    let (peer, timeout) = (self.client.anyPeer(), Duration.seconds(3) + self.client.extraTimeout)
    switch self.client.random(0...6) {
    case 0:
      let request = CreateTopicsRequest(topics: [.init(name: Self.user, numPartitions: 1, replicationFactor: 1)], timeoutMs: 2_000)
      peer.call(request, timeout: timeout) { self.check("create a topic", try? $0.get().topics.first?.errorCode) }
    case 1:
      let request = DeleteTopicsRequest(topics: [.init(name: self.topic)], timeoutMs: 2_000)
      peer.call(request, timeout: timeout) { self.check("delete a topic", try? $0.get().responses.first?.errorCode) }
    case 2:
      peer.call(MetadataRequest(topics: [.init(name: self.topic)]), timeout: timeout) {
        self.check("describe a topic", try? $0.get().topics.first?.errorCode)
      }
    case 3, 4:
      var request = FetchRequest(topics: [.init(topicId: topicID, partitions: [.init(partition: 0, fetchOffset: 0, partitionMaxBytes: 1)])])
      if self.client.random(0...1) == 0 { request.replicaState.replicaId = Int32(self.client.random(1...3)) }
      peer.call(request, timeout: timeout) { self.check("fetch", try? $0.get().responses.first?.partitions.first?.errorCode) }
    default:
      let item = Self.items[Int(self.client.random(0...Int64(Self.items.count - 1)))]
      item.send(removing: false, to: peer, timeout: timeout) { self.check("create \(item)", $0) }
    }
  }

  private func check(_ action: String, _ code: ErrorCode?) {
    if code == .topicAuthorizationFailed || code == .clusterAuthorizationFailed { self.client.board.count(.accessDenied) }
    if code == ErrorCode.none { self.client.board.violate(.authorization, "a user without rights could \(action)") }
  }
}
