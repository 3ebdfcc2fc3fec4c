import ConfigCore
import Environment
import FoundationEssentials
import NIOCore
import NIOPosix
import Synchronization

/// Opens object stores by URL, for a node or a command. Stores in one bucket share their connections and credentials.
///
/// Threads start with the first factory and the first directory, and inherit the caller's priority.
package final class ObjectStoreFactory: Sendable {
  private struct Opened {
    var stores: [String: any ObjectStore] = [:]
    var buckets: [String: S3Bucket] = [:]
  }

  /// Runs HTTP, the time limits and the completions of S3.
  static let loop: any EventLoop = ObjectStoreFactory.group.next()
  private static let group: MultiThreadedEventLoopGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)

  package let loop: any EventLoop = ObjectStoreFactory.loop
  private let config: S3Config
  private let environment: [String: String]
  private let opened: Mutex<Opened> = Mutex(Opened())

  /// - Parameter environment: nil for that of the process.
  package init(_ config: S3Config = S3Config(), environment: [String: String]? = nil) {
    (self.config, self.environment) = (config, environment ?? ProcessInfo.processInfo.environment)
  }

  /// One warning if there are AWS settings that Apus does not honour. Reads the profile's files.
  package static func ignoredSettings(_ tiering: TieringConfig) -> [String] {
    guard (try? StoreURL(tiering.url))?.bucket != nil,
      let names = (try? AWSSettings(tiering.s3, environment: ProcessInfo.processInfo.environment))?.ignored, !names.isEmpty
    else { return [] }
    return ["Apus ignores these AWS settings: \(names.joined(separator: ", ")). Docs/object-stores.md lists those that it reads"]
  }

  /// Does no I/O. If `text` is no `StoreURL`, each request fails with the reason.
  package func store(at text: String) -> any ObjectStore {
    let url: StoreURL
    do { url = try StoreURL(text) } catch { return InvalidStore(error: .init(.misconfigured, "the store's URL is invalid: \(error)")) }
    return self.opened.withLock { opened in
      if let store = opened.stores[url.description] { return store }
      let store: any ObjectStore
      if let name = url.bucket {
        let bucket: S3Bucket = opened.buckets[name] ?? S3Bucket(name, self.config, environment: self.environment)
        opened.buckets[name] = bucket
        store = FencedStore(S3Store(url, in: bucket))
      } else {
        store = FileStore(url)
      }
      opened.stores[url.description] = store
      return store
    }
  }
}

/// Stands for a URL that does not parse, and that may hold a secret.
private struct InvalidStore: ObjectStore {
  let url: String = "[invalid URL]"
  let error: ObjectStoreError

  func get(_: String, range: Range<Int>?, _ completion: @escaping Completion<StoredObject>) { self.error.deliver(to: completion) }
  func list(_: String, token: String?, _ completion: @escaping Completion<ObjectPage>) { self.error.deliver(to: completion) }
  func delete(_: [String], _ completion: @escaping Completion<Void>) { self.error.deliver(to: completion) }
  func put(_: String, _: ByteBuffer, if _: WriteCondition, _ completion: @escaping Completion<ObjectVersion>) {
    self.error.deliver(to: completion)
  }
}

extension ObjectStoreError {
  /// Fails a request, but not from within the call.
  func deliver<Value>(to completion: @escaping @Sendable (Result<Value, ObjectStoreError>) -> Void) {
    ObjectStoreFactory.loop.execute { completion(.failure(self)) }
  }

  /// Non-nil if one of `keys` could name something outside the store, or one of a directory's own files.
  init?(invalidKeyAmong keys: [String]) {
    func isInvalid(_ key: String) -> Bool {
      key.utf8.contains(0) || ObjectDirectory.components(key).contains { ["", ".", "..", ObjectDirectory.workName].contains($0) }
    }
    guard let key = keys.first(where: isInvalid) else { return nil }
    self.init(.misconfigured, "\(key.debugDescription) is not a valid key")
  }
}
