import Base
import JSON
import KafkaClient
import NIOCore
import NIOPosix

/// What one lane did.
package struct LaneResult: Sendable {
  var records = 0
  var bytes = 0
  var requests = 0
  var latency = LatencyHistogram()

  mutating func merge(_ other: LaneResult) {
    self.records += other.records
    self.bytes += other.bytes
    self.requests += other.requests
    self.latency.merge(other.latency)
  }
}

/// One connection's part of a benchmark. Lives on the connection's event loop.
package protocol BenchLane: AnyObject {
  func run() -> EventLoopFuture<LaneResult>
}

/// Lanes with their connections, and the threads that drive them.
package final class BenchCrew {
  package typealias MakeLane = @Sendable (BrokerConnection, [Int32]) throws -> any BenchLane

  private let group: MultiThreadedEventLoopGroup
  private var connections: [BrokerConnection] = []
  private var lanes: [NIOLoopBound<any BenchLane>] = []
  private var running: [EventLoopFuture<LaneResult>] = []

  init(threadCount: Int) { self.group = MultiThreadedEventLoopGroup(numberOfThreads: threadCount) }

  /// Adds a lane for each place, which is a broker and what it does there.
  func add(
    _ places: [(address: BrokerAddress, partitions: [Int32])], _ configuration: ClientConfiguration, _ make: @escaping MakeLane
  ) async throws {
    for (address, partitions) in places {
      let connection = try await BrokerConnection.connect(to: address, configuration, on: self.group.next()).get()
      self.connections.append(connection)
      self.lanes.append(
        try await connection.eventLoop.submit {
          NIOLoopBound(try make(connection, partitions), eventLoop: connection.eventLoop)
        }.get())
    }
  }

  func start() {
    self.running = zip(self.connections, self.lanes).map { connection, lane in connection.eventLoop.flatSubmit { lane.value.run() } }
  }

  /// All lanes together, once each has ended. Throws what the first of them failed with.
  func total() async throws -> LaneResult {
    var total = LaneResult()
    var failure: (any Error)?
    for future in self.running {
      do { total.merge(try await future.get()) } catch { failure = failure ?? error }
    }
    if let failure { throw failure }
    return total
  }

  func close() async throws {
    for connection in self.connections {
      try? await connection.eventLoop.submit { connection.close(KafkaError(.closed, "the benchmark is over")) }.get()
    }
    // A lane that never ended ends now.
    _ = try? await self.total()
    try await self.group.shutdownGracefully()
  }
}

/// Runs lanes side by side and measures around them.
package struct BenchRunner {
  package struct Options {
    let client: ClientConfiguration
    let connections: Int
    let threads: Int
    let brokerPid: Int?
    /// Runs during the measurement, and is cancelled at its end.
    let showProgress: @Sendable () async -> Void

    package init(
      client: ClientConfiguration, connections: Int, threads: Int, brokerPid: Int?, showProgress: @escaping @Sendable () async -> Void
    ) {
      (self.client, self.connections, self.threads, self.brokerPid) = (client, connections, threads, brokerPid)
      self.showProgress = showProgress
    }
  }

  let target: BenchTarget
  let options: Options
  let name: String
  let parameters: [(String, JSONValue)]
  let latencyOf: String

  package init(target: BenchTarget, options: Options, name: String, parameters: [(String, JSONValue)], latencyOf: String) {
    (self.target, self.options, self.name, self.parameters, self.latencyOf) = (target, options, name, parameters, latencyOf)
  }

  /// Who reads what the lanes write, and how a reader's lane is made.
  package typealias Readers = (live: LiveReading, lane: BenchCrew.MakeLane)

  package func run(readers: Readers? = nil, lane: @escaping BenchCrew.MakeLane) async throws -> BenchReport {
    let crew = BenchCrew(threadCount: min(self.options.threads, self.options.connections))
    let audience = BenchCrew(threadCount: 1)
    let outcome: Result<BenchReport, any Error>
    do {
      let configuration = self.options.client
      try await crew.add(self.target.lanes(connections: self.options.connections), configuration, lane)
      if let readers {
        for _ in 0..<readers.live.readerCount { try await audience.add(self.target.lanes(connections: 1), configuration, readers.lane) }
      }
      outcome = .success(try await self.measure(crew, audience, readers?.live))
    } catch {
      outcome = .failure(error)
    }
    try await crew.close()
    try await audience.close()
    return try outcome.get()
  }

  private func measure(_ crew: BenchCrew, _ audience: BenchCrew, _ live: LiveReading?) async throws -> BenchReport {
    let meter = self.options.brokerPid.map { ProcessMeter(pid: $0) }
    let before = meter?.read()
    let ownBefore = ProcessMeter.ownCPUSeconds()
    let start = MonotonicClock.now()
    audience.start()
    crew.start()
    let clock = Task { [showProgress = self.options.showProgress] in await showProgress() }
    defer { clock.cancel() }
    let total = try await crew.total()
    let end = MonotonicClock.now()
    clock.cancel()
    await clock.value
    live?.endWriting(now: end)
    let read = try await audience.total()
    let own = ProcessMeter.ownCPUSeconds() - ownBefore
    let after = meter?.read()
    return BenchReport(
      name: self.name, parameters: self.parameters, records: total.records, bytes: total.bytes, requests: total.requests,
      seconds: Double((end - start).wholeNanoseconds) / 1e9, latency: total.latency, latencyOf: self.latencyOf, clientCPUSeconds: own,
      brokerCPUSeconds: after.flatMap { after in before.map { after.cpuSeconds - $0.cpuSeconds } },
      brokerPeakByteCount: after?.peakResidentByteCount, live: live?.report(read, since: start))
  }
}
