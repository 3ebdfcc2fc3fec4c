import Base
import Groups
import Model
import Testing

/// A coordinator with a clock that only moves when told to, and whoever talks to it. Requests are numbered; `answers` has those that came.
final class GroupStory {
  var machine: GroupMachine<Int>
  var now = Instant.origin + .seconds(1_000)
  var time: Timestamp { Timestamp(self.now.nanoseconds / 1_000_000) }
  var answers: [Int: GroupAnswer] = [:]
  var records: [(record: GroupRecord, time: Timestamp)] = []
  var events: [GroupEvent] = []
  var shareChanges: [ShareStateChange] = []
  var kafka = KafkaReplay()
  var expectsKafkaToLoad = true
  private var count = 0

  init(_ configure: (inout GroupSettings) -> Void = { _ in }) {
    var settings = GroupSettings()
    settings.initialRebalanceDelay = .zero
    configure(&settings)
    self.machine = GroupMachine(settings: settings, seed: 7, now: self.now)
    self.carryOut { machine, now, time, effects in machine.begin(now: now, time: time, into: &effects) }
  }

  private func carryOut(_ body: (inout GroupMachine<Int>, Instant, Timestamp, inout [GroupEffect<Int>]) -> Void) {
    var effects: [GroupEffect<Int>] = []
    body(&self.machine, self.now, self.time, &effects)
    for effect in effects {
      switch effect {
      case .write(let record):
        self.records.append((record, self.time))
        self.kafka.replay(record)
        if self.expectsKafkaToLoad { #expect(self.kafka.violations == []) }
      case .changeShareState(let change): self.shareChanges.append(change)
      case .tell(let event): self.events.append(event)
      case .answer(let token, let answer):
        #expect(self.answers[token] == nil, "\(token) is answered twice")
        self.answers[token] = answer
      }
    }
  }

  /// Sends a request. Returns its number.
  @discardableResult
  func send(_ request: GroupRequest) -> Int {
    self.count += 1
    let token = self.count
    self.carryOut { machine, now, time, effects in machine.handle(request, token, now: now, time: time, into: &effects) }
    return token
  }

  /// Lets time pass, timer by timer.
  func pass(_ duration: Duration) {
    let end = self.now + duration
    while let next = self.machine.nextDeadline, next <= end {
      self.now = max(self.now, next)
      self.carryOut { machine, now, time, effects in machine.timerFired(now: now, time: time, into: &effects) }
    }
    self.now = end
  }

  /// Another coordinator reads what this one has written.
  func failOver(_ topics: (any GroupTopics)? = nil, _ configure: (inout GroupSettings) -> Void = { _ in }) {
    let records = self.records
    self.carryOut { machine, _, _, effects in machine.resign(.notCoordinator, into: &effects) }
    var settings = GroupSettings()
    settings.initialRebalanceDelay = .zero
    configure(&settings)
    self.machine = GroupMachine(settings: settings, seed: 8, now: self.now)
    if let topics { self.machine.topicsChanged(topics) }
    self.kafka = KafkaReplay()
    for (record, _) in records { self.kafka.replay(record) }
    for (record, time) in records { self.machine.replay(record, writtenAt: time) }
    self.carryOut { machine, now, time, effects in machine.begin(now: now, time: time, into: &effects) }
  }

  func finishShareChanges(_ error: ErrorCode? = nil) {
    while let change = self.shareChanges.popLast() {
      let errors = change.partitions.map { _ in error.map { ApiError($0) } }
      self.carryOut { machine, now, time, effects in machine.shareStateChanged(change, errors, now: now, time: time, into: &effects) }
    }
  }

  func deleteTopics(_ names: [String]) {
    self.carryOut { machine, now, time, effects in machine.topicsDeleted(names, now: now, time: time, into: &effects) }
  }

  // MARK: Members

  static func subscription(_ topics: [String]) -> [UInt8] {
    var bytes: [UInt8] = [0, 0, 0, 0, UInt8(topics.count >> 8), UInt8(topics.count & 0xFF)]
    for topic in topics { bytes += [0, UInt8(topic.utf8.count)] + Array(topic.utf8) }
    return bytes + [0xFF, 0xFF, 0xFF, 0xFF]
  }

  func joining(
    _ member: String = "", instance: String? = nil, group: String = "g", protocols: [String] = ["range"], topics: [String] = ["t"],
    session: Duration = .seconds(10), rebalance: Duration = .seconds(60), type: String = "consumer", takesIDFirst: Bool = true,
    canSkipAssignment: Bool = true
  ) -> GroupRequest {
    .join(
      JoinGroup(
        id: GroupMemberID(group: group, member: member, instance: instance), clientID: "client", clientHost: "/127.0.0.1",
        sessionTimeout: session, rebalanceTimeout: rebalance, protocolType: type,
        protocols: protocols.map { GroupProtocol(name: $0, metadata: Self.subscription(topics)) }, takesIDFirst: takesIDFirst,
        canSkipAssignment: canSkipAssignment))
  }

  func join(_ token: Int) -> JoinAnswer? { if case .join(let answer)? = self.answers[token] { answer } else { nil } }
  func sync(_ token: Int) -> SyncAnswer? { if case .sync(let answer)? = self.answers[token] { answer } else { nil } }

  /// A dynamic member gets its id and joins with it. Returns the id and the request that waits for the others.
  func enter(group: String = "g", protocols: [String] = ["range"], topics: [String] = ["t"]) throws -> (id: String, join: Int) {
    let first = self.send(self.joining(group: group, protocols: protocols, topics: topics))
    let answer = try #require(self.join(first))
    #expect(answer.error == .memberIdRequired)
    return (answer.member, self.send(self.joining(answer.member, group: group, protocols: protocols, topics: topics)))
  }

  func syncs(_ member: String, _ generation: Int32, group: String = "g", _ assignments: [(String, [UInt8])] = []) -> Int {
    self.send(
      .sync(
        SyncGroup(
          id: GroupMemberID(group: group, member: member, generation: generation), protocolType: "consumer", protocolName: "range",
          assignments: assignments.map { (member: $0.0, assignment: $0.1) })))
  }

  func heartbeat(_ member: String, _ generation: Int32, instance: String? = nil) -> ErrorCode? {
    let token = self.send(.heartbeat(GroupMemberID(group: "g", member: member, instance: instance, generation: generation)))
    if case .heartbeat(let error)? = self.answers[token] { return error }
    return nil
  }

  /// A group of so many members that is stable; the first one leads. Each is assigned its own number.
  func stable(_ count: Int, topics: [String] = ["t"]) throws -> [String] {
    var joins: [(id: String, join: Int)] = []
    for _ in 0..<count { joins.append(try self.enter(topics: topics)) }
    self.pass(.milliseconds(1))
    // Who came after the first generation joins again with it.
    var pending = joins
    while pending.contains(where: { self.join($0.join) == nil }) {
      for index in pending.indices where self.join(pending[index].join) != nil {
        pending[index].join = self.send(self.joining(pending[index].id, topics: topics))
      }
    }
    let answers = try pending.map { try #require(self.join($0.join)) }
    let leader = try #require(answers.first { !$0.members.isEmpty })
    let generation = leader.generation
    #expect(answers.allSatisfy { $0.error == .none && $0.generation == generation && $0.leader == leader.member })
    let assignments = joins.enumerated().map { ($1.id, [UInt8($0)]) }
    var syncs: [Int] = []
    for join in joins { syncs.append(self.syncs(join.id, generation, join.id == leader.member ? assignments : [])) }
    for (index, sync) in syncs.enumerated() { #expect(self.sync(sync)?.assignment == [UInt8(index)]) }
    return joins.map(\.id)
  }

  // MARK: Offsets

  func commit(
    _ offset: Int64, to partition: Int32 = 0, topic: String = "t", group: String = "g", member: String = "", generation: Int32 = -1,
    metadata: String? = nil, producer: Int64? = nil, knowsMissingGroups: Bool = true
  ) -> ErrorCode? {
    let token = self.send(
      .commit(
        CommitOffsets(
          id: GroupMemberID(group: group, member: member, generation: generation),
          topics: [
            TopicOffsets(
              topic: topic, partitions: [OffsetToCommit(partition: PartitionID(partition), offset: Offset(offset), metadata: metadata)])
          ],
          producer: producer.map { ProducerID($0) }, knowsMissingGroups: knowsMissingGroups)))
    if case .commit(let topics)? = self.answers[token] { return topics.first?.partitions.first?.error }
    return nil
  }

  /// All offsets of a group, as `topic-partition: offset`.
  func offsets(_ group: String = "g", requiresStable: Bool = false) -> [String: Int64] {
    let token = self.send(.fetch(FetchOffsets(id: GroupMemberID(group: group, member: ""), topics: nil, requiresStable: requiresStable)))
    guard case .fetch(.none, let topics)? = self.answers[token] else { return [:] }
    var offsets: [String: Int64] = [:]
    for topic in topics {
      for each in topic.partitions { offsets["\(topic.topic)-\(each.partition)"] = each.error == .none ? each.offset.rawValue : -2 }
    }
    return offsets
  }

  func describe(_ group: String = "g") -> DescribedGroup? {
    let token = self.send(.describe(group: group))
    if case .describe(let described)? = self.answers[token] { return described }
    return nil
  }
}
