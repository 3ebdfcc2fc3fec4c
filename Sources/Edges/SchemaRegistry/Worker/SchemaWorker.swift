import Dispatch
import Logging
import Schemas
import Synchronization

/// Supervises a `WorkerProcess`: starts it on demand, sends it one request at a time, and ends it after a fault or an idle minute.
package final class SchemaWorker: Sendable {
  package struct Limits: Sendable {
    let time: Duration
    let byteCount: Int

    package init(time: Duration, byteCount: Int) { (self.time, self.byteCount) = (time, byteCount) }
  }

  private struct State {
    var process: WorkerProcess?
    var requestCount: Int = 0
    var isWatched: Bool = false
  }

  package let faultCount: Atomic<Int> = Atomic(0)
  private let limits: Limits
  private let log: Logger
  /// The listeners' connection limits bound what waits here.
  private let queue: DispatchQueue = DispatchQueue(label: "schema-worker")
  private let state: Mutex<State> = Mutex(State())

  package init(_ limits: Limits, log: Logger) { (self.limits, self.log) = (limits, log) }

  /// Runs work that calls `respond`, on a thread that may wait for it.
  func perform<Value: Sendable>(_ work: @escaping @Sendable () -> Value) async -> Value {
    await withCheckedContinuation { continuation in self.queue.async { continuation.resume(returning: work()) } }
  }

  /// Blocks.
  func respond(to request: [UInt8]) throws(SchemaError) -> [UInt8] {
    do throws(SchemaError) {
      return try self.state.withLock { state throws(SchemaError) in
        state.requestCount += 1
        if !exchange(&state.isWatched, with: true) { self.endIfIdle(since: state.requestCount) }
        return try self.send(request, to: &state.process)
      }
    } catch {
      self.faultCount.add(1, ordering: .relaxed)
      self.log.warning("schema work failed", metadata: ["reason": "\(error)"])
      throw error
    }
  }

  private func send(_ request: [UInt8], to running: inout WorkerProcess?) throws(SchemaError) -> [UInt8] {
    let process: WorkerProcess = if let running { running } else { try WorkerProcess(self.limits) }
    let deadline: ContinuousClock.Instant = .now + self.limits.time
    let channel: WorkerChannel = WorkerChannel(descriptor: process.channel.descriptor, deadline: deadline)
    if channel.send(request), let response = channel.receive(byteCountMax: SchemaService.responseBytesMax) {
      running = process
      return response
    }
    let (isLate, ending, wasUsed): (Bool, String, Bool) = (.now >= deadline, process.end(), running.take() != nil)
    if isLate { throw SchemaError("the schema worker took longer than schema.worker.timeout.ms (\(self.limits.time))", isFault: true) }
    // It may have been killed while idle, or have held memory for earlier requests.
    if wasUsed { return try self.send(request, to: &running) }
    throw SchemaError(
      "the schema worker ended with \(ending): it crashed, or exceeded schema.worker.memory.bytes (\(self.limits.byteCount))", isFault: true
    )
  }

  private func endIfIdle(since count: Int) {
    self.queue.asyncAfter(deadline: .now() + 30) {
      self.state.withLock { state in
        guard state.requestCount == count else { return self.endIfIdle(since: state.requestCount) }
        state.process?.end()
        state = State()
      }
    }
  }
}
