import ConfigCore
import KafkaClient

/// The limit on what a reassignment may copy, as Kafka's tools set it: a rate on every broker that takes part, and on each topic which
/// replicas it holds for (KIP-73). It stays until it is taken off.
package enum ReplicationThrottle {
  private static let rates = [Keys.replication.leaderReplicationThrottledRate.name, Keys.replication.followerReplicationThrottledRate.name]
  private static let leaders = Keys.topic.leaderReplicationThrottledReplicas.name
  private static let followers = Keys.topic.followerReplicationThrottledReplicas.name

  /// What is set on each topic: `partition:broker` pairs, of who sends and of who copies.
  static func topicConfigs(_ moves: ReassignmentMoves) -> [String: [String: ConfigChange]] {
    var pairs: [String: (leaders: [String], followers: [String])] = [:]
    for move in moves.moves where !move.adding.isEmpty {
      pairs[move.id.topic, default: ([], [])].leaders += move.from.map { "\(move.id.partition):\($0)" }
      pairs[move.id.topic, default: ([], [])].followers += move.adding.map { "\(move.id.partition):\($0)" }
    }
    return pairs.mapValues { pairs in
      [
        Self.leaders: .set(pairs.leaders.joined(separator: ",")), Self.followers: .set(pairs.followers.joined(separator: ",")),
      ]
    }
  }

  static func set(_ bytesPerSecond: Int, on moves: ReassignmentMoves, _ admin: KafkaAdmin) async throws {
    let brokers = Set(moves.moves.filter { !$0.adding.isEmpty }.flatMap { $0.from + $0.to }).sorted()
    for broker in brokers { try await Self.changeRates(of: broker, .set("\(bytesPerSecond)"), admin) }
    // A topic has one list, in which what is under way has to stay.
    let topics = Set(moves.moves.map(\.id.topic))
    let under = try await admin.listReassignments().filter { topics.contains($0.key.topic) }
    var (from, to) = (under.mapValues(\.original), under.mapValues(\.target))
    for move in moves.moves { (from[move.id], to[move.id]) = (under[move.id]?.original ?? move.from, move.to) }
    let all = ReassignmentMoves(from: from, to: to, byteCounts: [:])
    for (topic, configs) in Self.topicConfigs(all).sorted(by: { $0.key < $1.key }) {
      try await admin.alterConfigs(.topic(topic), configs)
    }
  }

  /// A reassignment may leave a broker that is unregistered, and has no configs to change.
  private static func changeRates(of broker: Int32, _ change: ConfigChange, _ admin: KafkaAdmin) async throws(KafkaError) {
    do throws(KafkaError) {
      try await admin.alterConfigs(.broker(broker), Dictionary(uniqueKeysWithValues: Self.rates.map { ($0, change) }))
    } catch {
      if error.code != .brokerIdNotRegistered { throw error }
    }
  }

  /// The topics whose throttle names `node` as a source, and all brokers that their throttles name.
  static func throttled(
    leaving node: Int32, among topics: [String], _ admin: KafkaAdmin
  ) async throws(KafkaError) -> (topics: [String], brokers: [Int32]) {
    func brokers(_ pairs: String?) -> [Int32] {
      (pairs ?? "").split(separator: ",").compactMap { $0.split(separator: ":").last.flatMap { Int32($0) } }
    }
    let configs = try await admin.topicConfigs(topics, names: [Self.leaders, Self.followers])
    let found = configs.filter { brokers($0.value[Self.leaders]).contains(node) }
    let named: [Int32] = found.values.flatMap { brokers($0[Self.leaders]) + brokers($0[Self.followers]) }
    return (found.keys.sorted(), Set(named).sorted())
  }

  /// As `clear`, but for the topics and brokers of moves that go on: those would copy at full speed.
  static func clearUnused(topics: [String], brokers: [Int32], _ admin: KafkaAdmin, log: (String) -> Void) async -> [String] {
    let under: [TopicPartition: Reassignment]
    do throws(KafkaError) { under = try await admin.listReassignments() } catch { return ["the throttle is still set: \(error)"] }
    let freeTopics = Set(topics).subtracting(under.keys.map(\.topic))
    let freeBrokers = Set(brokers).subtracting(under.values.flatMap(\.replicas))
    if freeTopics != Set(topics) || freeBrokers != Set(brokers) {
      log("Note: any throttle remains for the ongoing reassignments; `apus cluster reassign unthrottle` removes it")
    }
    return await Self.clear(topics: freeTopics.sorted(), brokers: freeBrokers.sorted(), admin)
  }

  /// - Returns: what could not be cleared, with the reason.
  package static func clear(topics: [String], brokers: [Int32], _ admin: KafkaAdmin) async -> [String] {
    var problems: [String] = []
    func attempt(_ what: String, _ body: () async throws(KafkaError) -> Void) async {
      do throws(KafkaError) { try await body() } catch { problems.append("the throttle of \(what) is still set: \(error)") }
    }
    for broker in brokers {
      await attempt("broker \(broker)") { () throws(KafkaError) in
        try await Self.changeRates(of: broker, .delete, admin)
      }
    }
    for topic in topics {
      await attempt("topic \(topic)") { () throws(KafkaError) in
        try await admin.alterConfigs(.topic(topic), [Self.leaders: .delete, Self.followers: .delete])
      }
    }
    return problems
  }
}
