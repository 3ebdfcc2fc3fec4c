import AccessControl
import Base
import Model

/// The share groups of one group coordinator. It has the share coordinators create, reset and delete their state.
///
/// A group has one such change under way at a time. Nobody joins during a reset or deletion.
struct ShareGroups<Token: Sendable>: Sendable {
  private enum Purpose: Sendable {
    case subscription
    case request(Token)
    case groupDeletion(Token)
  }

  private struct Pending: Sendable {
    var change: ShareStateChange
    var purpose: Purpose
    var began: Instant
  }

  private var groups: [ExactName: ShareGroup] = [:]
  private var pending: [ExactName: Pending] = [:]
  /// The last epochs of deleted groups. A leader may still have such a group's state, and would take the same epoch for the same state.
  private var deletedEpochs: [ExactName: Int32] = [:]
  /// The highest of those that did not fit.
  private var forgottenEpoch: Int32?
  private static var deletedCountMax: Int { 1_000 }

  func contains(_ id: String) -> Bool { !self.groups.isEmpty && self.groups[id] != nil }

  var listed: [ListedGroup] {
    self.groups.sorted { $0.key < $1.key }.map { ListedGroup(id: $0.key.text, protocolType: "share", state: $0.value.state, type: "share") }
  }

  // MARK: - The coordinator's life

  mutating func replay(_ record: ShareGroupRecord, of id: String) {
    if !record.isTombstone, self.groups[id] == nil { self.groups[id] = ShareGroup(id: id) }
    if record == .epoch(nil) { self.noteDeletion(of: id) }
    self.groups[id]?.replay(record)
    if record == .epoch(nil) { self.groups[id] = nil }
  }

  /// Deletes the group's records at once.
  mutating func remove(_ id: String, _ desk: inout GroupDesk<Token>) {
    self.noteDeletion(of: id)
    self.groups[id]?.delete(&desk)
    self.groups[id] = nil
  }

  private mutating func noteDeletion(of id: String) {
    guard let epoch = self.groups[id]?.epoch, epoch < 1 << 29 else { return }
    if self.deletedEpochs.count >= Self.deletedCountMax {
      self.forgottenEpoch = exchange(&self.deletedEpochs, with: [:]).values.reduce(self.forgottenEpoch ?? 0, max)
    }
    self.deletedEpochs[id] = epoch
  }

  private func newGroup(_ id: String) -> ShareGroup {
    var group: ShareGroup = ShareGroup(id: id)
    if let epoch = self.deletedEpochs[id] ?? self.forgottenEpoch { group.replay(.epoch(epoch)) }
    return group
  }

  mutating func extendSessions(_ desk: inout GroupDesk<Token>) {
    for id in self.groups.sortedNames { self.groups[id]?.extendSessions(&desk) }
  }

  mutating func sessionTimerFired(_ id: String, _ member: String, _ desk: inout GroupDesk<Token>) {
    self.groups[id]?.sessionTimerFired(member, &desk)
  }

  /// The share coordinators delete the state of a deleted topic themselves.
  mutating func forgetDeletedTopics(_ desk: inout GroupDesk<Token>) {
    let topics: any GroupTopics = desk.topics
    for id in self.groups.sortedNames {
      self.changePartitions(of: id, &desk) { set in
        for (topic, name) in set.topicNames where topics[name]?.id != topic { set.forget(topic) }
      }
    }
  }

  mutating func resign(_ error: ErrorCode, _ desk: inout GroupDesk<Token>) {
    for (_, each) in self.pending.sorted(by: { $0.key < $1.key }) {
      switch each.purpose {
      case .subscription: break
      case .request(let token): desk.answer(token, .share(.failure(ApiError(error))))
      case .groupDeletion(let token): desk.answer(token, .delete(error))
      }
    }
    self.pending = [:]
  }

  // MARK: - Requests

  mutating func handle(_ request: ShareGroupRequest, of id: String, _ token: Token, _ desk: inout GroupDesk<Token>) {
    do throws(ApiError) {
      switch request {
      case .heartbeat(let heartbeat):
        let response: ConsumerHeartbeatAnswer = try self.heartbeat(heartbeat, of: id, &desk)
        desk.answer(token, .share(.success(.heartbeat(response))))
      case .describe: desk.answer(token, .share(.success(.described(try self.group(id).described))))
      case .alterOffsets(let offsets, _) where offsets.isEmpty && !self.contains(id): desk.answer(token, .share(.success(.changed([:]))))
      case .alterOffsets(let offsets, let names):
        if self.contains(id) { _ = try self.idleGroup(id) }
        self.reset(offsets, names, of: id, token, &desk)
      case .copyOffsets(let offsets, let names):
        guard self.pending[id] == nil, names.keys.allSatisfy({ desk.topics.copyEpoch(of: $0) != 0 }) else { throw Self.busy }
        if names.values.contains(where: { self.groups[id]?.reads($0) == true }) { throw ApiError(.groupSubscribedToTopic) }
        self.reset(offsets, names, of: id, token, &desk)
      case .deleteOffsets(let topics): self.deleteState(of: topics, try self.idleGroup(id), .request(token), &desk)
      }
    } catch { desk.answer(token, .share(.failure(error))) }
  }

  private mutating func reset(
    _ offsets: [TopicIDPartition: QueueProgress], _ names: [KafkaUUID: String], of id: String, _ token: Token,
    _ desk: inout GroupDesk<Token>
  ) {
    if self.groups[id] == nil { self.groups[id] = self.newGroup(id) }
    // A new state epoch fences the leaders that still have the old state.
    let epoch: Int32 = (self.groups[id]?.epoch ?? 0) + 1
    self.groups[id]?.write(.epoch(epoch), &desk)
    self.initialize(offsets.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }, names, of: id, .request(token), &desk)
  }

  /// DeleteGroups.
  mutating func delete(_ id: String, _ token: Token, _ desk: inout GroupDesk<Token>) {
    do throws(ApiError) {
      let group: ShareGroup = try self.idleGroup(id)
      self.deleteState(of: group.partitions.topicNames.keys.sorted(), group, .groupDeletion(token), &desk)
    } catch { desk.answer(token, .delete(error.code)) }
  }

  private func group(_ id: String) throws(ApiError) -> ShareGroup {
    guard let group = self.groups[id] else { throw ApiError(.groupIdNotFound, "Share group \(id) not found.") }
    return group
  }

  private func idleGroup(_ id: String) throws(ApiError) -> ShareGroup {
    let group: ShareGroup = try self.group(id)
    guard group.isEmpty else { throw ApiError(.nonEmptyGroup, "The group has members. Stop them first.") }
    guard self.pending[id] == nil else { throw Self.busy }
    return group
  }

  private static var busy: ApiError { ApiError(.coordinatorLoadInProgress, "The group's offsets are being changed.") }

  private mutating func heartbeat(
    _ request: ShareHeartbeat, of id: String, _ desk: inout GroupDesk<Token>
  ) throws(ApiError) -> ConsumerHeartbeatAnswer {
    try request.validate(group: id)
    if request.epoch != 0 { _ = try self.group(id) }
    guard case .subscription = self.pending[id]?.purpose ?? .subscription else { throw Self.busy }
    if self.groups[id] == nil { self.groups[id] = self.newGroup(id) }
    var response: ConsumerHeartbeatAnswer = try self.groups[ExactName(id), default: ShareGroup(id: id)].heartbeat(request, &desk)
    guard request.epoch >= 0, let missing = self.groups[id]?.uninitialized, !missing.isEmpty else { return response }
    if self.pending[id] == nil {
      let names: [KafkaUUID: String] = Dictionary(uniqueKeysWithValues: missing.map { ($0.partitions[0].topicID, $0.name) })
      // A partition that was added to a topic of the group has only new records (KAFKA-20742).
      let readTopics: Set<KafkaUUID> = Set(self.groups[id]?.partitions.initialized.map { $0.topicID } ?? [])
      let starts: [(TopicIDPartition, QueueProgress)] = missing.flatMap { $0.partitions }.map {
        ($0, QueueProgress(start: readTopics.contains($0.topicID) && desk.mutant != .skipsAddedPartitions ? .zero : .unknown))
      }
      self.initialize(starts, names, of: id, .subscription, &desk)
    }
    // The member should not wait a whole heartbeat interval for its first partitions.
    response.pause = .milliseconds(100) + (desk.now - (self.pending[id]?.began ?? desk.now)) / 2
    return response
  }

  // MARK: - State at the share coordinators

  private mutating func initialize(
    _ offsets: [(TopicIDPartition, QueueProgress)], _ names: [KafkaUUID: String], of id: String, _ purpose: Purpose,
    _ desk: inout GroupDesk<Token>
  ) {
    self.changePartitions(of: id, &desk) { set in
      for (partition, _) in offsets where !set.initialized.contains(partition) {
        set.initializing.insert(partition)
        set.deleting.remove(partition.topicID)
        set.topicNames[partition.topicID] = names[partition.topicID]
      }
    }
    self.begin(offsets, stateEpoch: self.groups[id]?.epoch ?? 0, of: id, purpose, &desk)
  }

  private mutating func deleteState(of topics: [KafkaUUID], _ group: ShareGroup, _ purpose: Purpose, _ desk: inout GroupDesk<Token>) {
    let known: [GroupTopic] = topics.compactMap { id in
      group.partitions.topicNames[id].flatMap { desk.topics[$0] }.flatMap { $0.id == id ? $0 : nil }
    }
    self.changePartitions(of: group.id, &desk) { set in
      for topic in known {
        set.removePartitions(of: topic.id)
        set.deleting.insert(topic.id)
      }
    }
    self.begin(known.flatMap { $0.partitions }.map { ($0, QueueProgress(start: .unknown)) }, stateEpoch: nil, of: group.id, purpose, &desk)
  }

  private mutating func begin(
    _ offsets: [(TopicIDPartition, QueueProgress)], stateEpoch: Int32?, of id: String, _ purpose: Purpose, _ desk: inout GroupDesk<Token>
  ) {
    let change: ShareStateChange = ShareStateChange(
      group: id, id: desk.generator.next(), stateEpoch: stateEpoch, groupEpoch: self.groups[id]?.epoch ?? 0, partitions: offsets)
    self.pending[id] = Pending(change: change, purpose: purpose, began: desk.now)
    desk.effects.append(.changeShareState(change))
  }

  /// - Parameter errors: one for each partition of `change`.
  mutating func complete(_ change: ShareStateChange, _ errors: [ApiError?], _ desk: inout GroupDesk<Token>) {
    guard let pending = self.pending[change.group], pending.change.id == change.id else { return }
    self.pending[change.group] = nil
    let outcomes: [(partition: TopicIDPartition, error: ApiError?)] = zip(change.partitions, errors).map { ($0.partition, $1) }
    let failed: Set<KafkaUUID> = Set(outcomes.compactMap { $0.error == nil ? nil : $0.partition.topicID })
    // The next attempt would take the rest of a new topic for partitions that were added to it.
    var incomplete: Set<KafkaUUID> = []
    if case .subscription = pending.purpose { incomplete = failed }
    incomplete.subtract(self.groups[change.group]?.partitions.initialized.map { $0.topicID } ?? [])
    self.changePartitions(of: change.group, &desk) { set in
      for (partition, error) in outcomes where error == nil && set.topicNames[partition.topicID] != nil {
        if change.stateEpoch != nil {
          if incomplete.contains(partition.topicID) { continue }
          set.initializing.remove(partition)
          set.initialized.insert(partition)
        } else if !failed.contains(partition.topicID) {
          set.forget(partition.topicID)
        }
      }
    }
    // State that an earlier group of this name left behind has a higher epoch. The next attempt has to pass it.
    if errors.contains(where: { $0?.code == .fencedStateEpoch }), let epoch = self.groups[change.group]?.epoch, epoch < 1 << 29 {
      self.groups[change.group]?.write(.epoch(2 * epoch), &desk)
      if case .request = pending.purpose, change.stateEpoch != nil, epoch > 0 {
        return self.begin(change.partitions.map { ($0, $1) }, stateEpoch: 2 * epoch, of: change.group, pending.purpose, &desk)
      }
    }
    switch pending.purpose {
    case .subscription: break
    case .request(let token):
      let results: [(TopicIDPartition, Result<Void, ApiError>)] = outcomes.map {
        ($0.partition, $0.error.map { .failure($0) } ?? .success(()))
      }
      desk.answer(token, .share(.success(.changed(Dictionary(results) { first, _ in first }))))
    case .groupDeletion(let token):
      if failed.isEmpty { self.remove(change.group, &desk) }
      desk.answer(token, .delete(errors.lazy.compactMap { $0?.code }.first ?? .none))
    }
  }

  private mutating func changePartitions(of id: String, _ desk: inout GroupDesk<Token>, _ change: (inout SharePartitionSet) -> Void) {
    guard var set = self.groups[id]?.partitions else { return }
    change(&set)
    if set != self.groups[id]?.partitions { self.groups[id]?.write(.partitions(set), &desk) }
  }
}
