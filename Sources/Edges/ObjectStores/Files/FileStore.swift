import ConfigCore
import Environment
import NIOCore
import NIOPosix
import Synchronization

/// Runs the requests to an `ObjectDirectory` on worker threads, with a time limit: a network file system can hang.
final class FileStore: ObjectStore {
  private struct Job {
    let work: @Sendable () throws -> any Sendable
    let completion: Completion<any Sendable>
  }

  /// Whoever takes the job completes it. A timeout thereby also frees its bytes.
  private final class Slot: Sendable {
    let job: Mutex<Job?>

    init(_ job: Job) { self.job = Mutex(job) }
    func finish(_ result: Result<any Sendable, ObjectStoreError>) { self.job.withLock { $0.take() }?.completion(result) }
  }

  private static let pendingCountMax: Int = 1_024
  private static let workers: NIOThreadPool = {
    let pool: NIOThreadPool = NIOThreadPool(numberOfThreads: 4)
    pool.start()
    return pool
  }()

  let url: String
  private let directory: ObjectDirectory
  private let workers: NIOThreadPool = FileStore.workers
  private let pendingCount: Atomic<Int> = Atomic(0)

  init(_ url: StoreURL) { (self.url, self.directory) = (url.description, ObjectDirectory(root: "/" + url.path)) }

  func get(_ key: String, range: Range<Int>?, _ completion: @escaping Completion<StoredObject>) {
    self.run([key], completion) { try self.directory.read(key, range: range) }
  }

  func put(_ key: String, _ bytes: ByteBuffer, if condition: WriteCondition, _ completion: @escaping Completion<ObjectVersion>) {
    self.run([key], completion) { try self.directory.write(key, bytes, if: condition) }
  }

  func list(_ directory: String, token: String?, _ completion: @escaping Completion<ObjectPage>) {
    self.run([directory + "*"], completion) { try self.directory.list(directory, after: token ?? "") }
  }

  func delete(_ keys: [String], _ completion: @escaping Completion<Void>) { self.run(keys, completion) { try self.directory.delete(keys) } }

  private func run<Value: Sendable>(
    _ keys: [String], _ completion: @escaping Completion<Value>, work: @escaping @Sendable () throws -> Value
  ) {
    self.submit(Job(work: work) { completion($0.map { $0 as! Value }) }, keys)
  }

  /// Not generic, to keep the binary small.
  @inline(never) private func submit(_ job: Job, _ keys: [String]) {
    if let error = ObjectStoreError(invalidKeyAmong: keys) { return error.deliver(to: job.completion) }
    guard self.pendingCount.add(1, ordering: .relaxed).newValue <= Self.pendingCountMax else {
      self.pendingCount.subtract(1, ordering: .relaxed)
      return ObjectStoreError(.throttled, "\(Self.pendingCountMax) requests to \(self.url) are pending").deliver(to: job.completion)
    }
    let slot: Slot = Slot(job)
    let timer: Scheduled<Void> = ObjectStoreFactory.loop.scheduleTask(in: .seconds(60)) {
      slot.finish(.failure(.init(.unavailable, "the file system of \(self.url) did not respond within 60 seconds")))
    }
    self.workers.submit { _ in
      let result: Result<any Sendable, any Error>? = slot.job.withLock { $0 }.map { Result(catching: $0.work) }
      timer.cancel()
      self.pendingCount.subtract(1, ordering: .relaxed)
      if let result { slot.finish(result.mapError(Self.explain)) }
    }
  }

  private static func explain(_ error: any Error) -> ObjectStoreError {
    switch (error as? DiskError)?.kind {
    case .permissionDenied, .readOnly: ObjectStoreError(.denied, "\(error)")
    case .notADirectory: ObjectStoreError(.misconfigured, "\(error)")
    default: error as? ObjectStoreError ?? ObjectStoreError(.unavailable, "\(error)")
    }
  }
}
