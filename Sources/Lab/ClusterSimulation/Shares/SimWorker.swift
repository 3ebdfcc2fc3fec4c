import Base
import Environment
import Model
import NIOCore
import Peers
import Records
import Shares
import Synchronization
import VirtualWorld
import Wire

/// A member of a share group. Until it is calmed, it also crashes, stalls past its locks, loses responses, releases, renews and rejects.
final class SimWorker: Sendable {
  private typealias Delivery = QueueCheck.Delivery
  private typealias Decision = (delivery: Delivery, kind: Acknowledgement.Kind)

  private struct State: Sendable {
    var life: Int = 0
    var memberEpoch: Int32 = 0
    var assigned: [Int32] = []
    var sessions: [NodeID: (peer: Peer, epoch: Int32)] = [:]
  }

  private let client: SimClient
  private let workload: QueueWorkload
  /// It sends ShareAcknowledge when it does not fetch.
  private let acknowledgesApart: Bool
  private let state: Mutex<State> = Mutex(State())

  init(_ client: SimClient, _ workload: QueueWorkload, acknowledgesApart: Bool) {
    (self.client, self.workload, self.acknowledgesApart) = (client, workload, acknowledgesApart)
  }

  private var member: String { "\(self.client.name)-\(self.state.withLock { $0.life })" }
  private var now: Instant { self.workload.world.now }
  private var topicID: KafkaUUID { self.client.view.topics[QueueWorkload.topic]?.id ?? .zero }

  private func misbehaves(percent: Int64) -> Bool { !self.workload.isCalm && self.client.random(0...99) < percent }

  private func after(_ milliseconds: ClosedRange<Int64>, _ body: @escaping @Sendable () -> Void) {
    _ = self.client.environment.schedule(after: .milliseconds(self.client.random(milliseconds)), body)
  }

  func start() {
    self.client.start {}
    self.heartbeat()
    self.poll()
  }

  private func heartbeat() {
    self.client.anyPeer().call(FindCoordinatorRequest(coordinatorKeys: [QueueWorkload.group]), timeout: .seconds(1)) { result in
      guard let id = try? result.get().coordinators.first?.nodeId, let peer = self.client.peer(of: NodeID(id)) else {
        self.client.askForMetadata()
        return self.after(50...200) { self.heartbeat() }
      }
      let (member, epoch): (String, Int32) = (self.member, self.state.withLock { $0.memberEpoch })
      let request: ShareGroupHeartbeatRequest = .init(
        groupId: QueueWorkload.group, memberId: member, memberEpoch: epoch, subscribedTopicNames: epoch == 0 ? [QueueWorkload.topic] : nil)
      peer.call(request, timeout: .seconds(1)) { result in
        self.after(200...400) { self.heartbeat() }
        guard let response = try? result.get(), member == self.member, !self.misbehaves(percent: 10) else { return }
        self.state.withLock { state in
          if response.errorCode == .none { state.memberEpoch = response.memberEpoch }
          if response.errorCode == .unknownMemberId || response.errorCode == .fencedMemberEpoch {
            (state.memberEpoch, state.assigned) = (0, [])
          }
          if let assignment = response.assignment { state.assigned = assignment.topicPartitions.flatMap { $0.partitions } }
        }
      }
    }
  }

  private func poll() {
    let (assigned, view): ([Int32], ClusterView) = (self.state.withLock { $0.assigned }, self.client.view)
    let index: Int32? = assigned.isEmpty ? nil : assigned[Int(self.client.random(0...Int64(assigned.count - 1)))]
    guard let index, let node = view[TopicPartition(QueueWorkload.topic, PartitionID(index))]?.leader, let address = view.addresses[node]
    else {
      return self.startOver(on: .none)
    }
    self.state.withLock { state in
      if state.sessions[node] != nil { return }
      state.sessions[node] = (Peer(address, for: .data, clientID: self.client.name, environment: self.client.environment), 0)
    }
    self.send([], to: node, fetching: index)
  }

  /// Closes the connection, which releases what the worker holds there.
  private func startOver(on node: NodeID) {
    self.state.withLock { $0.sessions.removeValue(forKey: node) }?.peer.close()
    self.client.askForMetadata()
    self.after(20...150) { self.poll() }
  }

  /// Acknowledgements ride on a ShareFetch, which acquires records only if `index` is given.
  private func send(_ decisions: [Decision], to node: NodeID, fetching index: Int32?) {
    guard let (peer, epoch) = self.state.withLock({ $0.sessions[node] }) else { return self.startOver(on: node) }
    let indices: [Int32] = Set(decisions.map { $0.delivery.place.partition } + (index.map { [$0] } ?? [])).sorted()
    var request: ShareFetchRequest = ShareFetchRequest(
      groupId: QueueWorkload.group, memberId: self.member, shareSessionEpoch: epoch, maxBytes: 0)
    request.topics = [.init(topicId: self.topicID, partitions: indices.map { Self.entry($0, decisions) })]
    request.isRenewAck = decisions.contains { $0.kind == .renew }
    if index != nil {
      (request.maxWaitMs, request.minBytes, request.maxBytes) = (100, 1, Int32(self.client.random(100...20_000)))
      (request.maxRecords, request.batchSize, request.shareAcquireMode) = (
        Int32(self.client.random(1...20)), 5, Int8(self.client.random(0...1))
      )
    }
    self.workload.check.withLock { check in for (delivery, kind) in decisions { check.sending(kind, for: delivery) } }
    self.call(peer, request, fetches: index != nil) { [sentAt = self.now] response in
      guard let response, response.errorCode == .none else { return self.startOver(on: node) }
      self.state.withLock { $0.sessions[node]?.epoch += 1 }
      let partitions: [ShareFetchResponse.PartitionData] = response.responses.flatMap { $0.partitions }
      var held: [Delivery] = partitions.flatMap { self.deliveries($0, from: node, sentAt: sentAt) }
      for (delivery, kind) in decisions {
        let isConfirmed: Bool = partitions.contains { $0.partitionIndex == delivery.place.partition && $0.acknowledgeErrorCode == .none }
        self.workload.check.withLock { $0.arrived(kind, for: delivery, sentAt: sentAt, isConfirmed: isConfirmed, now: self.now) }
        self.client.board.count(isConfirmed ? .shareConfirmed : .shareUnconfirmed)
        if isConfirmed, kind == .renew { held.append(delivery) }
      }
      if held.isEmpty, partitions.contains(where: { $0.errorCode != .none }) { return self.startOver(on: node) }
      self.work(on: held, from: node)
    }
  }

  private func call(_ peer: Peer, _ request: ShareFetchRequest, fetches: Bool, _ done: @escaping @Sendable (ShareFetchResponse?) -> Void) {
    if fetches || !self.acknowledgesApart { return peer.call(request, timeout: .seconds(2)) { done(try? $0.get()) } }
    var apart: ShareAcknowledgeRequest = .init(
      groupId: request.groupId, memberId: request.memberId, shareSessionEpoch: request.shareSessionEpoch, isRenewAck: request.isRenewAck)
    for topic in request.topics {
      let partitions: [ShareAcknowledgeRequest.AcknowledgePartition] = topic.partitions.map { partition in
        let batches: [ShareAcknowledgeRequest.AcknowledgementBatch] = partition.acknowledgementBatches.map {
          .init(firstOffset: $0.firstOffset, lastOffset: $0.lastOffset, acknowledgeTypes: $0.acknowledgeTypes)
        }
        return .init(partitionIndex: partition.partitionIndex, acknowledgementBatches: batches)
      }
      apart.topics.append(.init(topicId: topic.topicId, partitions: partitions))
    }
    peer.call(apart, timeout: .seconds(2)) { result in
      guard let response = try? result.get() else { return done(nil) }
      self.client.board.count(.acknowledgedApart)
      let partitions: [ShareFetchResponse.PartitionData] = response.responses.flatMap { $0.partitions }.map {
        .init(partitionIndex: $0.partitionIndex, acknowledgeErrorCode: $0.errorCode)
      }
      done(ShareFetchResponse(errorCode: response.errorCode, responses: [.init(partitions: partitions)]))
    }
  }

  private static func entry(_ index: Int32, _ decisions: [Decision]) -> ShareFetchRequest.FetchPartition {
    var entry: ShareFetchRequest.FetchPartition = .init(partitionIndex: index)
    for (delivery, kind) in decisions where delivery.place.partition == index {
      let offset: Int64 = delivery.place.offset
      let continues: Bool = entry.acknowledgementBatches.last?.lastOffset == offset - 1
      var batch: ShareFetchRequest.AcknowledgementBatch = continues ? entry.acknowledgementBatches.removeLast() : .init(firstOffset: offset)
      batch.lastOffset = offset
      batch.acknowledgeTypes.append(kind.rawValue)
      entry.acknowledgementBatches.append(batch)
    }
    return entry
  }

  private func deliveries(_ data: ShareFetchResponse.PartitionData, from node: NodeID, sentAt: Instant) -> [Delivery] {
    // As a client that finds a bad checksum, it leaves the records to their locks.
    guard let records = QueueWorkload.records(data.records) else { return [] }
    return data.acquiredRecords.flatMap { range in
      (range.firstOffset...range.lastOffset).compactMap { offset -> Delivery? in
        let place: QueueCheck.Place = QueueCheck.Place(partition: data.partitionIndex, offset: offset)
        guard let id = records.first(where: { $0.offset.rawValue == offset })?.value.flatMap({ RecordID(of: $0) }) else {
          self.workload.report("\(place) was acquired, but is not in the response")
          return nil
        }
        let delivery: Delivery = .init(
          place: place, id: id, member: self.member, node: node, count: range.deliveryCount, sentAt: sentAt, receivedAt: self.now)
        self.workload.report(self.workload.check.withLock { $0.delivered(delivery) })
        self.client.board.count(range.deliveryCount == 1 ? .shareDelivered : .shareRedelivered)
        return delivery
      }
    }
  }

  private func work(on held: [Delivery], from node: NodeID) {
    if held.isEmpty || self.misbehaves(percent: 3) { return self.after(0...20) { self.poll() } }
    if self.misbehaves(percent: 2) {
      let last: State = self.state.withLock { state in exchange(&state, with: State(life: state.life + 1)) }
      for (_, session) in last.sessions.sorted(by: { $0.key < $1.key }) { session.peer.close() }
      self.client.board.count(.workerCrashed)
      return self.after(100...1000) { self.poll() }
    }
    let decisions: [Decision] = held.map { delivery in
      // No worker can process every fortieth record.
      if delivery.id.number % 40 == 0 || self.misbehaves(percent: 8) { return (delivery, .release) }
      return (delivery, self.misbehaves(percent: 4) ? .reject : self.misbehaves(percent: 4) ? .renew : .accept)
    }
    let fetches: Bool = self.client.random(0...1) == 0 && !decisions.contains { $0.kind == .renew }
    self.after(self.misbehaves(percent: 10) ? 200...1600 : 0...30) {
      self.send(decisions, to: node, fetching: fetches ? held[0].place.partition : nil)
    }
  }
}
