import ArgumentParser
import ClusterAdmin
import CommandSupport
import Dispatch
import KafkaClient

/// `apus consume` with a filter or an end: prints the matches as it finds them, with its progress on the terminal.
struct SearchRun: Sendable {
  let range: SearchRange
  let printer: RecordPrinter

  func run(topics: [String], partitions numbers: [Int32], _ base: ConsumerConfiguration) async throws {
    let (spans, offline): ([TopicPartition: SearchSpan], [TopicPartition]) = try await ClusterCommand.withAdmin(base.client) { admin in
      let partitions = try await SearchRange.partitions(of: topics, numbers: numbers, admin)
      var offline: Set<TopicPartition> = Set(partitions.offline)
      return (
        try await self.range.spans(of: partitions.online, readCommitted: base.readCommitted, offline: &offline, admin), offline.sorted()
      )
    }
    var configuration: ConsumerConfiguration = base
    configuration.offsetReset = .earliest
    let signals: StopSignals = StopSignals.install()
    let consumer: KafkaConsumer = KafkaConsumer(configuration) { ConnectivityReport.show($0) }
    let watch: StallWatch = StallWatch(consumer, timeout: configuration.outageTimeout)
    let reading: Task<Void, any Error> = Task { try await self.read(spans, from: consumer, offline: offline) }
    let watching: Task<Void, Never> = Task { if await watch.run() { reading.cancel() } }
    DispatchQueue(label: "signals").async {
      if signals.wait() == nil { return }
      reading.cancel()
      // The task may be blocked on a full pipe.
      DispatchQueue.global().asyncAfter(deadline: .now() + 1) { ConsumeCommand.exit(withError: ExitCode(130)) }
    }
    let result: Result<Void, any Error> = await reading.result
    watching.cancel()
    await consumer.close()
    try watch.check()
    try result.get()
  }

  private func read(_ spans: [TopicPartition: SearchSpan], from consumer: KafkaConsumer, offline: [TopicPartition]) async throws {
    var printer: RecordPrinter = self.printer
    var search: RecordSearch = RecordSearch(spans, of: self.range, for: printer.filter, consumer: consumer)
    var output: StandardOutput = StandardOutput()
    var (bar, text): (ProgressBar, [UInt8]) = (ProgressBar("records"), [])
    let total: Int64 = search.remainingCount
    defer { bar.clear() }
    while !printer.isFull, let event = try await search.nextEvent() {
      try search.search(event) { printer.append($0, to: &text) }
      if !text.isEmpty {
        if StandardOutput.isTerminal { bar.clear() }
        output.append { $0 += text }
        output.flush()
        text.removeAll(keepingCapacity: true)
      }
      bar.show(Int(search.searchedCount), of: Int(max(total, search.searchedCount)))
    }
    bar.clear()
    if printer.isFull { return }
    let summary: String = "searched \(Readable.count(Int(search.searchedCount))) records, found \(Readable.count(printer.count))"
    guard search.spans.isEmpty else {
      StandardError.line("\(summary); stopped with \(Readable.count(Int(search.remainingCount))) left")
      throw ExitCode(130)
    }
    if StandardError.isTerminal || printer.count == 0 { StandardError.line(summary) }
    if offline.isEmpty { return }
    throw CommandFailure("the search is incomplete: no leader for \(StallWatch.names(offline)). `apus cluster status` shows the cause")
  }
}
