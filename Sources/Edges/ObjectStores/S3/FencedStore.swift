import Dispatch
import Environment
import NIOCore
import Synchronization

/// Sends no conditional write before the server has shown that it enforces them. Nobody has to run `apus config check` for that.
final class FencedStore: ObjectStore {
  private struct State: Sendable {
    var isProven: Bool = false
    var lastingFailure: ObjectStoreError?
    /// The first starts the test. The callers bound their number.
    var waiting: [@Sendable (ObjectStoreError?) -> Void] = []
  }

  let store: S3Store
  private let state: Mutex<State> = Mutex(State())

  init(_ store: S3Store) { self.store = store }

  var url: String { self.store.url }

  func get(_ key: String, range: Range<Int>?, _ done: @escaping Completion<StoredObject>) { self.store.get(key, range: range, done) }
  func list(_ directory: String, token: String?, _ done: @escaping Completion<ObjectPage>) {
    self.store.list(directory, token: token, done)
  }
  func delete(_ keys: [String], _ done: @escaping Completion<Void>) { self.store.delete(keys, done) }

  func put(_ key: String, _ bytes: ByteBuffer, if condition: WriteCondition, _ done: @escaping Completion<ObjectVersion>) {
    let write: @Sendable (ObjectStoreError?) -> Void = { error in
      if let error { error.deliver(to: done) } else { self.store.put(key, bytes, if: condition, done) }
    }
    if condition != .always, let reason = self.store.bucket.dialect.withLock({ $0.reasonNotToTrust }) { return write(reason) }
    let place: Int = self.state.withLock { state in
      if state.isProven || condition == .always { return 0 }
      state.waiting.append(write)
      return state.waiting.count
    }
    if place == 0 { write(nil) } else if place == 1 { DispatchQueue.global().async { self.test() } }
  }

  private func test() {
    let probe: StoreProbe = StoreProbe(self, isThorough: false)
    var failure: ObjectStoreError? = self.state.withLock { $0.lastingFailure }
    do { if failure == nil { try probe.run() } } catch { failure = error }
    let waiting: [@Sendable (ObjectStoreError?) -> Void] = self.state.withLock { state in
      defer { state = State(isProven: failure == nil, lastingFailure: probe.hasLostRace ? failure : state.lastingFailure) }
      return state.waiting
    }
    for write in waiting { write(failure) }
  }
}
