import Base
import Environment
import NIOCore
import Synchronization
import Tiering
import Wire

/// The requests that a node has made to object stores.
public final class StoreTraffic: Sendable {
  public struct Counts: Hashable, Sendable {
    public var requestCount: Int64 = 0
    /// A missing object and a lost race do not count.
    public var errorCount: Int64 = 0
    public var uploadedByteCount: Int64 = 0
    public var downloadedByteCount: Int64 = 0

    public init() {}
  }

  let counts: Mutex<Counts> = Mutex(Counts())

  public init() {}
}

/// An object store with a few quick retries, checked messages, and errors as operators see them.
public struct Bucket: Sendable {
  public typealias Completion<Value> = @Sendable (Result<Value, TieringFault>) -> Void
  public typealias Scheduler = @Sendable (Duration, @escaping @Sendable () -> Void) -> Void

  private let store: (any ObjectStore)?
  private let traffic: StoreTraffic
  private let after: Scheduler

  private static var attemptCountMax: Int { 4 }

  /// - Parameters:
  ///   - store: nil on a broker that has tiered storage off.
  ///   - after: runs a retry. It may add jitter, and has to use a thread that may hash megabytes.
  public init(_ store: (any ObjectStore)?, traffic: StoreTraffic = StoreTraffic(), after: @escaping Scheduler) {
    (self.store, self.traffic, self.after) = (store, traffic, after)
  }

  public var url: String { self.store?.url ?? "" }
  func url(of key: String) -> String { "\(self.url)/\(key)" }

  /// Nil if there is no such object.
  public func read<Message: VersionedMessage>(
    _ type: Message.Type, at key: String, _ done: @escaping Completion<(message: Message, version: ObjectVersion)?>
  ) {
    self.get(key, range: nil) { result in
      do throws(TieringFault) {
        let object: StoredObject = try result.get()
        done(.success((try RemoteFormat.decode(object.bytes, name: self.url(of: key)), object.version)))
      } catch { done(error.kind == .missing ? .success(nil) : .failure(error)) }
    }
  }

  public func list(_ directory: String, token: String?, _ done: @escaping Completion<ObjectPage>) {
    self.attempt(directory, done) { $0.list(directory, token: token, $1) }
  }

  func get(_ key: String, range: Range<Int>?, _ done: @escaping Completion<StoredObject>) {
    let counted: Completion<StoredObject> = { result in
      if case .success(let object) = result { self.traffic.counts.withLock { $0.downloadedByteCount += Int64(object.bytes.readableBytes) } }
      done(result)
    }
    self.attempt(key, counted) { $0.get(key, range: range, $1) }
  }

  /// A conflict can be with an earlier attempt of this call.
  func put(_ key: String, _ bytes: ByteBuffer, if condition: WriteCondition, _ done: @escaping Completion<ObjectVersion>) {
    let counted: Completion<ObjectVersion> = { result in
      if case .success = result { self.traffic.counts.withLock { $0.uploadedByteCount += Int64(bytes.readableBytes) } }
      done(result)
    }
    self.attempt(key, counted) { $0.put(key, bytes, if: condition, $1) }
  }

  func delete(_ keys: [String], _ done: @escaping Completion<Void>) { self.attempt("", done) { $0.delete(keys, $1) } }

  private func attempt<Value: Sendable>(
    _ key: String, _ done: @escaping Completion<Value>, number: Int = 1,
    _ call: @escaping @Sendable (any ObjectStore, @escaping @Sendable (Result<Value, ObjectStoreError>) -> Void) -> Void
  ) {
    guard let store = self.store else {
      let advice: String = "set remote.log.storage.system.enable=true and remote.storage.url"
      return self.after(.zero) { done(.failure(TieringFault(.misconfigured, "tiered storage is off on this broker: \(advice)"))) }
    }
    self.traffic.counts.withLock { $0.requestCount += 1 }
    call(store) { result in
      if case .failure(let error) = result, error.kind != .notFound, error.kind != .conflict {
        self.traffic.counts.withLock { $0.errorCount += 1 }
        if error.kind == .throttled || error.kind == .unavailable, number < Self.attemptCountMax {
          let delay: Duration = ExponentialBackoff(from: .milliseconds(25)).delay(step: number)
          return self.after(delay) { self.attempt(key, done, number: number + 1, call) }
        }
      }
      done(result.mapError { self.fault($0, key) })
    }
  }

  private func fault(_ error: ObjectStoreError, _ key: String) -> TieringFault {
    switch error.kind {
    case .notFound: TieringFault(.missing, "\(self.url(of: key)) does not exist")
    case .conflict: TieringFault(.conflict, "another broker has changed \(self.url(of: key))")
    case .throttled: TieringFault(.throttled, error.description)
    case .denied: TieringFault(.denied, error.description)
    case .unavailable: TieringFault(.unavailable, error.description)
    case .misconfigured: TieringFault(.misconfigured, error.description)
    case .corrupt: TieringFault(.corrupt, error.description)
    }
  }
}
