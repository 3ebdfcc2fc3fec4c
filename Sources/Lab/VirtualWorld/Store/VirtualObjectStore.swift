import Base
import Environment
import NIOCore

/// One process's connection to a `VirtualBucket`, or to a prefix in it.
struct VirtualObjectStore: ObjectStore {
  typealias Scheduler = @Sendable (Duration, @escaping @Sendable () -> Void) -> Void

  let url: String
  let bucket: VirtualBucket
  let machine: Int
  /// Carries a request to the bucket.
  let send: Scheduler
  /// Carries a response to the process.
  let respond: Scheduler

  private var prefix: String { String((self.url + "/").dropFirst(VirtualBucket.url.count + 1)) }

  func get(_ key: String, range: Range<Int>?, _ completion: @escaping Completion<StoredObject>) {
    self.request(completion) { self.bucket.get(self.prefix + key, range: range) }
  }

  func put(_ key: String, _ bytes: ByteBuffer, if condition: WriteCondition, _ completion: @escaping Completion<ObjectVersion>) {
    self.request(completion) { self.bucket.put(self.prefix + key, bytes, if: condition) }
  }

  func list(_ directory: String, token: String?, _ completion: @escaping Completion<ObjectPage>) {
    self.request(completion) {
      let (page, length): (ObjectPage, Int) = (self.bucket.list(self.prefix + directory, token: token), self.prefix.count)
      return .success(ObjectPage(keys: page.keys.map { String($0.dropFirst(length)) }, nextToken: page.nextToken))
    }
  }

  func delete(_ keys: [String], _ completion: @escaping Completion<Void>) {
    invariant(keys.count <= ObjectPage.keyCountMax, "a deletion of \(keys.count) objects")
    self.request(completion) { .success(self.bucket.delete(keys.map { self.prefix + $0 })) }
  }

  private func request<Value: Sendable>(
    _ completion: @escaping Completion<Value>, _ perform: @escaping @Sendable () -> Result<Value, ObjectStoreError>
  ) {
    let (bucket, faults, timeout): (VirtualBucket, StoreFaults, Int64) = (self.bucket, self.bucket.faults, StoreFaults.timeout)
    let delay: Duration = .milliseconds(bucket.draw(bucket.happens(faults.slowShare) ? 0...timeout : faults.latency))
    @Sendable func fail(_ kind: ObjectStoreError.Kind, after delay: Duration) {
      self.respond(delay) { completion(.failure(ObjectStoreError(kind, "\(self.url): \(kind.rawValue)"))) }
    }
    guard (self.url + "/").hasPrefix(VirtualBucket.url + "/") else { return fail(.misconfigured, after: delay) }
    if let kind = bucket.outage(for: self.machine) ?? (bucket.happens(faults.throttledShare) ? .throttled : nil) {
      bucket.report(.rejected(kind))
      return fail(kind, after: delay)
    }
    if bucket.happens(faults.lateShare) {
      self.send(.milliseconds(bucket.draw(timeout...StoreFaults.delayMax))) {
        bucket.report(.arrivedLate)
        _ = perform()
      }
      return fail(.unavailable, after: .milliseconds(timeout))
    }
    self.send(delay) {
      let (result, delay): (Result<Value, ObjectStoreError>, Duration) = (perform(), .milliseconds(bucket.draw(faults.latency)))
      guard bucket.happens(faults.lostResponseShare) else { return self.respond(delay) { completion(result) } }
      bucket.report(.responseLost)
      fail(.unavailable, after: delay)
    }
  }
}
