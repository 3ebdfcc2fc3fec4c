import Crypto
import Schemas
import Synchronization

/// Remembers a worker's responses. A registration is decided again before each attempt to append it, and must be quick then.
final class WorkerMemo: Sendable {
  private struct Entry {
    let result: Result<[UInt8], SchemaError>
    let time: ContinuousClock.Instant
  }

  private struct State {
    var new: [SHA256.Digest: Entry] = [:]
    /// Replaced by `new` when that is full.
    var old: [SHA256.Digest: Entry] = [:]
    var newByteCount: Int = 0
  }

  private static let newByteCountMax: Int = 16 << 20
  /// A fault can come from a busy machine. But the retries of one subject's clients must not keep the worker from all others.
  private static let faultTime: Duration = .seconds(120)

  private let worker: SchemaService.Transport
  private let state: Mutex<State> = Mutex(State())

  init(_ worker: @escaping SchemaService.Transport) { self.worker = worker }

  private final class Miss: Sendable {
    let isSeen: Atomic<Bool> = Atomic(false)
  }

  private func entry(_ key: SHA256.Digest) -> Entry? {
    guard let entry = self.state.withLock({ $0.new[key] ?? $0.old[key] }) else { return nil }
    if case .failure = entry.result, .now > entry.time + Self.faultTime { return nil }
    return entry
  }

  /// Nil if `body` needed the worker.
  func withKnownResponses<Value>(_ body: (@escaping SchemaService.Transport) -> Value) -> Value? {
    let miss: Miss = Miss()
    let value: Value = body { request throws(SchemaError) in
      if let entry = self.entry(SHA256.hash(data: request)) { return try entry.result.get() }
      miss.isSeen.store(true, ordering: .relaxed)
      throw SchemaError("it is not known yet", isFault: true)
    }
    return miss.isSeen.load(ordering: .relaxed) ? nil : .some(value)
  }

  /// Blocks.
  func respond(to request: [UInt8]) throws(SchemaError) -> [UInt8] {
    let key: SHA256.Digest = SHA256.hash(data: request)
    let known: Entry? = self.entry(key)
    let entry: Entry = known ?? Entry(result: Result { () throws(SchemaError) in try self.worker(request) }, time: .now)
    self.state.withLock { state in
      if state.newByteCount > Self.newByteCountMax { state = State(old: state.new) }
      guard state.new.updateValue(entry, forKey: key) == nil || known == nil else { return }
      state.newByteCount += 512 + ((try? entry.result.get())?.count ?? 0)
    }
    return try entry.result.get()
  }
}
