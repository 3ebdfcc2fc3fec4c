import ClusterAdmin
import CommandSupport
import Dispatch
import KafkaClient
import Records

/// `apus consume --share`: prints records, and acknowledges them once they are written.
struct ShareWorker: Sendable {
  let topics: [String]
  /// Nil: JSON.
  let format: RecordFormat?
  let count: Int?
  let type: AcknowledgeType
  let decoder: RecordDecoder?

  func run(_ client: ClientConfiguration, group: String, fromBeginning: Bool) async throws {
    try await ClusterCommand.withAdmin(client) { admin in
      // The group would wait for a missing topic.
      let (online, offline) = try await SearchRange.partitions(of: self.topics, numbers: [], admin)
      if fromBeginning { try await ShareStart.useEarliest(for: group, online + offline, admin) }
    }
    var configuration: ShareConsumerConfiguration = ShareConsumerConfiguration(client, group: group)
    if self.count != nil { (configuration.acquireMode, configuration.outageTimeout) = (.recordLimit, client.operationTimeout) }
    let signals: StopSignals = StopSignals.install()
    StopSignals.includeHangup()
    let consumer: KafkaShareConsumer = KafkaShareConsumer(configuration, topics: self.topics)
    let watch: ShareWatch = ShareWatch(consumer: consumer, topics: self.topics)
    let watching: [Task<Void, Never>] = [Task { await watch.watchLeaders() }, Task { await watch.watchGroup() }]
    let reading: Task<Void, any Error> = Task { try await self.read(consumer) }
    DispatchQueue(label: "signals").async { if signals.wait() != nil { reading.cancel() } }
    let result: Result<Void, any Error> = await reading.result
    for task in watching { task.cancel() }
    await consumer.close()
    try result.get()
  }

  private func read(_ consumer: KafkaShareConsumer) async throws {
    var output: StandardOutput = StandardOutput(endsProcess: false)
    var left: Int = self.count ?? .max
    var hasFailed: Bool = false
    while left > 0, !output.isBroken,
      let records = try await consumer.poll(recordCountMax: min(left, consumer.configuration.recordCountMax))
    {
      try await self.process(records.prefix(left), of: consumer, to: &output)
      left -= records.count
      for case (let partition, let error?) in await consumer.commit() {
        StandardError.notice("Warning: printed records of \(partition) may be delivered again: \(error)")
        hasFailed = true
      }
    }
    if hasFailed, self.count != nil { throw CommandFailure("not all printed records were acknowledged") }
  }

  private func process(_ records: ArraySlice<ShareRecord>, of consumer: KafkaShareConsumer, to output: inout StandardOutput) async throws {
    var rest: ArraySlice<ShareRecord> = records
    while let source = rest.first?.source {
      let run: ArraySlice<ShareRecord> = rest.prefix { $0.source === source }
      rest = rest.dropFirst(run.count)
      try await self.decoder?.prepare(source.batch)
      let text: [UInt8] = try self.text(of: run, in: source.batch)
      output.append { $0 += text }
      output.flush()
      if output.isBroken { return }
      for record in run { consumer.acknowledge(record, as: self.type) }
    }
  }

  private func text(of records: ArraySlice<ShareRecord>, in batch: ConsumedBatch) throws -> [UInt8] {
    var rest: ArraySlice<ShareRecord> = records
    var text: [UInt8] = []
    let topic: [UInt8] = Array(batch.partition.topic.utf8)
    var buffers: RecordDecoder.Buffers = RecordDecoder.Buffers()
    func append(_ record: StoredRecord) -> Bool {
      if let format { format.append(record, topic: topic, to: &text) } else { RecordEnvelope.append(record, to: &text) }
      return true
    }
    try batch.forEachRaw { offset, timestamp, raw, bytes in
      guard rest.first?.offset == offset else { return !rest.isEmpty }
      let record: StoredRecord = StoredRecord(
        partition: batch.partition, offset: offset, timestamp: timestamp, isLogAppendTime: batch.view.header.attributes.isLogAppendTime,
        raw: raw, bytes: bytes, deliveryCount: rest.removeFirst().deliveryCount)
      return self.decoder?.withDecoded(record, &buffers, append) ?? append(record)
    }
    return text
  }
}
