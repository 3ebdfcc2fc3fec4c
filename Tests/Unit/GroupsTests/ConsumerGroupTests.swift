import AccessControl
import Base
import Model
@testable import Groups
import Model
import Testing

/// Topics that a test makes up; each has the id of its place.
struct SomeTopics: GroupTopics {
  var counts: [(name: String, partitions: Int32)]
  var edition: Int64
  var names: [String] { self.counts.map(\.name).sorted() }
  subscript(_ name: String) -> GroupTopic? {
    self.counts.firstIndex { $0.name == name }.map { GroupTopic(id: Self.id($0), partitionCount: self.counts[$0].partitions) }
  }
  static func id(_ place: Int) -> KafkaUUID { KafkaUUID(high: 1, low: UInt64(place)) }
}

/// Members as clients are: each keeps what it is given, and says so.
private final class Consumers {
  let story = GroupStory()
  var epochs: [String: Int32] = [:]
  var owned: [String: Set<TopicIDPartition>] = [:]
  private var edition: Int64 = 0

  init(_ topics: [(name: String, partitions: Int32)] = [("t", 6)]) { self.setTopics(topics) }

  func setTopics(_ topics: [(name: String, partitions: Int32)]) {
    self.edition += 1
    self.story.machine.topicsChanged(SomeTopics(counts: topics, edition: self.edition))
  }

  func send(_ heartbeat: ConsumerHeartbeat) -> Result<ConsumerHeartbeatAnswer, ApiError>? {
    let token = self.story.send(.consumerHeartbeat(heartbeat))
    if case .consumerHeartbeat(let result)? = self.story.answers[token] { return result }
    return nil
  }

  func joining(
    _ id: String, topics: [String]? = ["t"], pattern: String? = nil, instance: String? = nil, assignor: String? = nil, group: String = "g"
  ) -> ConsumerHeartbeat {
    ConsumerHeartbeat(
      id: GroupMemberID(group: group, member: id, instance: instance, generation: 0), clientID: "c", clientHost: "/h",
      rebalanceTimeout: .seconds(60), topics: topics, pattern: pattern, assignor: assignor, owned: [])
  }

  @discardableResult
  func join(
    _ id: String, topics: [String]? = ["t"], pattern: String? = nil, instance: String? = nil, assignor: String? = nil
  ) throws -> ConsumerHeartbeatAnswer {
    let answer = try #require(
      try self.send(self.joining(id, topics: topics, pattern: pattern, instance: instance, assignor: assignor))?.get())
    (self.epochs[id], self.owned[id]) = (answer.epoch, answer.assigned ?? [])
    return answer
  }

  /// One heartbeat of each. What is taken from a member it has given up by the next.
  func beat(except silent: Set<String> = []) throws {
    for id in self.epochs.keys.sorted() where !silent.contains(id) {
      let heartbeat = ConsumerHeartbeat(
        id: GroupMemberID(group: "g", member: id, generation: self.epochs[id]!), clientID: "c", clientHost: "/h", owned: self.owned[id])
      let answer = try #require(try self.send(heartbeat)?.get())
      self.epochs[id] = answer.epoch
      if let assigned = answer.assigned { self.owned[id] = assigned }
      self.expectOneOwnerEach()
    }
  }

  func expectOneOwnerEach() {
    let all = self.owned.values.flatMap { $0 }
    #expect(all.count == Set(all).count, "a partition has two members")
  }

  func counts() -> [Int] { self.owned.sorted { $0.key < $1.key }.map(\.value.count) }
  var state: String? {
    let token = self.story.send(.describeConsumers(group: "g"))
    if case .describeConsumers(let group)? = self.story.answers[token] { return group.state }
    return nil
  }
}

@Suite("Groups whose coordinator assigns") struct ConsumerGroupTests {
  @Test("Members take over what others have given up, and nobody loses what it keeps")
  func reconciliation() throws {
    let group = Consumers()
    #expect(try group.join("a").assigned?.count == 6)
    #expect(group.state == "Stable")
    #expect(try group.join("b").assigned == [], "nothing is free yet")
    #expect(group.state == "Reconciling")
    let before = group.owned["a"]!
    for _ in 0..<4 { try group.beat() }
    #expect(group.counts() == [3, 3] && group.owned["a"]!.isSubset(of: before))
    try group.join("c")
    for _ in 0..<4 { try group.beat() }
    #expect(group.counts() == [2, 2, 2] && group.state == "Stable")
    #expect(Set(group.epochs.values).count == 1)
  }

  @Test("A member that did not get the answer with its partitions is told them again")
  func lostAnswer() throws {
    let group = Consumers()
    try group.join("a")
    try group.join("b")
    for _ in 0..<2 { try group.beat(except: ["b"]) }
    let heartbeat = ConsumerHeartbeat(
      id: GroupMemberID(group: "g", member: "b", generation: group.epochs["b"]!), clientID: "c", clientHost: "/h", owned: [])
    #expect(try group.send(heartbeat)?.get().assigned?.count == 3)
    try group.beat()
    #expect(group.counts() == [3, 3])
  }

  @Test("A member that leaves, is silent or does not give up what it has to is out, and the others get its part")
  func departures() throws {
    let group = Consumers()
    try group.join("a")
    try group.join("b")
    for _ in 0..<4 { try group.beat() }
    let leaving = ConsumerHeartbeat(id: GroupMemberID(group: "g", member: "b", generation: -1), clientID: "", clientHost: "")
    #expect(try group.send(leaving)?.get().epoch == -1)
    (group.epochs["b"], group.owned["b"]) = (nil, nil)
    for _ in 0..<3 { try group.beat() }
    #expect(group.counts() == [6])
    try group.join("c")
    // It goes on saying that it has everything.
    for _ in 0..<14 {
      group.story.pass(.seconds(5))
      let heartbeat = ConsumerHeartbeat(
        id: GroupMemberID(group: "g", member: "a", generation: group.epochs["a"]!), clientID: "", clientHost: "", owned: group.owned["a"])
      // Told that it is out, it stops.
      if case .failure? = group.send(heartbeat) { group.owned["a"] = [] }
      try group.beat(except: ["a"])
    }
    #expect(group.story.events.contains(.memberExpired(group: "g", member: "a")))
    (group.epochs["a"], group.owned["a"]) = (nil, nil)
    for _ in 0..<3 { try group.beat() }
    #expect(group.counts() == [6])
    group.story.pass(.seconds(46))
    #expect(group.state == "Empty")
  }

  @Test("Members read by name and by pattern; new topics and partitions come with the next heartbeat")
  func topics() throws {
    let group = Consumers([("orders-1", 2), ("orders-2", 2), ("other", 2)])
    try group.join("a", topics: nil, pattern: "orders-[0-9]+")
    #expect(group.counts() == [4])
    group.setTopics([("orders-1", 3), ("orders-2", 2), ("other", 2), ("orders-10", 1), ("orders-x", 1)])
    for _ in 0..<2 { try group.beat() }
    #expect(group.counts() == [6])
    try group.join("b", topics: ["other"])
    for _ in 0..<2 { try group.beat() }
    #expect(group.counts() == [6, 2])
    guard case .failure(let error)? = group.send(group.joining("c", topics: nil, pattern: "(")) else { return #expect(Bool(false)) }
    #expect(error.code == .invalidRegularExpression)
  }

  @Test("A pattern matches topics whose names begin with __ as well, but none of the cluster's own")
  func underscores() throws {
    let group = Consumers([("__consumer_offsets", 1), ("__debezium-heartbeat.orders", 2), ("orders", 3)])
    try group.join("a", topics: nil, pattern: "__debezium-heartbeat\\..*")
    #expect(group.counts() == [2])
    try group.join("a", topics: nil, pattern: ".*")
    #expect(group.counts() == [5])
  }

  @Test("Members bring their ids; only those of the first version get one")
  func ids() throws {
    let group = Consumers()
    var heartbeat = group.joining("")
    guard case .failure(let error)? = group.send(heartbeat) else { return #expect(Bool(false)) }
    #expect(error.code == .invalidRequest)
    heartbeat.namesItself = false
    #expect(try group.send(heartbeat)?.get().member.isEmpty == false)
  }

  @Test("A member that could not say what it has given up while the log could not be written to is waited for")
  func longOutage() throws {
    let group = Consumers()
    try group.join("a")
    try group.join("b")
    try group.beat(except: ["b"])
    // Longer than the rebalance timeout, in which nothing was decided.
    group.story.now = group.story.now + .seconds(90)
    group.story.machine.writableAgain(now: group.story.now)
    group.story.pass(.seconds(5))
    for _ in 0..<4 { try group.beat() }
    #expect(group.counts() == [3, 3])
  }

  @Test("Members commit by version 9 or later, but for those of a transaction")
  func oldCommits() throws {
    let group = Consumers()
    let epoch = try group.join("a").epoch
    #expect(group.story.commit(1, member: "a", generation: epoch, knowsMissingGroups: false) == .unsupportedVersion)
    #expect(group.story.commit(1, member: "x", generation: epoch, knowsMissingGroups: false) == .unknownMemberId)
    #expect(group.story.commit(1, member: "a", generation: epoch, producer: 9, knowsMissingGroups: false) == ErrorCode.none)
  }

  @Test("A static member that went for a while takes its part back; while it is there nobody else may be it")
  func staticMember() throws {
    let group = Consumers()
    try group.join("a")
    try group.join("s", instance: "i")
    for _ in 0..<4 { try group.beat(except: ["s"]); try self.beat(group, "s", "i") }
    let part = group.owned["s"]!
    #expect(part.count == 3)
    guard case .failure(let error)? = group.send(group.joining("s2", instance: "i")) else { return #expect(Bool(false)) }
    #expect(error.code == .unreleasedInstanceId)
    let away = ConsumerHeartbeat(id: GroupMemberID(group: "g", member: "s", instance: "i", generation: -2), clientID: "", clientHost: "")
    #expect(try group.send(away)?.get().epoch == -2)
    (group.epochs["s"], group.owned["s"]) = (nil, nil)
    try group.beat()
    #expect(group.counts() == [3], "its part waits for it")
    #expect(try group.join("s2", instance: "i").assigned == part)
    let former = ConsumerHeartbeat(id: GroupMemberID(group: "g", member: "s", instance: "i", generation: 3), clientID: "", clientHost: "")
    guard case .failure(let fenced)? = group.send(former) else { return #expect(Bool(false)) }
    #expect(fenced.code == .fencedInstanceId)
  }

  private func beat(_ group: Consumers, _ id: String, _ instance: String) throws {
    let answer = try #require(try group.send(ConsumerHeartbeat(
      id: GroupMemberID(group: "g", member: id, instance: instance, generation: group.epochs[id]!), clientID: "", clientHost: "",
      owned: group.owned[id]))?.get())
    group.epochs[id] = answer.epoch
    if let assigned = answer.assigned { group.owned[id] = assigned }
  }

  @Test("Another coordinator goes on where the log ends, in the middle of a change")
  func failover() throws {
    let group = Consumers()
    try group.join("a")
    try group.join("b")
    try group.beat()
    group.story.failOver(SomeTopics(counts: [("t", 6)], edition: 9))
    for _ in 0..<4 { try group.beat() }
    #expect(group.counts() == [3, 3] && group.state == "Stable")
    // Partitions that came while nobody coordinated are given out.
    group.story.failOver(SomeTopics(counts: [("t", 8)], edition: 1))
    for _ in 0..<4 { try group.beat() }
    #expect(group.counts() == [4, 4] && group.state == "Stable")
  }

  @Test("A member without topics waits for some, and the group stays as it is")
  func nothingToRead() throws {
    let group = Consumers()
    try group.join("a", topics: [])
    let epoch = group.epochs["a"]
    for _ in 0..<3 { try group.beat() }
    #expect(group.epochs["a"] == epoch && group.counts() == [0])
  }

  @Test("Offsets are committed in the member's epoch; what a member says wrongly is refused with Kafka's errors")
  func refusals() throws {
    let group = Consumers()
    try group.join("a")
    #expect(group.story.commit(1, member: "a", generation: group.epochs["a"]!) == ErrorCode.none)
    #expect(group.story.commit(1, member: "a", generation: 99) == .staleMemberEpoch)
    #expect(group.story.commit(1, member: "x", generation: 1) == .unknownMemberId)
    #expect(group.story.commit(1) == .unknownMemberId)
    func code(_ heartbeat: ConsumerHeartbeat) -> ErrorCode? {
      if case .failure(let error)? = group.send(heartbeat) { error.code } else { nil }
    }
    func beat(_ member: String, _ epoch: Int32, group: String = "g") -> ConsumerHeartbeat {
      ConsumerHeartbeat(id: GroupMemberID(group: group, member: member, generation: epoch), clientID: "", clientHost: "")
    }
    #expect(code(beat("a", 99)) == .fencedMemberEpoch && code(beat("x", 1)) == .unknownMemberId)
    #expect(code(beat("a", 1, group: "none")) == .groupIdNotFound && code(beat("a", 1, group: "")) == .invalidRequest)
    #expect(code(beat("a", -3)) == .invalidRequest && code(beat("new", 0)) == .invalidRequest)
    #expect(code(group.joining("b", assignor: "mine")) == .unsupportedAssignor)
    let classic = group.story.send(group.story.joining(type: "connect"))
    #expect(group.story.join(classic)?.error == .inconsistentGroupProtocol)
    let story = GroupStory()
    story.send(story.joining(type: "connect", takesIDFirst: false))
    story.pass(.milliseconds(1))
    let token = story.send(.consumerHeartbeat(group.joining("a")))
    guard case .consumerHeartbeat(.failure(let error))? = story.answers[token] else { return #expect(Bool(false)) }
    #expect(error.code == .groupIdNotFound)
  }

  @Test("A heartbeat that is refused leaves an empty classic group as it is")
  func refusedTakeover() throws {
    let story = GroupStory()
    let member = try story.stable(1)[0]
    _ = story.send(.leave(group: "g", [LeavingMember(member: member)]))
    let count = story.records.count
    let consumers = Consumers()
    for heartbeat in [
      consumers.joining("a", pattern: "("), consumers.joining("a", topics: Array(repeating: "", count: 600_000)),
    ] {
      let token = story.send(.consumerHeartbeat(heartbeat))
      guard case .consumerHeartbeat(.failure)? = story.answers[token] else { return #expect(Bool(false)) }
    }
    #expect(story.records.count == count && story.describe()?.state == "Empty")
  }

  @Test("A consumer that finds no room leaves a group of classic members as it is")
  func fullGroup() throws {
    let story = GroupStory { $0.consumersMax = 1 }
    _ = try story.stable(1)
    let count = story.records.count
    let token = story.send(.consumerHeartbeat(Consumers().joining("a")))
    guard case .consumerHeartbeat(.failure(let error))? = story.answers[token] else { return #expect(Bool(false)) }
    #expect(error.code == .groupMaxSizeReached)
    #expect(story.records.count == count && story.describe()?.state == "Stable")
  }

  @Test("Offsets are kept for their time from when the last member left, however many coordinators there are meanwhile")
  func retention() throws {
    let consumers = Consumers()
    let story = consumers.story
    let retention = GroupSettings().offsetRetention
    let epoch = try consumers.join("a").epoch
    #expect(story.commit(1, member: "a", generation: epoch) == ErrorCode.none)
    for _ in 0..<Int(retention / .seconds(40)) + 10 {
      story.pass(.seconds(40))
      try consumers.beat()
    }
    _ = consumers.send(ConsumerHeartbeat(id: GroupMemberID(group: "g", member: "a", generation: -1), clientID: "c", clientHost: "/h"))
    story.pass(retention / 2)
    #expect(story.offsets() == ["t-0": 1])
    story.failOver()
    story.pass(retention / 2 - .seconds(700))
    #expect(story.offsets() == ["t-0": 1])
    story.failOver()
    story.pass(.seconds(1_400))
    #expect(story.offsets().isEmpty)
  }

  /// Found by reading: their time counted from the commit then.
  @Test("Offsets of a group that was left are kept for their time, though somebody asks to join by the other protocol and never comes")
  func retentionAfterAnUnfinishedJoin() throws {
    let consumers = Consumers()
    let story = consumers.story
    let epoch = try consumers.join("a").epoch
    #expect(story.commit(1, member: "a", generation: epoch) == ErrorCode.none)
    for _ in 0..<Int(GroupSettings().offsetRetention / .seconds(40)) + 10 {
      story.pass(.seconds(40))
      try consumers.beat()
    }
    _ = consumers.send(ConsumerHeartbeat(id: GroupMemberID(group: "g", member: "a", generation: -1), clientID: "c", clientHost: "/h"))
    let join = story.send(story.joining())
    #expect(story.join(join)?.error == .memberIdRequired)
    story.pass(.seconds(3_600))
    #expect(story.offsets() == ["t-0": 1])
  }

  @Test("Partitions are spread evenly and move as little as they can", arguments: UInt64(1)...30)
  func uniform(seed: UInt64) {
    var generator = SeededGenerator(seed: seed)
    let topics = (0..<Int.random(in: 1...4, using: &generator)).map {
      GroupTopic(id: SomeTopics.id($0), partitionCount: Int32.random(in: 1...20, using: &generator))
    }
    let isEven = seed % 2 == 0
    var members: [Assignor.Member] = []
    for round in 0..<12 {
      if members.isEmpty || Int.random(in: 0..<3, using: &generator) > 0 {
        let read = isEven ? topics : topics.filter { _ in Bool.random(using: &generator) }
        members.append(Assignor.Member(id: "m\(round)", instance: nil, reads: Set(read.map(\.id)), partitions: []))
      } else {
        members.remove(at: Int.random(in: members.indices, using: &generator))
      }
      let result = Assignor.uniform.assign(topics, to: members)
      let given = result.flatMap { $0 }
      let read = topics.filter { topic in members.contains { $0.reads.contains(topic.id) } }
      #expect(given.count == Set(given).count && given.count == read.reduce(0) { $0 + Int($1.partitionCount) })
      for (member, partitions) in zip(members, result) { #expect(partitions.allSatisfy { member.reads.contains($0.topicID) }) }
      if isEven, !members.isEmpty {
        let counts = result.map(\.count)
        #expect(counts.max()! - counts.min()! <= 1)
        // Who had no more than its share loses nothing.
        for (member, partitions) in zip(members, result) where member.partitions.count <= given.count / members.count {
          #expect(member.partitions.isSubset(of: partitions))
        }
      }
      for index in members.indices { members[index].partitions = result[index] }
    }
  }

  @Test("Ranges of topics that are read alike go together")
  func range() {
    let topics = [GroupTopic(id: SomeTopics.id(0), partitionCount: 5), GroupTopic(id: SomeTopics.id(1), partitionCount: 5)]
    let members = ["b", "a"].map { Assignor.Member(id: $0, instance: nil, reads: Set(topics.map(\.id)), partitions: []) }
    let result = Assignor.range.assign(topics, to: members)
    func numbers(_ member: Int, _ topic: Int) -> [Int32] {
      result[member].filter { $0.topicID == SomeTopics.id(topic) }.map(\.partition.rawValue).sorted()
    }
    #expect(numbers(1, 0) == [0, 1, 2] && numbers(1, 1) == [0, 1, 2] && numbers(0, 0) == [3, 4] && numbers(0, 1) == [3, 4])
  }

  @Test("A static member that comes back without a pattern does not read by the one that it had")
  func patternOfEarlierProcess() throws {
    let consumers = Consumers([("t", 1), ("u", 1)])
    try consumers.join("a", topics: [], pattern: "u.*", instance: "i")
    let id = GroupMemberID(group: "g", member: "a", instance: "i", generation: -2)
    _ = consumers.send(ConsumerHeartbeat(id: id, clientID: "c", clientHost: "/h"))
    let answer = try consumers.join("b", topics: ["t"], instance: "i")
    #expect(answer.assigned == [TopicIDPartition(SomeTopics.id(0), PartitionID(0))])
  }
}

@Suite("Patterns of topic names") struct TopicPatternTests {
  @Test("What is matched", arguments: [
    ("orders", ["orders"], ["order", "orders1", "xorders"]), ("orders.*", ["orders", "orders-1"], ["my-orders"]),
    ("a|b|cd", ["a", "b", "cd"], ["c", "ab", ""]), ("(a|b)+c?", ["a", "abba", "bc"], ["c", "acc"]),
    ("[a-c0-2_]{2,3}", ["a0", "_2b"], ["a", "abca", "d0"]), ("[^x]x{2}", ["axx"], ["xxx", "ax"]), ("^t\\.\\d+$", ["t.12"], ["tx12", "t."]),
    ("(?:ab)*?", ["", "abab"], ["aba"]), ("\\w+-\\w+", ["a-b_1"], ["a.b"]), ("x{,2}", ["x{,2}"], ["xx"]), ("[]a]+", ["]a"], ["b"]),
    ("a{0}b", ["b"], ["ab"]), ("", [""], ["a"]), ("a||b", ["a", "", "b"], ["ab"]), ("[é-ü]|[a-é]+", ["a", "z", "é"], ["ý", ""]),
    ("((((){1000}){1000}){0,1000}){1000}x", ["x"], [""]), ("[[:alpha:]]+", ["orders"], [":", "a1"]), ("[[:^digit:]_]+", ["a-_"], ["a1"]),
    ("\\Qa.b|\\E+c", ["a.b|c", "a.b||c"], ["axb|c", "a.ba.b|c"]), ("\\Qa(", ["a("], ["a"]), ("\\x61\\x{62}", ["ab"], ["x61x62"]),
    ("a\\b.\\bb", ["a-b"], ["aab", "a_b"]), ("a\\Bb\\b", ["ab"], ["a"]), ("\\Aa\\z", ["a"], ["aa"]),
    ("\\pL\\p{Nd}\\PN", ["a1b"], ["11b", "a11"]),
    ("(?i)or[d]er", ["ORder"], ["ord"]), ("a(?i:b)c", ["aBc", "abc"], ["ABc", "abC"]), ("((?i)a)b", ["Ab"], ["AB"]),
    ("(?i)[^a]", ["b"], ["A"]),
    ("(?i-i)a(?P<rest>b)", ["ab"], ["Ab"]), ("\\p{^L}", ["1"], ["a"]),
  ] as [(String, [String], [String])])
  func matches(text: String, good: [String], bad: [String]) throws {
    let pattern = try TopicPattern(text)
    for name in good { #expect(pattern.matches(name), "\(text) \(name)") }
    for name in bad { #expect(!pattern.matches(name), "\(text) \(name)") }
  }

  @Test("What is no expression",
    arguments: [
      "(", ")", "a)", "[a", "*a", "\\", "[z-a]", "(?=a)", "\\p", "a{2,1}", "a{9999}", "((a{1000}){1000}){1000}", "a**", "a{1}{1}",
      "[[:nothing:]]", "\\p{Nothing}", "\\xyz", "\\1", "(?<!a)b", "(?i", "(?P<a", "[\\b]",
    ])
  func malformed(text: String) { #expect(throws: TopicPattern.Malformed.self) { _ = try TopicPattern(text) } }

  @Test("An expression that would take others for ever takes no time")
  func hostile() throws {
    let pattern = try TopicPattern("(a*)*(a|a)*(a?){30}a{30}b")
    #expect(!pattern.matches(String(repeating: "a", count: 249)))
    #expect(throws: TopicPattern.Malformed.self) { _ = try TopicPattern(String(repeating: "(", count: 10_000)) }
  }

  @Test("After compaction the epoch of the assignment may be a group's first record")
  func targetEpochFirst() {
    let story = GroupStory()
    story.records = [(.consumerTargetEpoch("g", epoch: 7), story.time), (.consumerGroup("g", epoch: 8), story.time)]
    story.failOver()
    #expect(story.machine.consumerGroups["g"]?.assignmentEpoch == 7)
  }

  @Test("The ends of a range may be escaped", arguments: [#"[a-z\.-_]+"#, #"[\x30-\x39a-z]+"#, #"[0-9a-\x7a]+"#])
  func escapedRange(text: String) throws {
    let pattern = try TopicPattern(text)
    #expect(pattern.matches("orders5") && !pattern.matches("a-b"))
  }
}
