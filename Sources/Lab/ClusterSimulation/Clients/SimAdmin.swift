import Base
import ConfigCore
import Model
import Peers
import Synchronization
import VirtualWorld
import Wire

/// Creates the topics of a run, and does what operators do while it goes on.
final class SimAdmin: Sendable {
  let client: SimClient
  let topics: [SimulationPlan.Topic]
  let beginsStatic: Bool
  let metadata: MetadataCheck
  let remote: RemoteLogCheck?
  /// Topics that are not there yet.
  private let missing: Mutex<[String]>
  /// Topics that no client uses.
  let side = Mutex(Side())
  struct Side: Sendable {
    var made = 0
    var names: [String] = []
  }

  /// - Parameter beginsStatic: voters cannot be changed before `kraft.version` is raised.
  init(_ client: SimClient, _ topics: [SimulationPlan.Topic], beginsStatic: Bool, _ metadata: MetadataCheck, _ remote: RemoteLogCheck?) {
    self.client = client
    self.beginsStatic = beginsStatic
    self.metadata = metadata
    self.remote = remote
    self.topics = topics
    self.missing = Mutex(topics.map(\.name))
  }

  var isReady: Bool { self.missing.withLock { $0.isEmpty } }

  func start() { self.create() }

  private func create() {
    let missing = self.missing.withLock { $0 }
    if missing.isEmpty { return }
    let request = CreateTopicsRequest(
      topics: self.topics.filter { missing.contains($0.name) }.map { topic in
        var created = CreateTopicsRequest.CreatableTopic(
          name: topic.name, numPartitions: topic.partitionCount, replicationFactor: topic.replicationFactor,
          configs: [
            .init(name: Keys.topic.minInSyncReplicas.name, value: "\(topic.minInSyncReplicas)"),
            .init(name: Keys.topic.flushPolicy.name, value: topic.flushPolicy),
            .init(name: Keys.topic.segmentBytes.name, value: "\(topic.segmentBytes)"),
            .init(name: Keys.topic.retentionMs.name, value: "\(topic.retentionMilliseconds ?? -1)"),
            .init(name: Keys.topic.uncleanLeaderElectionEnable.name, value: "\(topic.isUnclean)"),
          ])
        if let limit = topic.retentionBytes { created.configs.append(.init(name: Keys.topic.retentionBytes.name, value: "\(limit)")) }
        created.configs += topic.tiering?.configs ?? []
        if topic.ignoresRacks { created.configs.append(.init(name: Keys.topic.minInSyncRacks.name, value: "1")) }
        if topic.isAdopted { created.configs = AdoptionPlan.topicConfigs(created.configs) }
        return created
      }, timeoutMs: 1_000 + Int32(self.client.extraTimeout.wholeMilliseconds))
    self.client.anyPeer().call(request, timeout: .seconds(2) + self.client.extraTimeout) { result in
      if case .success(let response) = result {
        for topic in response.topics {
          switch topic.errorCode {
          case .none, .topicAlreadyExists:
            self.client.board.count(.topicCreated)
            self.metadata.created(topic.name)
            self.missing.withLock { $0.removeAll { $0 == topic.name } }
          // Not enough nodes have come up yet, or the one that was asked has no controller to ask.
          case .invalidReplicationFactor, .notController, .requestTimedOut, .kafkaStorageError, .brokerNotAvailable: break
          default: self.client.board.violate(.process, "topic \(topic.name) rejected: \(topic.errorCode) \(topic.errorMessage ?? "")")
          }
        }
      }
      _ = self.client.environment.schedule(after: .milliseconds(self.client.random(20...150))) { self.create() }
    }
  }
}
