import Dispatch

/// Runs a registry on a queue of its own. Reading or listing many schemas can take seconds, and health checks must not wait for that.
final class RegistryExecutor: SerialExecutor {
  private let queue: DispatchQueue = DispatchQueue(label: "schema-registry")

  func enqueue(_ job: consuming ExecutorJob) {
    let job: UnownedJob = UnownedJob(job)
    self.queue.async { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
  }

  func checkIsolated() { dispatchPrecondition(condition: .onQueue(self.queue)) }
}
