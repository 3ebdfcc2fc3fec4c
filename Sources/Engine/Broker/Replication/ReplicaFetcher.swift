import Base
import Environment
import LogCore
import Metadata
import Model
import NIOCore
import Peers
import Replication
import Synchronization
import Wire

/// Fetches from one broker: drives `ReplicaFetcherMachine` over a connection of its own.
///
/// Every call may come from any thread. Answers are taken to the partitions on the network's thread, and their records appended there.
final class ReplicaFetcher: Expirable {
  private typealias Machine = ReplicaFetcherMachine<TopicIDPartition>
  private struct State: Sendable {
    var machine: Machine
    var partitions: [TopicIDPartition: Partition] = [:]
    /// Empty between steps, and kept for its storage.
    var effects: [Machine.Effect] = []
    /// Responses that are being appended. What their partitions ask for goes out together afterwards.
    var appendingCount: Int = 0
    /// Nil while the leader's address is not known.
    var peer: Peer?
    var place: LeaderPlace? { didSet { self.hasPlace = self.place != nil } }
    /// Every step asks, and a comparison of `place` would copy it.
    var hasPlace: Bool = false
    /// For as long as partitions ask there where the leader's logs begin and end.
    var offsetPeers: [LeaderPlace: (peer: Peer, userCount: Int)] = [:]
    var brokerEpoch: BrokerEpoch
    var outbox: [Replication.FetchPlan<TopicIDPartition>] = []
    var isSending = false
    /// When the last request went out.
    var sentAt = Instant.origin
    var armedFor: Instant?
    var outage: LeaderOutage?
    var isClosed = false
  }

  let leader: NodeID
  let index: Int
  private let owner: ReplicaFetchers
  private let environment: any Environment
  private let settings: ReplicaFetcherSettings
  private let node: NodeID
  private let state: Mutex<State>

  init(leader: NodeID, index: Int, place: LeaderPlace?, brokerEpoch: BrokerEpoch, owner: ReplicaFetchers) {
    self.leader = leader
    self.index = index
    self.owner = owner
    self.environment = owner.environment
    self.settings = owner.settings
    self.node = owner.node
    var settings = Machine.Settings(backoff: owner.settings.backoff, backoffMax: owner.settings.backoffMax, overtakes: true)
    settings.readAheadRequestCost = owner.settings.readAheadRequestCost
    var state = State(machine: Machine(settings: settings, now: owner.environment.now()), brokerEpoch: brokerEpoch)
    state.place = place
    state.machine.leaderIsKafka = place?.isKafka ?? false
    var none: [Machine.Effect] = []
    state.machine.handle(.quotaExceeded(owner.throttle.isExceeded), now: owner.environment.now(), into: &none)
    self.state = Mutex(state)
  }

  /// Takes nothing any more if it has no partitions; `close` has to follow.
  ///
  /// - Returns: whether it has none.
  func retire() -> Bool {
    self.state.withLock { state in
      if state.partitions.isEmpty { state.isClosed = true }
      return state.isClosed
    }
  }

  /// Why there is no connection to the leader. Nil if there is one, or if it was lost only a moment ago.
  var connectionFailure: String? {
    let (outage, place, peer) = self.state.withLock { ($0.partitions.isEmpty ? nil : $0.outage, $0.place, $0.peer) }
    guard let outage, let place, outage.isLasting(at: self.environment.now()), peer?.isConnected != true else { return nil }
    return outage.reason(place.route)
  }

  // MARK: - Inputs

  /// - Returns: false if the fetcher is closed and takes nothing any more.
  func ready(
    _ partition: Partition, _ position: FetchPosition, notBefore: Instant?, isThrottled: Bool, isInTurn: Bool
  ) -> Bool {
    self.step { state in
      state.partitions[partition.key] = partition
      self.handle(.ready(partition.key, position, notBefore: notBefore), &state)
      if isThrottled || state.machine.hasThrottled { self.handle(.throttled(partition.key, isThrottled), &state) }
      if !isInTurn { self.handle(.turnEnded, &state) }
    }
  }

  /// - Parameter partition: only if it is this one's.
  func remove(_ key: TopicIDPartition, of partition: Partition? = nil) {
    self.step { state in
      if let partition, state.partitions[key] !== partition { return }
      state.partitions[key] = nil
      self.handle(.removed(key), &state)
    }
  }

  func throttle(_ key: TopicIDPartition, _ isThrottled: Bool) {
    self.step { state in
      self.handle(.throttled(key, isThrottled), &state)
      self.handle(.turnEnded, &state)
    }
  }

  /// The quota as it is when the machine hears of it: news of it may overtake each other.
  func quotaChanged() {
    self.step { state in
      self.handle(.quotaExceeded(self.owner.throttle.isExceeded), &state)
      self.handle(.turnEnded, &state)
    }
  }

  func turnEnded() { self.step { self.handle(.turnEnded, &$0) } }

  func expire() {
    self.step { state in
      state.armedFor = nil
      self.handle(.timerFired, &state)
    }
  }

  func registered(_ epoch: BrokerEpoch) {
    self.step { state in
      state.brokerEpoch = epoch
      self.handle(.turnEnded, &state)
    }
  }

  /// The leader is reached elsewhere, or is another process than before. A connection to the one before may seem to stand for as long as
  /// nothing is sent on it: a fetch that waits there would be waited for until it times out.
  func move(to place: LeaderPlace?) {
    let old: Peer? = self.state.withLock { state in
      guard place != state.place else { return nil }
      state.place = place
      state.machine.leaderIsKafka = place?.isKafka ?? false
      state.outage = nil
      defer { state.peer = nil }
      return state.peer
    }
    // Its requests fail, and the next go to the new place.
    old?.close()
    self.turnEnded()
  }

  /// This broker was cut off, and is not any more. A request that waits for longer than it should is made anew, on another connection: TCP
  /// would try to send it again after as long as the way was cut.
  func wayIsBack() {
    let old: Peer? = self.state.withLock { state in
      guard self.environment.now() - state.sentAt > self.settings.maxWait * 2 else { return nil }
      defer { state.peer = nil }
      return state.peer
    }
    old?.close()
    self.step { state in
      self.handle(.wayIsBack, &state)
      self.handle(.turnEnded, &state)
    }
  }

  func close() {
    let peer = self.state.withLock { state in
      state.isClosed = true
      defer { state.peer = nil }
      return state.peer
    }
    peer?.close()
  }

  // MARK: - Stepping

  @discardableResult
  private func step(_ body: (inout State) -> Void) -> Bool {
    let (isOpen, mustSend) = self.state.withLock { state in
      if state.isClosed { return (false, false) }
      body(&state)
      if Self.canSend(state), state.appendingCount == 0, let deadline = state.machine.nextDeadline,
        state.armedFor.map({ deadline < $0 }) ?? true
      {
        state.armedFor = deadline
        _ = self.owner.deadlines.add(self, deadline: deadline)
      }
      defer { state.isSending = state.isSending || !state.outbox.isEmpty }
      return (true, !state.isSending && !state.outbox.isEmpty)
    }
    if mustSend { self.sendAll() }
    return isOpen
  }

  /// There is somewhere to send to, and somebody to send as.
  @inline(__always)
  private static func canSend(_ state: State) -> Bool { state.hasPlace && state.brokerEpoch != .unknown }

  private func handle(_ input: Machine.Input, _ state: inout State) {
    switch input {
    case .turnEnded: if !Self.canSend(state) || state.appendingCount > 0 { return }
    case .timerFired: if !Self.canSend(state) { return }
    default: break
    }
    state.machine.handle(input, now: self.environment.now(), into: &state.effects)
    if state.effects.isEmpty { return }
    defer { state.effects.removeAll(keepingCapacity: true) }
    for effect in state.effects {
      switch effect {
      case .send(let plan): state.outbox.append(plan)
      case .sessionLost(let error): self.owner.events.record(.fetchSessionLost(leader: self.leader, error))
      }
    }
  }

  /// Sends in the order in which the machine decided, whichever threads it did so on.
  private func sendAll() {
    while true {
      let next = self.state.withLock { state -> (Peer?, Replication.FetchPlan<TopicIDPartition>, BrokerEpoch)? in
        guard !state.outbox.isEmpty, !state.isClosed else {
          state.outbox.removeAll(keepingCapacity: true)
          state.isSending = false
          return nil
        }
        state.sentAt = self.environment.now()
        return (self.peer(&state), state.outbox.removeFirst(), state.brokerEpoch)
      }
      guard let (peer, plan, epoch) = next else { return }
      guard let peer else {
        self.conclude(plan.number, .failure(.disconnected(.closedHere)))
        continue
      }
      let request = self.request(plan, epoch)
      peer.call(request, timeout: self.settings.timeout) { self.conclude(plan.number, $0) }
    }
  }

  private func peer(_ state: inout State) -> Peer? {
    if let peer = state.peer { return peer }
    guard let route = state.place?.route else { return nil }
    state.outage = state.outage ?? LeaderOutage(start: self.environment.now())
    let name = "broker-\(self.node)-fetcher-\(self.index)"
    let (doubts, leader) = (self.owner.doubts, self.leader)
    let peer = Peer(route.address, fallback: route.fallback, for: .data, clientID: name, environment: self.environment) { _ in
      doubts.connectionEnded(with: leader)
    }
    state.peer = peer
    return peer
  }

  // MARK: - Requests

  private func request(_ plan: Replication.FetchPlan<TopicIDPartition>, _ epoch: BrokerEpoch) -> FetchRequest {
    var request = FetchRequest(
      maxWaitMs: Int32(clamping: self.settings.maxWait.wholeMilliseconds), minBytes: Int32(clamping: self.settings.minBytes),
      maxBytes: Int32(clamping: self.settings.maxBytes), sessionId: plan.sessionID, sessionEpoch: plan.sessionEpoch)
    if let waitMax = plan.waitMax { request.maxWaitMs = min(request.maxWaitMs, Int32(clamping: waitMax.wholeMilliseconds)) }
    request.replicaState = .init(replicaId: self.node.rawValue, replicaEpoch: epoch.rawValue)
    if plan.asksForReadAhead { request.readAheadBytes = Int32(clamping: self.settings.readAheadBytes) }
    var places: [KafkaUUID: Int] = [:]
    for item in plan.positions {
      let position = item.position
      var partition = FetchRequest.FetchPartition(
        partition: item.key.partition.rawValue, currentLeaderEpoch: position.currentLeaderEpoch.rawValue,
        fetchOffset: position.fetchOffset.rawValue, lastFetchedEpoch: position.lastFetchedEpoch.rawValue,
        logStartOffset: position.logStartOffset.rawValue, partitionMaxBytes: Int32(clamping: self.settings.partitionBytesMax))
      partition.isContinuation = position.isContinuation
      partition.syncedOffset = position.syncedOffset?.rawValue ?? -1
      // Most requests name one topic, and need no table.
      if let place = request.topics.first?.topicId == item.key.topicID ? 0 : places[item.key.topicID] {
        request.topics[place].partitions.append(partition)
      } else {
        if !request.topics.isEmpty { places[item.key.topicID] = request.topics.count }
        request.topics.append(.init(topicId: item.key.topicID, partitions: [partition]))
      }
    }
    places.removeAll()
    for key in plan.forgotten {
      if let place = places[key.topicID] {
        request.forgottenTopicsData[place].partitions.append(key.partition.rawValue)
      } else {
        places[key.topicID] = request.forgottenTopicsData.count
        request.forgottenTopicsData.append(.init(topicId: key.topicID, partitions: [key.partition.rawValue]))
      }
    }
    return request
  }

  // MARK: - Answers

  private struct Told: Sendable {
    var partition: Partition
    var position: FetchPosition
    var data: FetchResponse.PartitionData
    var recordByteCount: Int { if case .bytes(let records)? = self.data.records { records.readableBytes } else { 0 } }
  }

  private func conclude(_ number: UInt64, _ result: Result<FetchResponse, PeerError>) {
    guard case .success(let response) = result else {
      self.step { state in
        if case .failure(let error) = result { self.noteFailure(error, &state) }
        self.handle(.failed(number: number), &state)
        self.handle(.turnEnded, &state)
      }
      return
    }
    self.owner.doubts.settled(CollectionOfOne(self.leader))
    var told: [Told] = []
    self.step { state in
      if let outage = state.outage {
        if outage.isLogged { self.owner.events.record(.leaderReachable(self.leader)) }
        state.outage = nil
      }
      guard state.machine.awaits(number) else { return }
      if response.errorCode == .none { told = self.told(response, number, state) }
      var readAhead = ReadAheadResponse<TopicIDPartition>(isGranted: response.grantsReadAhead, hasBacklog: response.hasBacklog)
      for item in told {
        readAhead.recordByteCount += item.recordByteCount
        if item.data.readOffset < 0 { readAhead.stopped.append(item.partition.key) }
      }
      let keys = told.map { $0.partition.key }
      self.handle(
        .answered(number: number, sessionID: response.sessionId, error: response.errorCode, keys: keys, readAhead: readAhead), &state)
      if told.isEmpty { self.handle(.turnEnded, &state) } else { state.appendingCount += 1 }
    }
    if told.isEmpty { return }
    let (syncers, isLarge) = Self.syncers(for: told)
    for syncer in syncers { syncer.beginResponse() }
    // The first partitions of a large response should sync while the others are appended.
    for syncer in syncers where isLarge { syncer.endResponse(from: self.leader) }
    for told in told { FollowerLogWriter(told.partition).answered(told.data, to: told.position) }
    for syncer in syncers where !isLarge { syncer.endResponse(from: self.leader) }
    self.step { state in
      state.appendingCount -= 1
      self.handle(.turnEnded, &state)
    }
  }

  private static func syncers(for told: [Told]) -> (all: [LogDirectorySyncer], isLarge: Bool) {
    var (syncers, byteCount): ([LogDirectorySyncer], Int) = ([], 0)
    for item in told {
      if item.recordByteCount == 0 { continue }
      byteCount += item.recordByteCount
      let syncer = item.partition.surroundings.directory.syncer
      if !syncers.contains(where: { $0 === syncer }) { syncers.append(syncer) }
    }
    return (syncers, byteCount > 256 << 10)
  }

  private func noteFailure(_ error: PeerError, _ state: inout State) {
    guard error != .disconnected(.closedHere), let place = state.place else { return }
    let now = self.environment.now()
    var outage = state.outage ?? LeaderOutage(start: now)
    outage.lastError = error
    if outage.isLasting(at: now), !outage.isLogged {
      outage.isLogged = true
      self.owner.events.record(.leaderUnreachable(self.leader, reason: outage.reason(place.route)))
    }
    state.outage = outage
  }

  private func told(_ response: FetchResponse, _ number: UInt64, _ state: State) -> [Told] {
    var told: [Told] = []
    for topic in response.responses {
      for data in topic.partitions {
        let key = TopicIDPartition(topic.topicId, PartitionID(data.partitionIndex))
        guard let partition = state.partitions[key], let position = state.machine.position(of: key, in: number) else { continue }
        told.append(Told(partition: partition, position: position, data: data))
      }
    }
    return told
  }

  // MARK: - Where the leader's log begins and ends

  /// Over a connection of its own, for on the other a fetch may wait for long. All who ask at a time share it: on a new disk that is
  /// every partition of which retention has taken something.
  func askOffsets(for partition: Partition, _ epoch: LeaderEpoch) {
    guard let place = self.state.withLock({ $0.isClosed ? nil : $0.place }) else {
      return partition.leaderOffsetsLearned(Self.offsets(epoch, .networkException))
    }
    let address = self.state.withLock { $0.peer }?.currentAddress ?? place.route.address
    let peer = self.state.withLock { state -> Peer in
      let known = state.offsetPeers[place]
      let peer = known?.peer ?? Peer(address, for: .data, clientID: "broker-\(self.node)-offsets", environment: self.environment)
      state.offsetPeers[place] = (peer, (known?.userCount ?? 0) + 1)
      return peer
    }
    self.ask(-2, partition, epoch, peer) { earliest in
      guard case .success(let start) = earliest else {
        self.releaseOffsetPeer(at: place)
        return partition.leaderOffsetsLearned(Self.offsets(epoch, earliest.code))
      }
      self.ask(-1, partition, epoch, peer) { latest in
        self.releaseOffsetPeer(at: place)
        guard case .success(let end) = latest else { return partition.leaderOffsetsLearned(Self.offsets(epoch, latest.code)) }
        var offsets = LeaderOffsets(leaderEpoch: epoch, logStartOffset: start.offset, logEndOffset: end.offset)
        offsets.localStart = start.localStart
        partition.leaderOffsetsLearned(offsets)
      }
    }
  }

  private func releaseOffsetPeer(at place: LeaderPlace) {
    let unused = self.state.withLock { state -> Peer? in
      state.offsetPeers[place]?.userCount -= 1
      return state.offsetPeers[place]?.userCount == 0 ? state.offsetPeers.removeValue(forKey: place)?.peer : nil
    }
    unused?.close()
  }

  private static func offsets(_ epoch: LeaderEpoch, _ error: ErrorCode) -> LeaderOffsets {
    LeaderOffsets(leaderEpoch: epoch, error: error, logStartOffset: .unknown, logEndOffset: .unknown)
  }

  private func ask(
    _ timestamp: Int64, _ partition: Partition, _ epoch: LeaderEpoch, _ peer: Peer,
    _ complete: @escaping @Sendable (Result<ListedOffset, ErrorCode.Refusal>) -> Void
  ) {
    let name = partition.topicPartition
    let asked = ListOffsetsRequest.ListOffsetsPartition(
      partitionIndex: name.partition.rawValue, currentLeaderEpoch: epoch.rawValue, timestamp: timestamp)
    let request = ListOffsetsRequest(replicaId: self.node.rawValue, topics: [.init(name: name.topic, partitions: [asked])])
    peer.call(request, timeout: self.settings.timeout) { result in
      guard case .success(let response) = result, let answer = response.topics.first?.partitions.first else {
        return complete(.failure(.init(code: .networkException)))
      }
      let isOffset = answer.offset >= 0 && answer.offset < Offset.max.rawValue
      let code = answer.errorCode == .none && !isOffset ? .unknownServerError : answer.errorCode
      var listed = ListedOffset(offset: Offset(answer.offset))
      if answer.remoteLogSummary.readableBytes > 0 {
        let text = String(buffer: answer.remoteLogSummary)
        guard let summary = RemoteLogSummary(text: text) else { return complete(.failure(.init(code: .corruptMessage))) }
        listed.localStart = LocalLogStart(offset: summary.endOffset, summary: text, producers: Array(buffer: answer.producerSnapshot))
      }
      complete(code == .none ? .success(listed) : .failure(.init(code: code)))
    }
  }
}

extension Result where Failure == ErrorCode.Refusal {
  fileprivate var code: ErrorCode { if case .failure(let refusal) = self { refusal.code } else { .none } }
}
