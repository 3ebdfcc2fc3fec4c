import Base
import Environment
import Metadata
import Model
import Peers
import Synchronization
import Wire

/// Tells the controller in which log directory a replica lies, where it does not know it or knows another (AssignReplicasToDirs, KIP-858):
/// by that it finds out whose leaders have to go when a directory fails.
final class DirectoryAssignments: Sendable {
  private struct State: Sendable {
    /// What is to be told.
    var wanted: [TopicIDPartition: KafkaUUID] = [:]
    /// What the last request has told, until the next one is made.
    var sent: Set<TopicIDPartition> = []
    /// Moves of whole logs that the controller has not confirmed.
    var moves: [TopicIDPartition: (from: KafkaUUID, to: KafkaUUID)] = [:]
    /// Refills that the controller has not confirmed.
    var refills: Set<TopicIDPartition> = []
    var generations: [DirectoryGeneration] = []
    /// Called when nothing is left to send.
    var waiters: [@Sendable () -> Void] = []
    /// Requests that got no response.
    var lostCopies: Int32 = 0
    var isScheduled: Bool = false
    var isUnderWay = false
    var isClosed = false
  }
  /// In one request.
  private static var partitionCountMax: Int { 2_000 }
  private static var timeout: Duration { .seconds(10) }
  private static var retryInterval: Duration { .seconds(1) }

  private let node: NodeID
  private let environment: any Environment
  private let channel: any ControllerChannel
  private let epoch: @Sendable () -> BrokerEpoch
  private let state = Mutex(State())

  /// - Parameter epoch: of the broker's present registration.
  init(node: NodeID, environment: any Environment, channel: any ControllerChannel, epoch: @escaping @Sendable () -> BrokerEpoch) {
    (self.node, self.environment, self.channel, self.epoch) = (node, environment, channel, epoch)
  }

  func tell(_ partition: TopicIDPartition, isIn directory: KafkaUUID) {
    if self.environment.makes(.hidesReplicaDirectories) { return }
    let mustBegin = self.state.withLock { state in
      state.wanted[partition] = directory
      if directory == .lostDirectory { state.moves[partition] = nil }
      return !state.isUnderWay && !state.isClosed && !exchange(&state.isScheduled, with: true)
    }
    // Behind what else comes in this turn, so that it goes out together.
    if mustBegin { _ = self.environment.schedule(after: .milliseconds(10)) { self.begin() } }
  }

  /// If `from` fails before the controller knows of the move, it would otherwise take the replica for an empty one.
  func noteMove(of partition: TopicIDPartition, from: KafkaUUID, to: KafkaUUID) { self.state.withLock { $0.moves[partition] = (from, to) } }

  /// Whether the controller may have an earlier directory. A report names one move, so the next one has to wait.
  func isPending(_ partition: TopicIDPartition) -> Bool {
    self.state.withLock { $0.wanted[partition] != nil || $0.sent.contains(partition) }
  }

  /// The replica's next directory is that of a refill whose source has synced.
  func noteRefill(of partition: TopicIDPartition) { self.state.withLock { _ = $0.refills.insert(partition) } }

  /// Calls `done` once the controller has these generations and all earlier assignments.
  func report(_ generations: [DirectoryGeneration], done: (@Sendable () -> Void)? = nil) {
    self.state.withLock { state in
      if !self.environment.makes(.hidesDirectoryGenerations) { state.generations = generations }
      if let done { state.waiters.append(done) }
    }
    self.begin()
  }

  private func begin() {
    let isUnderWay = self.state.withLock { state in
      state.isScheduled = false
      return exchange(&state.isUnderWay, with: true)
    }
    if !isUnderWay { self.send() }
  }

  func close() { self.state.withLock { $0.isClosed = true } }

  private func noteLoss(_ request: inout AssignReplicasToDirsRequest) {
    let count: Int32 = request.lostCopies + 1
    request.lostCopies = count
    self.state.withLock { $0.lostCopies = count }
  }

  private func send() {
    var waiters: [@Sendable () -> Void] = []
    let (chosen, generations) = self.state.withLock { state -> ([(key: TopicIDPartition, value: KafkaUUID)], [DirectoryGeneration]) in
      let all = state.wanted.ordered { $0.key < $1.key }
      let chosen = state.isClosed ? [] : Array(all.prefix(Self.partitionCountMax))
      for (partition, _) in chosen { state.wanted[partition] = nil }
      state.sent = Set(chosen.map(\.key))
      let generations = state.isClosed ? [] : exchange(&state.generations, with: [])
      state.isUnderWay = !chosen.isEmpty || !generations.isEmpty
      if !state.isUnderWay, !state.isClosed { waiters = exchange(&state.waiters, with: []) }
      return (chosen, generations)
    }
    for waiter in waiters { waiter() }
    if chosen.isEmpty, generations.isEmpty { return }
    var request = AssignReplicasToDirsRequest(brokerId: self.node.rawValue, brokerEpoch: self.epoch().rawValue)
    request.logDirGenerations = generations.map { .init(id: $0.directory, generation: $0.generation) }
    request.lostCopies = self.state.withLock { $0.lostCopies }
    let moves: [TopicIDPartition: (from: KafkaUUID, to: KafkaUUID)] = self.state.withLock { $0.moves }
    for (partition, directory) in chosen {
      let index = request.directories.firstIndex { $0.id == directory } ?? request.directories.count
      if index == request.directories.count { request.directories.append(.init(id: directory)) }
      if request.directories[index].topics.last?.topicId != partition.topicID {
        request.directories[index].topics.append(.init(topicId: partition.topicID))
      }
      let move: (from: KafkaUUID, to: KafkaUUID)? = moves[partition]
      request.directories[index].topics[request.directories[index].topics.count - 1].partitions.append(
        .init(
          partitionIndex: partition.partition.rawValue, movedFrom: move.flatMap { $0.to == directory ? $0.from : nil } ?? .zero,
          isRefill: self.state.withLock { $0.refills.contains(partition) }))
    }
    RepeatedCall(
      request, timeout: Self.timeout, channel: self.channel, environment: self.environment,
      isUndecided: { $0.errorCode == .notController }, noteLoss: { self.noteLoss(&$0) }
    ) { result in
      switch result {
      // A Kafka controller at an old metadata version tracks no directories.
      case .success(let response) where response.errorCode == .none || response.errorCode == .unsupportedVersion:
        self.state.withLock { state in
          for (partition, directory) in chosen {
            if let move = state.moves[partition], move.to == directory, move.from == moves[partition]?.from { state.moves[partition] = nil }
          }
          for (partition, directory) in chosen where directory != .lostDirectory { state.refills.remove(partition) }
        }
        return self.send()
      case .failure(let error) where error.code == .unsupportedVersion: return self.send()
      case .success, .failure: break
      }
      // The registration may be about to be another: what was to be told is so still.
      self.state.withLock { state in
        for (partition, directory) in chosen where state.wanted[partition] == nil { state.wanted[partition] = directory }
        if state.generations.isEmpty { state.generations = generations }
      }
      _ = self.environment.schedule(after: Self.retryInterval) { self.send() }
    }.start()
  }
}
