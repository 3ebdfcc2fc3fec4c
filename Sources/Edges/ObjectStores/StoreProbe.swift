import Environment
import NIOCore

/// Tests that a store does all that tiered storage relies on, with one object below `probes/`.
package struct StoreProbe {
  private let store: any ObjectStore
  private let directory: String = "probes/\(String(UInt64.random(in: .min ... .max), radix: 16))/"
  private var key: String { self.directory + "object" }

  package init(_ store: any ObjectStore) { self.store = store }

  /// Blocks. The error names the step and the cause.
  package func run() throws(ObjectStoreError) {
    let first: ObjectVersion = try self.write("first", if: .absent)
    do { try self.test(first) } catch {
      try? self.delete()
      throw error
    }
  }

  private func test(_ first: ObjectVersion) throws(ObjectStoreError) {
    try self.expectConflict(.absent, "If-None-Match")
    let second: ObjectVersion = try self.write("0123456789", if: .version(first))
    try self.expectConflict(.version(first), "If-Match")
    let whole: StoredObject = try self.read(nil)
    try self.require(String(buffer: whole.bytes) == "0123456789" && whole.version == second, "a read does not return the last write")
    try self.require(String(buffer: try self.read(2..<5).bytes) == "234", "a ranged read returns the wrong bytes")
    try self.require(try self.list() == [self.key], "a listing does not show the last write")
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

  private func wait<Value: Sendable>(
    _ step: String, _ start: (@escaping @Sendable (Result<Value, ObjectStoreError>) -> Void) -> Void
  ) throws(ObjectStoreError) -> Value {
    let promise: EventLoopPromise<Value> = ObjectStoreFactory.loop.makePromise()
    start { promise.completeWith($0.mapError { $0 }) }
    do { return try promise.futureResult.wait() } catch {
      throw ObjectStoreError((error as? ObjectStoreError)?.kind ?? .unavailable, "cannot \(step): \(error)")
    }
  }
}
