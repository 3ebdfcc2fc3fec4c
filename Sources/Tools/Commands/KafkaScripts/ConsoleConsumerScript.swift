import ClusterAdmin
import CommandSupport
import KafkaClient
import Records
import Synchronization

/// `kafka-console-consumer`. As with Kafka's, `--timeout-ms` is a normal end. Unlike Kafka's, it fails after any other error.
final class ConsoleConsumerScript: KafkaScript, Sendable {
  static let syntax: String = """
    topic= include|whitelist= partition= offset= from-beginning group= max-messages= timeout-ms= isolation-level= skip-message-on-error
    command-property|consumer-property= formatter= formatter-property|property= formatter-config= key-deserializer= value-deserializer=
    """
  static let usageExitCode: Int32 = 1

  private struct Progress {
    var count: Int = 0
    /// Nil while records are printed, which a slow reader can delay.
    var idleSince: ContinuousClock.Instant? = .now
    var interruption: ScriptInterruption?
  }

  private let options: ConsoleConsumerOptions
  private let format: ConsoleRecordFormat
  private let progress: Mutex<Progress> = Mutex(Progress())

  private init(_ arguments: ScriptArguments) throws {
    self.format = try ConsoleRecordFormat(arguments)
    self.options = try ConsoleConsumerOptions(arguments)
  }

  static func run(_ arguments: ScriptArguments) async throws {
    let script = try ConsoleConsumerScript(arguments)
    let reading = Task { try await script.consume() }
    let timer = Task { if await script.waitForTimeout() { reading.cancel() } }
    ScriptInterruption.watch { signal in
      script.progress.withLock { $0.interruption = signal }
      reading.cancel()
    }
    let result = await reading.result
    timer.cancel()
    let progress = script.progress.withLock { $0 }
    StandardError.line("Processed a total of \(progress.count) messages")
    if let signal = progress.interruption { throw signal }
    if !reading.isCancelled { try result.get() }
  }

  /// False without `--timeout-ms`, and when it is cancelled.
  private func waitForTimeout() async -> Bool {
    guard let timeout = self.options.timeout else { return false }
    while true {
      let since = self.progress.withLock { $0.idleSince }
      if let since, .now >= since + timeout { break }
      do { try await Task.sleep(until: max((since ?? .now) + timeout, .now + .milliseconds(1))) } catch { return false }
    }
    // Scripts search for the name of Kafka's exception.
    StandardError.line("Terminating the consumer: no message within --timeout-ms (TimeoutException)")
    return true
  }

  private func consume() async throws {
    if self.options.countMax == 0 { return }
    let topics = try await self.topics()
    var problem: (any Error)?
    if let (partition, start) = self.options.position {
      let consumer = KafkaConsumer(self.options.consumer) { ConnectivityReport.show($0) }
      consumer.assign([TopicPartition(topic: topics[0], partition: partition): start])
      do { try await self.read(next: { try await consumer.next() }, commit: { _ in }) } catch { problem = error }
      await consumer.close()
    } else {
      let group = self.options.group
      let consumer = KafkaGroupConsumer(
        self.options.consumer, group: group, topics: topics, onConnectivity: { ConnectivityReport.show($0) })
      do {
        try await self.read(
          next: { try await consumer.next() }, commit: { if group.commitInterval != nil { try await consumer.commit($0) } })
      } catch {
        problem = error
      }
      // A cancelled task could not retry the last commit.
      await Task { await consumer.close() }.value
    }
    if let problem { throw problem }
  }

  /// Waits until the cluster has the topic, or one that matches `--include`.
  private func topics() async throws -> [String] {
    try await ScriptClient.withAdmin(self.options.consumer.client) { admin in
      admin.cluster.allowsTopicCreation = self.options.createsTopic
      let pattern = try self.options.pattern.map { try Regex($0) }
      var hasWarned = false
      while true {
        do {
          let topics = try await admin.describeTopics(self.options.topic.map { [$0] }).map { try $0.get() }
          let matching = try topics.filter { try pattern == nil || !$0.isInternal && pattern?.wholeMatch(in: $0.name) != nil }
          if !matching.isEmpty { return matching.map { $0.name } }
        } catch let error as KafkaError where error.isRetriable {
          if !hasWarned { StandardError.line("Warning: \(error); retrying") }
          hasWarned = true
        }
        try await Task.sleep(for: .milliseconds(250))
      }
    }
  }

  /// - Parameter commit: receives the position in a batch that is the last one.
  private func read(next: () async throws -> ConsumerEvent?, commit: ([TopicPartition: Int64]) async throws -> Void) async throws {
    var output = StandardOutput(endsProcess: false)
    var count = 0
    while !Task.isCancelled, let event = try await next() {
      guard case .batch(let batch) = event else { continue }
      self.progress.withLock { $0.idleSince = nil }
      var (nextOffset, failure): (Int64, (any Error)?) = (batch.firstOffset, nil)
      output.append { bytes in
        do { try self.print(batch, to: &bytes, count: &count, nextOffset: &nextOffset) } catch { failure = error }
      }
      output.flush()
      let isLast = count == self.options.countMax || failure != nil || output.isBroken || Task.isCancelled
      self.progress.withLock { ($0.count, $0.idleSince) = (count, isLast ? nil : .now) }
      guard isLast else { continue }
      if output.isBroken { return StandardError.line("Unable to write to standard out, closing consumer.") }
      try await commit([batch.partition: nextOffset])
      if let failure { throw failure }
      return
    }
  }

  private func print(_ batch: ConsumedBatch, to output: inout [UInt8], count: inout Int, nextOffset: inout Int64) throws {
    let isLogAppendTime = batch.view.header.attributes.isLogAppendTime
    var failure: CommandFailure?
    try batch.forEachRaw { offset, timestamp, raw, bytes in
      let record = StoredRecord(
        partition: batch.partition, offset: offset, timestamp: timestamp, isLogAppendTime: isLogAppendTime, raw: raw, bytes: bytes)
      count += 1
      do throws(CommandFailure) { try self.format.append(record, to: &output) } catch {
        if self.options.skipsErrors { StandardError.line("Skipping the message of \(error)") } else { failure = error }
      }
      if failure == nil { nextOffset = offset + 1 }
      return failure == nil && count != self.options.countMax
    }
    if let failure { throw failure }
  }
}
