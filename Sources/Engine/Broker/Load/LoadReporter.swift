import Base
import Environment
import Metadata
import Model
import Synchronization

/// Builds this broker's `LoadReport` once a second. It samples ten times a second under traffic, and once a second otherwise.
final class LoadReporter: Sendable {
  private struct State: Sendable {
    var reportedAt: Instant = .origin
    var period: Duration = LoadReport.interval
    var timerDelays: LatencyWindow = LatencyWindow()
    /// Fixed periods could stay in phase with a CPU quota and miss every stall.
    var jitter: SeededGenerator = SeededGenerator(seed: 1)
    var clientByteCount: Int = 0
    var isBusy: Bool = false
    var isReporting: Bool = false
  }

  private let node: NodeContext
  private let cache: MetadataCache
  private let directories: ServedDirectories
  private let traffic: Traffic
  private let slot: LoadReportSlot
  private let links: LinkProber
  private let disks: DiskUsageMeter
  private let state: Mutex<State> = Mutex(State())

  init(node: NodeContext, cache: MetadataCache, directories: ServedDirectories, traffic: Traffic, slot: LoadReportSlot) {
    (self.node, self.cache, self.directories, self.traffic, self.slot) = (node, cache, directories, traffic, slot)
    self.links = LinkProber(node: node)
    self.disks = DiskUsageMeter(node: node, cache: cache, directories: directories)
  }

  func start() {
    self.state.withLock { $0.reportedAt = self.node.environment.now() }
    self.slot.whenRequested { [weak self] in self?.scheduleSample() }
  }

  func close() { self.links.close() }

  private func scheduleSample() {
    let (now, level) = (self.node.environment.now(), self.slot.level)
    let delay = self.state.withLock { state in
      var delay = max(state.reportedAt + state.period - now, .milliseconds(10))
      if level == .probing || (level == .latency && state.isBusy) {
        delay = min(delay, .milliseconds(50 + Int64(state.jitter.next() % 100)))
      }
      state.timerDelays.begin(at: now + delay)
      return delay
    }
    _ = self.node.environment.schedule(after: delay) { [weak self] in self?.sample() }
  }

  private func sample() {
    if self.node.isShuttingDown { return }
    let (now, level) = (self.node.environment.now(), self.slot.level)
    let elapsed = self.state.withLock { state -> Duration? in
      state.timerDelays.end(at: now)
      if now - state.reportedAt < state.period { return nil }
      state.period = LoadReport.interval + .milliseconds(Int64(state.jitter.next() % 200) - 100)
      return now - exchange(&state.reportedAt, with: now)
    }
    if let elapsed { self.report(elapsed, level, now: now) }
    if level == .latency || level == .probing { self.links.probe(self.cache.catalog.image, inBursts: level == .probing) }
    self.scheduleSample()
  }

  private func report(_ elapsed: Duration, _ level: LoadReport.Level, now: Instant) {
    var report = LoadReport()
    for directory in self.directories.forPartitions.prefix(LoadReport.directoriesMax) where !directory.health.hasFailed {
      guard let micros = directory.syncer.takeLatency(probesIfIdle: level == .probing) else { continue }
      report.syncs.append(.init(directory: directory.id, micros: micros))
    }
    report.replicationMicros = self.links.takeMicros(self.cache.catalog.image, now: now)
    report.disks = self.disks.latest(now: now)
    let measures = self.traffic.measures
    let byteCount = measures.producedByteCount &+ measures.consumedByteCount
    let readsPartitions = self.state.withLock { state in
      report.requestMicros = state.timerDelays.take(now: now)
      let hasTraffic = exchange(&state.clientByteCount, with: byteCount) != byteCount
      state.isBusy = hasTraffic || !report.syncs.isEmpty
      // A stalled write can hold a partition's lock. The latencies must reach the controller anyway.
      return hasTraffic && !exchange(&state.isReporting, with: true)
    }
    guard readsPartitions else { return self.slot.put(report.wire, now: now) }
    self.node.environment.submit(to: .prompt) { [report] in
      var report = report
      let counts = self.directories.takeChanged(for: .loadReport, in: self.cache).compactMap { partition in
        partition.state.withLock { $0.traffic.take() }.map { LoadReport.Partition(id: partition.key, rates: $0) }
      }
      report.setTraffic(counts, over: elapsed)
      self.slot.put(report.wire, now: now)
      self.state.withLock { $0.isReporting = false }
    }
  }
}

extension LoadReport {
  /// Turns counts into rates, and keeps the busiest partitions.
  fileprivate mutating func setTraffic(_ counts: [Partition], over elapsed: Duration) {
    let milliseconds = max(1, elapsed.wholeMilliseconds)
    func rate(_ count: Int64) -> Int64 { (count &* 1_000 &+ milliseconds / 2) / milliseconds }
    for count in counts.ordered(by: { $0.rates.cost > $1.rates.cost }) {
      let rates = Rates(bytesIn: rate(count.rates.bytesIn), bytesOut: rate(count.rates.bytesOut), requests: rate(count.rates.requests))
      self.total.bytesIn &+= rates.bytesIn
      self.total.bytesOut &+= rates.bytesOut
      self.total.requests &+= rates.requests
      if self.partitions.count < Self.partitionsMax { self.partitions.append(Partition(id: count.id, rates: rates)) }
    }
  }
}
