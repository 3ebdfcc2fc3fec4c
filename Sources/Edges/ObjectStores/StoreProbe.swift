import Environment
import NIOCore
import Synchronization

/// Tests that a store does all that tiered storage relies on, with one object below `probes/`.
package final class StoreProbe {
  /// What works, but deserves a look.
  package private(set) var warnings: [String] = []
  /// Another test could pass by luck.
  private(set) var hasLostRace: Bool = false

  private let isThorough: Bool
  private let bucket: S3Bucket?
  private let store: any ObjectStore
  private let directory: String = "probes/\(String(UInt64.random(in: .min ... .max), radix: 16))/"
  private var key: String { self.directory + "object" }

  /// - Parameter isThorough: false tests only the conditions, and repeats nothing.
  package init(_ store: any ObjectStore, isThorough: Bool = true) {
    let s3: S3Store? = (store as? FencedStore)?.store
    (self.bucket, self.isThorough) = (s3?.bucket, isThorough)
    if let s3 { self.store = s3 } else { self.store = store }
  }

  /// How the server differs from AWS.
  package var differences: [String] { self.bucket?.dialect.withLock { $0.differences } ?? [] }

  /// Blocks. The error names the step and the cause.
  package func run() throws(ObjectStoreError) {
    let first: ObjectVersion = try self.write("first", if: .always)
    do throws(ObjectStoreError) {
      try self.expectConflict(.absent, "If-None-Match")
      let second: ObjectVersion = try self.replace(first)
      try self.expectConflict(.version(first), "If-Match")
      if let reason = self.bucket?.dialect.withLock({ $0.reasonNotToTrust }) { throw reason }
      if self.isThorough { try self.test(second) } else { try self.race(from: second) }
    } catch {
      try? self.delete()
      throw error
    }
    if !self.isThorough { try? self.delete() }
    guard self.bucket?.dialect.withLock({ $0.keepsVersions }) == true else { return }
    self.warnings.append("the bucket is versioned, so deletions free no space unless a lifecycle rule expires noncurrent versions")
  }

  /// Finds the form of `If-Match` that the server takes. Nobody else writes this object, so a conflict is no race.
  private func replace(_ version: ObjectVersion) throws(ObjectStoreError) -> ObjectVersion {
    for _ in 0..<2 {
      do { return try self.write("0123456789", if: .version(version)) } catch { if error.kind != .conflict { throw error } }
      // An attempt that failed may have been applied.
      let current: StoredObject = try self.read(nil)
      if String(buffer: current.bytes) == "0123456789" { return current.version }
      self.bucket?.dialect.withLock { $0.omitsQuotes.toggle() }
    }
    throw ObjectStoreError(.misconfigured, "the store rejects If-Match with an object's current ETag; it needs conditional writes")
  }

  /// Some servers check a condition and write in two steps.
  private func race(from version: ObjectVersion) throws(ObjectStoreError) {
    let writes: [EventLoopFuture<ObjectVersion>] = (0..<3).map { number in
      Self.future { self.store.put(self.key, ByteBuffer(string: "race \(number)"), if: .version(version), $0) }
    }
    let count: Int = writes.count { (try? $0.wait()) != nil }
    self.hasLostRace = count > 1
    try self.require(count <= 1, "\(count) concurrent writes passed the same If-Match, so a former leader could overwrite the remote log")
  }

  private func test(_ second: ObjectVersion) throws(ObjectStoreError) {
    let whole: StoredObject = try self.read(nil)
    try self.require(String(buffer: whole.bytes) == "0123456789" && whole.version == second, "a read does not return the last write")
    try self.require(String(buffer: try self.read(2..<5).bytes) == "234", "a ranged read returns the wrong bytes")
    try self.require(try self.list() == [self.key], "a listing does not show the last write")
    try self.race(from: second)
    try self.delete()
    try self.expectConflict(.version(second), "If-Match on a deleted object")
    do { _ = try self.read(nil, step: "read a missing object") } catch {
      if error.kind == .notFound { return }
      throw error
    }
    try self.require(false, "a deleted object can still be read")
  }

  private func expectConflict(_ condition: WriteCondition, _ header: String) throws(ObjectStoreError) {
    do { _ = try self.write("conflict", if: condition) } catch {
      if error.kind == .conflict { return }
      throw error
    }
    try self.require(false, "the store ignores \(header), so a former leader could overwrite the remote log; it needs conditional writes")
  }

  private func write(_ text: String, if condition: WriteCondition) throws(ObjectStoreError) -> ObjectVersion {
    try self.wait("write") { self.store.put(self.key, ByteBuffer(string: text), if: condition, $0) }
  }

  private func read(_ range: Range<Int>?, step: String = "read") throws(ObjectStoreError) -> StoredObject {
    try self.wait(step) { self.store.get(self.key, range: range, $0) }
  }

  private func delete() throws(ObjectStoreError) { try self.wait("delete") { self.store.delete([self.key], $0) } }

  private func list() throws(ObjectStoreError) -> [String] {
    var (keys, token): ([String], String?) = ([], nil)
    for _ in 0..<100 {
      let page: ObjectPage = try self.wait("list") { self.store.list(self.directory, token: token, $0) }
      (keys, token) = (keys + page.keys, page.nextToken)
      if token == nil { return keys }
    }
    throw ObjectStoreError(.misconfigured, "a listing does not end")
  }

  private func require(_ condition: Bool, _ problem: String) throws(ObjectStoreError) {
    if !condition { throw ObjectStoreError(.misconfigured, problem) }
  }

  private typealias Start<Value> = (@escaping @Sendable (Result<Value, ObjectStoreError>) -> Void) -> Void

  private static func future<Value: Sendable>(_ start: Start<Value>) -> EventLoopFuture<Value> {
    let promise: EventLoopPromise<Value> = ObjectStoreFactory.loop.makePromise()
    start { promise.completeWith($0.mapError { $0 }) }
    return promise.futureResult
  }

  private func wait<Value: Sendable>(_ step: String, _ start: Start<Value>) throws(ObjectStoreError) -> Value {
    var (pauseMs, deadline): (Int64, NIODeadline) = (100, .now() + .seconds(30))
    var passed: String?
    while true {
      do {
        let value: Value = try Self.future(start).wait()
        if let passed { self.warnings.append(passed) }
        return value
      } catch {
        let kind: ObjectStoreError.Kind = (error as? ObjectStoreError)?.kind ?? .unavailable
        guard self.isThorough, kind == .unavailable || kind == .throttled, pauseMs < 1_000, NIODeadline.now() < deadline else {
          if let passed, kind == .conflict { self.warnings.append(passed) }
          throw ObjectStoreError(kind, "cannot \(step): \(error)")
        }
        passed = "an attempt to \(step) had to be repeated: \(error)"
      }
      try? ObjectStoreFactory.loop.scheduleTask(in: .milliseconds(pauseMs)) {}.futureResult.wait()
      pauseMs *= 3
    }
  }
}
