import ArgumentParser
import Base
import CommandSupport
import JSON
import KafkaClient
import LoadGenerator

/// `apus bench groups`
struct BenchGroups: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "groups", abstract: "Measure consumer group rebalance time.",
    discussion: """
      All members join at once. Then, in each of --rounds rounds, one member joins and one leaves. The group is stable when all partitions \
      are assigned and the assignment is balanced. The pause of a partition is the time it has no owner during a rebalance.

      The topic is created if it is missing, and nothing is written to it.

      Example: apus bench groups --members 100 --partitions 1000 --group-protocol classic

      Exit codes: 0 success; 1 request rejected, broker unreachable, or group not stable within --timeout; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("The topic.", valueName: "name")) var topic = "apus-bench-groups"
  @Option(name: .long, help: ArgumentHelp("Partition count, if the topic is created.", valueName: "n"))
  var partitions: Int32 = 1_000
  @Option(name: .long, help: ArgumentHelp("Number of group members.", valueName: "n")) var members = 10
  @Option(name: .long, help: ArgumentHelp("Number of join and leave rounds.", valueName: "n")) var rounds = 5
  @Option(
    name: .long,
    help: ArgumentHelp("Group protocol: consumer (server-side assignment) or classic (client-side).", valueName: "protocol"))
  var groupProtocol: GroupConfiguration.Assignment = .consumer
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.partitions < 1 { throw ValidationError("--partitions must be at least 1.") }
    if !(1...10_000).contains(self.members) { throw ValidationError("--members must be between 1 and 10000.") }
    if self.rounds < 0 { throw ValidationError("--rounds cannot be negative.") }
  }

  func run() async throws {
    let configuration = try self.client.configuration()
    var options = BenchOptions()
    (options.topic, options.client) = (self.topic, self.client)
    let target = try await options.prepare(creating: NewTopic(self.topic, partitions: self.partitions, replicationFactor: nil))
    let book = AssignmentBook(partitionCount: target.leaders.count)
    var group = GroupConfiguration("\(self.topic)-\(MonotonicClock.now().nanoseconds)")
    (group.assignment, group.commitInterval) = (self.groupProtocol, nil)
    var count = 0
    func member() -> KafkaGroupConsumer {
      count += 1
      return KafkaGroupConsumer(
        ConsumerConfiguration(configuration), group: group, topics: [self.topic], onAssignment: { [count] in book.note($0, by: count) })
    }
    var members: [KafkaGroupConsumer] = []
    var times: [(name: String, histogram: LatencyHistogram)] = [("all join", .init()), ("one joins", .init()), ("one leaves", .init())]
    func measure(_ place: Int, _ change: () async -> Void) async throws {
      let start = MonotonicClock.now()
      await change()
      let settled = try await book.settled(members: members, since: start, within: self.client.timeout.duration)
      times[place].histogram.record(nanoseconds: (settled - start).wholeNanoseconds)
    }
    try await measure(0) { for _ in 0..<self.members { members.append(member()) } }
    book.beginPauses()
    for _ in 0..<self.rounds {
      try await measure(1) { members.append(member()) }
      try await measure(2) { await members.removeFirst().close() }
    }
    let pauses = book.pauses
    await withTaskGroup(of: Void.self) { tasks in for member in members { tasks.addTask { await member.close() } } }
    self.show(times + [("pause of a partition", pauses)], partitionCount: target.leaders.count)
  }

  private func show(_ times: [(name: String, histogram: LatencyHistogram)], partitionCount: Int) {
    var output = StandardOutput()
    if self.json {
      func milliseconds(_ value: Double) -> JSONValue { .number((value * 1e3).rounded() / 1e3) }
      var fields: [(String, JSONValue)] = [
        ("benchmark", .string("groups")), ("protocol", .string(self.groupProtocol.rawValue)), ("members", .integer(Int64(self.members))),
        ("partitions", .integer(Int64(partitionCount))),
      ]
      for (name, histogram) in times {
        let key = name.replacing(" ", with: "_")
        fields += [("\(key)_p50_ms", milliseconds(histogram.percentile(50))), ("\(key)_p99_ms", milliseconds(histogram.percentile(99)))]
        fields += [("\(key)_max_ms", milliseconds(histogram.maxMilliseconds))]
      }
      return output.line(JSONValue.object(fields).text)
    }
    output.line("groups  \(self.members) members, \(partitionCount) partitions, protocol \(self.groupProtocol.rawValue)")
    for (name, histogram) in times where histogram.count > 0 {
      output.line("""
          \(name)\(String(repeating: " ", count: 22 - name.count))(ms)  p50 \(Readable.fixed(histogram.percentile(50), 1))  \
        p99 \(Readable.fixed(histogram.percentile(99), 1))  max \(Readable.fixed(histogram.maxMilliseconds, 1))  (\(histogram.count) times)
        """)
    }
  }
}
