import Base
import Environment
import Model
import NIOCore
import Peers
import Synchronization
import VirtualWorld
import Wire

/// A member of a consumer group: joins, takes and gives up partitions as it is told, and commits an offset of each now and then. It reads
/// nothing: what matters is what its coordinator says.
final class SimMember: Sendable {
  enum Kind: Sendable {
    /// Members that assign, as something else than consumers.
    case classic
    case consumer
    /// Consumers that leave now and then, and come back with the other protocol.
    case either
  }

  private struct State: Sendable {
    var coordinator: NodeAddress?
    /// Changes with each life of the member.
    var id = ""
    var isClassic: Bool
    var epoch: Int32 = 0
    var owned: Set<TopicPartition> = []
    /// Commits that have not been answered: nothing is given up before.
    var openCommits = 0
    var isStopped = false
    var heartbeats: HeartbeatCheck = HeartbeatCheck()
    /// What the coordinator has confirmed to have heard; nil: the next heartbeat lists the partitions in any case.
    var reported: Set<TopicPartition>?
  }

  private let client: SimClient
  private let book: GroupBook
  private let kind: Kind
  /// Milliseconds that pass between two commits, besides those that always do.
  private let restMax: Int64
  private let state: Mutex<State>
  private var group: String { self.book.group }

  init(_ client: SimClient, _ book: GroupBook, _ kind: Kind, restMax: Int64) {
    (self.client, self.book, self.kind, self.restMax) = (client, book, kind, restMax)
    self.state = Mutex(State(isClassic: kind != .consumer))
  }

  func start() {
    self.client.start {}
    self.plan(after: self.client.random(0...500)) { self.turn() }
    self.plan(after: self.client.random(200...700)) { self.commit() }
  }

  func stop() { self.state.withLock { $0.isStopped = true } }

  private func plan(after milliseconds: Int64, _ body: @escaping @Sendable () -> Void) {
    _ = self.client.environment.schedule(after: .milliseconds(milliseconds)) {
      if !self.state.withLock({ $0.isStopped }) { body() }
    }
  }

  /// What is next: a coordinator, a place in the group, or a heartbeat.
  private func turn() {
    guard let coordinator = self.state.withLock({ $0.coordinator }) else { return self.findCoordinator() }
    let peer = self.client.peer(at: coordinator)
    let state = self.state.withLock { $0 }
    if self.kind == .either, state.epoch > 0, state.openCommits == 0, self.client.random(0...60) == 0 { return self.change(peer, state) }
    if !state.isClassic { return self.heartbeat(peer) }
    if state.epoch > 0 { self.classicHeartbeat(peer) } else { self.join(peer) }
  }

  private func again(after range: ClosedRange<Int64> = 100...300) { self.plan(after: self.client.random(range)) { self.turn() } }

  private func findCoordinator() {
    let request = FindCoordinatorRequest(key: self.group, coordinatorKeys: [self.group])
    self.client.anyPeer().call(request, timeout: .seconds(2)) { result in
      if case .success(let response) = result, let found = response.coordinators.first, found.errorCode == .none {
        self.state.withLock { $0.coordinator = NodeAddress(host: found.host, port: UInt16(clamping: found.port)) }
        return self.turn()
      }
      self.again()
    }
  }

  /// Looks elsewhere, or begins anew, as the error demands.
  private func failed(_ error: ErrorCode?) {
    switch error {
    case nil, .notCoordinator, .coordinatorNotAvailable: self.state.withLock { $0.coordinator = nil }
    case .coordinatorLoadInProgress, .rebalanceInProgress: break
    case .illegalGeneration, .fencedMemberEpoch: self.beginAnew(keeping: true)
    // The last: the group has become a classic one while this member was out.
    case .unknownMemberId, .groupIdNotFound: self.beginAnew(keeping: false)
    case let code?: self.client.board.violate(.process, "a valid request of \(self.client.name) was rejected with \(code)")
    }
    self.again()
  }

  /// Real clients retry some errors only for some requests.
  private func check(_ error: ErrorCode, isNot fatal: ErrorCode, in request: String) {
    if error == fatal { self.client.board.violate(.process, "\(request) of \(self.client.name) got \(error), which clients do not retry") }
  }

  private func beginAnew(keeping keepsID: Bool) {
    let id = self.state.withLock { state in
      defer { (state.epoch, state.owned, state.reported) = (0, [], nil) }
      defer { if !keepsID { (state.id, state.heartbeats) = ("", HeartbeatCheck()) } }
      return state.id
    }
    self.book.forget(id)
  }

  private func take(_ partitions: Set<TopicPartition>, in epoch: Int32) {
    let id = self.state.withLock { state in
      (state.epoch, state.owned) = (epoch, partitions)
      return state.id
    }
    self.book.assigned(partitions, in: epoch, to: id)
  }

  /// Leaves, and comes back as somebody else.
  private func change(_ peer: Peer, _ state: State) {
    self.beginAnew(keeping: false)
    self.state.withLock { $0.isClassic.toggle() }
    if state.isClassic {
      let leaving = LeaveGroupRequest(groupId: self.group, memberId: state.id, members: [.init(memberId: state.id)])
      peer.call(leaving, timeout: .seconds(2)) { _ in self.again() }
    } else {
      let leaving = ConsumerGroupHeartbeatRequest(groupId: self.group, memberId: state.id, memberEpoch: -1)
      peer.call(leaving, timeout: .seconds(2)) { _ in self.again() }
    }
  }

  // MARK: The coordinator assigns

  private func heartbeat(_ peer: Peer) {
    let state = self.state.withLock { state in
      if state.id.isEmpty { state.id = "\(self.client.name)-\(self.client.random(0...1 << 40))" }
      return state
    }
    // What was committed has to arrive before somebody else commits.
    if state.openCommits > 0 { return self.again(after: 10...50) }
    let view = self.client.view
    var request = ConsumerGroupHeartbeatRequest(groupId: self.group, memberId: state.id, memberEpoch: state.epoch)
    request.topicPartitions = Set(state.owned.map(\.topic)).sorted().compactMap { topic in
      guard let id = view.topics[topic]?.id else { return nil }
      return .init(topicId: id, partitions: state.owned.filter { $0.topic == topic }.map(\.partition.rawValue).sorted())
    }
    if state.reported == state.owned { request.topicPartitions = nil }
    if state.epoch == 0 {
      request.rebalanceTimeoutMs = 5_000
      request.subscribedTopicNames = Set(self.book.partitions.map(\.topic)).sorted()
    }
    let listsPartitions: Bool = request.topicPartitions != nil
    peer.call(request, timeout: .seconds(2)) { result in
      guard case .success(let response) = result else {
        self.state.withLock { $0.heartbeats.noteUnanswered(listedPartitions: listsPartitions) }
        return self.retryHeartbeat(after: nil)
      }
      var partitions = self.state.withLock { $0.owned }
      if let assignment = response.assignment {
        let names = self.client.view
        partitions = Set(assignment.topicPartitions.flatMap { topic in
          topic.partitions.compactMap { number in names.name(of: topic.topicId).map { TopicPartition($0, PartitionID(number)) } }
        })
      }
      let isChanged: Bool = partitions != state.owned
      let violation: String? = self.state.withLock { $0.heartbeats.check(response) }
      if let violation { self.client.board.violate(.lostResponses, "\(state.id) of \(self.group) in epoch \(state.epoch) \(violation)") }
      guard response.errorCode == .none else { return self.retryHeartbeat(after: response.errorCode) }
      // Mostly those responses are dropped that change something.
      if self.client.random(isChanged || response.memberEpoch != state.epoch ? 0...2 : 0...30) == 0 {
        self.client.board.count(.heartbeatDropped)
        self.state.withLock { $0.heartbeats.noteDropped(isChanged: isChanged) }
        return self.retryHeartbeat(after: ErrorCode.none)
      }
      self.state.withLock { $0.reported = state.owned }
      self.take(partitions, in: response.memberEpoch)
      self.again()
    }
  }

  /// Java lists its partitions after any failure. librdkafka repeats a request that timed out as it was.
  ///
  /// - Parameter error: nil if no response came, and `none` if the response was dropped.
  private func retryHeartbeat(after error: ErrorCode?) {
    if self.client.random(0...1) == 0 { self.state.withLock { $0.reported = nil } }
    if error == ErrorCode.none { self.again(after: 20...200) } else { self.failed(error) }
  }

  // MARK: The members assign

  private var protocolType: String { self.kind == .classic ? "simulation" : "consumer" }

  private func join(_ peer: Peer) {
    let id = self.state.withLock { $0.id }
    let metadata = self.kind == .classic ? ByteBuffer() : ConsumerProtocol.subscription(to: Set(self.book.partitions.map(\.topic)).sorted())
    let request = JoinGroupRequest(
      groupId: self.group, sessionTimeoutMs: 2_000, rebalanceTimeoutMs: 3_000, memberId: id, protocolType: self.protocolType,
      protocols: [.init(name: "in turn", metadata: metadata)])
    peer.call(request, timeout: .seconds(8)) { result in
      guard case .success(let response) = result else { return self.failed(nil) }
      if response.errorCode == .memberIdRequired {
        self.state.withLock { $0.id = response.memberId }
        return self.turn()
      }
      guard response.errorCode == .none else { return self.failed(response.errorCode) }
      self.sync(peer, response)
    }
  }

  private func sync(_ peer: Peer, _ joined: JoinGroupResponse) {
    var request = SyncGroupRequest(
      groupId: self.group, generationId: joined.generationId, memberId: joined.memberId, protocolType: self.protocolType,
      protocolName: joined.protocolName)
    // The leader gives everybody a partition in turn.
    let members = joined.members.map(\.memberId).sorted()
    request.assignments = members.enumerated().map { place, member in
      let places = self.book.partitions.indices.filter { $0 % members.count == place }
      return .init(memberId: member, assignment: ConsumerProtocol.assignment(of: places.map { self.book.partitions[$0] }))
    }
    peer.call(request, timeout: .seconds(5)) { result in
      guard case .success(let response) = result else { return self.failed(nil) }
      self.check(response.errorCode, isNot: .coordinatorLoadInProgress, in: "SyncGroup")
      guard response.errorCode == .none else { return self.failed(response.errorCode) }
      self.take(ConsumerProtocol.partitions(in: response.assignment), in: joined.generationId)
      self.again()
    }
  }

  private func classicHeartbeat(_ peer: Peer) {
    let state = self.state.withLock { $0 }
    if state.openCommits > 0 { return self.again(after: 10...50) }
    peer.call(HeartbeatRequest(groupId: self.group, generationId: state.epoch, memberId: state.id), timeout: .seconds(2)) { result in
      guard case .success(let response) = result else { return self.failed(nil) }
      self.check(response.errorCode, isNot: .coordinatorLoadInProgress, in: "Heartbeat")
      if response.errorCode == .none { return self.again() }
      // It gives up everything before it joins again.
      if response.errorCode == .rebalanceInProgress { self.beginAnew(keeping: true) }
      self.failed(response.errorCode)
    }
  }

  // MARK: Offsets

  /// Asks how far the group has read one of its partitions, and commits a greater offset.
  private func commit() {
    defer { self.plan(after: self.client.random(100...600 + self.restMax)) { self.commit() } }
    let state = self.state.withLock { $0 }
    guard let address = state.coordinator, state.epoch > 0, let partition = state.owned.sorted().randomElement(using: self.client)
    else { return }
    let peer = self.client.peer(at: address)
    let floor = self.book.floor(partition)
    let asked = OffsetFetchRequest.OffsetFetchRequestTopics(
      name: partition.topic, topicId: self.client.view.topics[partition.topic]?.id ?? .zero,
      partitionIndexes: [partition.partition.rawValue])
    peer.call(OffsetFetchRequest(groups: [.init(groupId: self.group, topics: [asked])]), timeout: .seconds(2)) { result in
      guard case .success(let response) = result, let group = response.groups.first else { return }
      self.check(group.errorCode, isNot: .coordinatorNotAvailable, in: "OffsetFetch")
      guard group.errorCode == .none, let answer = group.topics.first?.partitions.first, answer.errorCode == .none else { return }
      self.book.fetched(partition, answer.committedOffset, floor: floor)
    }
    self.state.withLock { $0.openCommits += 1 }
    let offset = self.book.next(partition)
    let request = OffsetCommitRequest(
      groupId: self.group, generationIdOrMemberEpoch: state.epoch, memberId: state.id,
      topics: [
        .init(
          name: partition.topic, topicId: self.client.view.topics[partition.topic]?.id ?? .zero,
          partitions: [.init(partitionIndex: partition.partition.rawValue, committedOffset: offset)])
      ])
    peer.call(request, timeout: .seconds(2)) { result in
      self.state.withLock { $0.openCommits -= 1 }
      guard case .success(let response) = result, let answer = response.topics.first?.partitions.first else {
        return self.book.isDoubtful(partition, offset, in: state.epoch)
      }
      switch answer.errorCode {
      case .none: self.book.committed(partition, offset, in: state.epoch)
      // Written, perhaps, and then the coordinator was another.
      case .notCoordinator, .coordinatorNotAvailable: self.book.isDoubtful(partition, offset, in: state.epoch)
      default: break
      }
    }
  }
}

extension Array {
  /// One of them, as the client's own generator has it.
  fileprivate func randomElement(using client: SimClient) -> Element? {
    self.isEmpty ? nil : self[Int(client.random(0...Int64(self.count - 1)))]
  }
}
