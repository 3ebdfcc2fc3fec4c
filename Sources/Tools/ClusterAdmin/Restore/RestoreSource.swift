import CommandSupport
import ConfigCore
import Environment
import Model
import NIOCore
import ObjectStores
import RemoteLog
import Tiering
import Wire

/// Reads another cluster's prefix of an object store. `Bucket` offers no writes outside its module.
package struct RestoreSource: Sendable {
  typealias Manifest = Result<CheckedManifest, TieringFault>

  /// A manifest, compared with listings of its objects.
  struct CheckedManifest: Sendable {
    var manifest: RemoteManifest?
    /// The segments that lack an object, here or in an earlier cluster's prefix.
    var missing: [RemoteSegment] = []
    /// Objects after its end, which it does not name.
    var laterCount: Int = 0
  }

  private static let concurrentReadCount: Int = 16

  let catalog: RemoteCatalogObject
  private let bucket: Bucket
  private let open: @Sendable (_ url: String) -> Bucket

  var url: String { self.bucket.url }

  package init(_ url: StoreURL, _ config: S3Config) async throws(CommandFailure) {
    let factory = ObjectStoreFactory(config)
    self.open = { Bucket(factory.store(at: $0)) { delay, retry in _ = factory.loop.scheduleTask(in: TimeAmount(delay), retry) } }
    let bucket: Bucket = self.open(url.description)
    switch await Self.wait({ bucket.read(RemoteCatalogObject.self, at: RemoteFormat.catalogKey, $0) }) {
    case .success(let found?): (self.catalog, self.bucket) = (found.message, bucket)
    case .success(nil): throw CommandFailure("there is no catalog at \(url); --from must be the source cluster's remote.storage.url")
    case .failure(let fault): throw CommandFailure("cannot read the catalog: \(fault.message)")
    }
  }

  /// Of the topics that can be restored, in order.
  package var topicNames: [String] { Set(self.catalog.topics.map { $0.name }.filter { !TopicName.isInternal($0) }).sorted() }

  /// A live topic comes before lost ones of its name, and the catalog lists the latest loss first.
  ///
  /// - Parameter onlyLost: for the cluster's own prefix.
  func topics(named names: [String], onlyLost: Bool) throws(CommandFailure) -> [RemoteCatalogObject.Topic] {
    var places: [String: Int] = [:]
    for (place, topic) in self.catalog.topics.enumerated() where topic.isLost ? places[topic.name] == nil : !onlyLost {
      places[topic.name] = place
    }
    var topics: [RemoteCatalogObject.Topic] = []
    for name in Set(names).sorted() {
      if TopicName.isInternal(name) { throw CommandFailure("\(name) is an internal topic, and cannot be restored") }
      guard let place = places[name] else {
        throw CommandFailure("the catalog at \(self.url) has no \(onlyLost ? "unknown " : "")topic '\(name)'")
      }
      guard (1...1_000_000).contains(self.catalog.topics[place].partitionCount) else {
        throw CommandFailure("the catalog at \(self.url) is corrupt: topic \(name) has an impossible partition count")
      }
      topics.append(self.catalog.topics[place])
    }
    return topics
  }

  /// In the order of `keys`.
  func manifests(of keys: [TopicIDPartition]) async -> [Manifest] {
    var results: [Manifest] = await self.check(keys)
    let missing: [Int] = results.indices.filter { if case .failure(let fault) = results[$0] { fault.kind == .missing } else { false } }
    if missing.isEmpty { return results }
    // A source that still runs writes a partition's first manifest just after its first object.
    try? await Task.sleep(for: .seconds(2))
    for (place, result) in zip(missing, await self.check(missing.map { keys[$0] })) { results[place] = result }
    return results
  }

  private func check(_ keys: [TopicIDPartition]) async -> [Manifest] {
    await withTaskGroup(of: (Int, Manifest).self) { group in
      var results = [Manifest](repeating: .success(CheckedManifest()), count: keys.count)
      for (place, key) in keys.enumerated() {
        if place >= Self.concurrentReadCount, let (done, result) = await group.next() { results[done] = result }
        group.addTask { (place, await self.check(key)) }
      }
      for await (done, result) in group { results[done] = result }
      return results
    }
  }

  private func check(_ key: TopicIDPartition) async -> Manifest {
    let objects = ManifestObjects(of: key, in: self.bucket)
    do throws(TieringFault) {
      var checked = CheckedManifest(manifest: try await Self.wait { objects.loadForRestore($0) }.get())
      let manifest = checked.manifest ?? RemoteManifest()
      var (audit, token): (ObjectAudit, String?) = (ObjectAudit(manifest), nil)
      repeat {
        let page = try await Self.wait { objects.list(token: token, $0) }.get()
        let orphans = audit.orphans(among: page.keys, upTo: LeaderEpoch(.max))
        checked.laterCount += orphans.count { RemoteSegment.baseOffset(objectName: $0) ?? .unknown >= manifest.endOffset }
        token = page.nextToken
      } while token != nil
      checked.missing = manifest.segments.filter { !$0.isRestored && audit.isMissing($0.id) }
      for source in manifest.sources {
        let (url, topic): (String, KafkaUUID) = try RemoteFormat.parse(source: source)
        let earlier: ManifestObjects = ManifestObjects(of: TopicIDPartition(topic, key.partition), in: self.open(url))
        let segments: [RemoteSegment] = manifest.segments.filter { manifest.source(of: $0) == source }
        checked.missing = try await Self.wait { earlier.findMissing(segments, $0) }.get() + checked.missing
      }
      guard checked.manifest == nil, checked.laterCount > 0 else { return .success(checked) }
      throw TieringFault(.missing, "\(self.url)/\(RemoteFormat.directory(of: key)) has records but no manifest")
    } catch { return .failure(error) }
  }

  /// Oldest first: after `__consumer_offsets` was created again, two objects can have the same group.
  func offsets(in directory: String, errors: inout [String]) async -> [RemoteOffsetsObject] {
    var (objects, token): ([RemoteOffsetsObject], String?) = ([], nil)
    var missing: [String] = self.catalog.positionKeys.filter { $0.hasPrefix(directory) }
    func fail(_ fault: TieringFault) { errors.append("some committed offsets cannot be restored: \(fault.message)") }
    repeat {
      let page: ObjectPage
      do { page = try await Self.wait { self.bucket.list(directory, token: token, $0) }.get() } catch {
        fail(error)
        return objects
      }
      missing.removeAll(where: page.keys.contains)
      for key in page.keys where Int32(key.dropFirst(directory.count)) != nil {
        switch await Self.wait({ self.bucket.read(RemoteOffsetsObject.self, at: key, $0) }) {
        case .success(let found?): objects.insert(found.message, at: objects.count { $0.writeTime < found.message.writeTime })
        case .success(nil): break
        case .failure(let fault): fail(fault)
        }
      }
      token = page.nextToken
    } while token != nil
    for key in missing { fail(TieringFault(.missing, "\(self.url)/\(key) is missing")) }
    return objects
  }

  private static func wait<Value: Sendable>(_ start: (@escaping Bucket.Completion<Value>) -> Void) async -> Result<Value, TieringFault> {
    await withCheckedContinuation { continuation in start { continuation.resume(returning: $0) } }
  }
}
