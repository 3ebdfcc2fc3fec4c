import Environment
import LogCore
import Model
import NIOCore
import Peers
import Tiering
import Wire

/// Reads and writes one partition's manifest and its pages.
public struct ManifestObjects: Sendable {
  public typealias Loaded = (manifest: RemoteManifest, version: ObjectVersion)

  let bucket: Bucket
  let directory: String
  private let key: TopicIDPartition

  private static var concurrentPageCount: Int { 8 }

  public init(of key: TopicIDPartition, in bucket: Bucket) {
    (self.key, self.bucket, self.directory) = (key, bucket, RemoteFormat.directory(of: key))
  }

  /// Nil if there is none. The pages of `known` are not read again.
  public func load(known: RemoteManifest? = nil, _ done: @escaping Bucket.Completion<Loaded?>) {
    self.bucket.read(RemoteManifestObject.self, at: self.directory + RemoteManifest.objectName) { result in
      do throws(TieringFault) {
        guard let (object, version) = try result.get() else { return done(.success(nil)) }
        var manifest: RemoteManifest = try self.manifest(object, name: RemoteManifest.objectName)
        if let known, known.startOffset <= manifest.startOffset {
          let pages: [UploadID: [RemoteSegment]] = Dictionary(known.pages.map { ($0.id, $0.segments) }) { first, _ in first }
          for index in manifest.pages.indices { manifest.pages[index].segments = pages[manifest.pages[index].id] ?? [] }
        }
        self.loadPages(of: manifest) { done($0.map { ($0, version) }) }
      } catch { done(.failure(error)) }
    }
  }

  /// Without the uploads that were set aside after it was written.
  public func loadForRestore(_ done: @escaping Bucket.Completion<RemoteManifest?>) {
    self.load { result in
      guard case .success(let stored?) = result else { return done(result.map { _ in nil }) }
      self.loadSetAsideList { list in done(list.map { $0.applied(to: stored.manifest) }) }
    }
  }

  func loadSetAsideList(_ done: @escaping Bucket.Completion<SetAsideList>) {
    self.bucket.read(RemoteManifestObject.self, at: self.directory + SetAsideList.objectName) { result in
      do throws(TieringFault) {
        guard let object = try result.get()?.message else { return done(.success(SetAsideList())) }
        done(.success(SetAsideList(of: try self.manifest(object, name: SetAsideList.objectName))))
      } catch {
        // That is S3's response for a missing object, without the permission to list.
        done(error.kind == .denied ? .success(SetAsideList()) : .failure(error))
      }
    }
  }

  func write(_ list: SetAsideList, _ done: @escaping Bucket.Completion<ObjectVersion>) {
    self.bucket.put(self.directory + SetAsideList.objectName, RemoteFormat.encode(self.object(list.content)), if: .always, done)
  }

  /// The keys are relative to the partition.
  public func list(token: String?, _ done: @escaping Bucket.Completion<ObjectPage>) {
    self.bucket.list(self.directory, token: token) { result in
      done(result.map { page in ObjectPage(keys: page.keys.map { String($0.dropFirst(self.directory.count)) }, nextToken: page.nextToken) })
    }
  }

  /// Lists the objects, and returns those of `segments` that lack one.
  public func findMissing(_ segments: [RemoteSegment], _ done: @escaping Bucket.Completion<[RemoteSegment]>) {
    @Sendable func audit(_ before: ObjectAudit, token: String?) {
      self.list(token: token) { result in
        var next: ObjectAudit = before
        let page: ObjectPage
        do throws(TieringFault) { page = try result.get() } catch { return done(.failure(error)) }
        _ = next.orphans(among: page.keys, upTo: .unknown)
        if let token = page.nextToken {
          audit(next, token: token)
        } else {
          done(.success(segments.filter { next.isMissing($0.id) }))
        }
      }
    }
    if segments.isEmpty { done(.success([])) } else { audit(ObjectAudit(segments), token: nil) }
  }

  func commit(
    _ manifest: RemoteManifest, pages: ArraySlice<RemoteManifest.Page>, if condition: WriteCondition,
    _ done: @escaping Bucket.Completion<ObjectVersion>
  ) {
    guard let page = pages.first else {
      return self.bucket.put(self.directory + RemoteManifest.objectName, RemoteFormat.encode(self.object(manifest)), if: condition, done)
    }
    var content: RemoteManifest = RemoteManifest()
    (content.revision, content.recent) = (page.id, page.segments)
    self.bucket.put(self.directory + page.id.pageName, RemoteFormat.encode(self.object(content)), if: .always) { result in
      if case .failure = result { done(result) } else { self.commit(manifest, pages: pages.dropFirst(), if: condition, done) }
    }
  }

  private func loadPages(of partial: RemoteManifest, _ done: @escaping Bucket.Completion<RemoteManifest>) {
    let indices: [Int] = Array(partial.pages.indices.filter { partial.pages[$0].segments.isEmpty }.prefix(Self.concurrentPageCount))
    if indices.isEmpty {
      var manifest: RemoteManifest = partial
      manifest.advanceStart(to: manifest.startOffset)
      return done(manifest.isConsistent ? .success(manifest) : .failure(self.corrupt(RemoteManifest.objectName, "its segments have gaps")))
    }
    let pages: ResponseCollector<Result<StoredObject, TieringFault>> = ResponseCollector(count: indices.count) { results in
      var manifest: RemoteManifest = partial
      do throws(TieringFault) {
        for (index, result) in zip(indices, results) {
          let name: String = manifest.pages[index].id.pageName
          let object: RemoteManifestObject = try RemoteFormat.decode(result.get().bytes, name: self.bucket.url(of: self.directory + name))
          let page: RemoteManifest = try self.manifest(object, name: name)
          guard page.revision == manifest.pages[index].id, !page.recent.isEmpty else { throw self.corrupt(name, "it is another page") }
          manifest.pages[index].segments = page.recent
        }
      } catch { return done(.failure(error)) }
      self.loadPages(of: manifest, done)
    }
    for (place, index) in indices.enumerated() {
      self.bucket.get(self.directory + partial.pages[index].id.pageName, range: nil) { pages.note($0, at: place) }
    }
  }

  // MARK: - The stored form

  private func corrupt(_ name: String, _ reason: String) -> TieringFault { .corrupt(self.bucket.url(of: self.directory + name), reason) }

  private func object(_ manifest: RemoteManifest) -> RemoteManifestObject {
    func entry(_ segment: RemoteSegment, isDiverged: Bool) -> RemoteManifestObject.Segment {
      .init(
        leaderEpoch: segment.id.epoch.rawValue, nonce: Int64(bitPattern: segment.id.nonce), baseOffset: segment.baseOffset.rawValue,
        endOffset: segment.endOffset.rawValue, maxTimestamp: segment.maxTimestamp.rawValue, uploadTime: segment.uploadTime.rawValue,
        size: segment.byteCount, storedSize: segment.storedByteCount, partCount: Int16(segment.partCount),
        indexStart: segment.indexBytes.lowerBound, indexEnd: segment.indexBytes.upperBound, source: segment.source, isDiverged: isDiverged)
    }
    return RemoteManifestObject(
      topicId: self.key.topicID, partitionIndex: self.key.partition.rawValue, leaderEpoch: manifest.revision.epoch.rawValue,
      nonce: Int64(bitPattern: manifest.revision.nonce), startOffset: manifest.startOffset.rawValue,
      epochs: manifest.epochs.entries.map { .init(leaderEpoch: $0.epoch.rawValue, startOffset: $0.startOffset.rawValue) },
      pages: manifest.pages.map { .init(leaderEpoch: $0.id.epoch.rawValue, nonce: Int64(bitPattern: $0.id.nonce)) },
      segments: manifest.recent.map { entry($0, isDiverged: false) } + manifest.diverged.map { entry($0, isDiverged: true) },
      sources: manifest.sources, producers: ByteBuffer(bytes: manifest.producers.map(ProducerSnapshot.encode) ?? []),
      restoredEnd: manifest.restoredEnd.rawValue, generation: manifest.generation,
      removedTombstonesEnd: manifest.removedTombstonesEnd.rawValue, compactedEnd: manifest.compactedEnd.rawValue,
      isWithdrawn: manifest.isWithdrawn, isBackup: manifest.isBackup)
  }

  /// Its pages have no segments yet.
  private func manifest(_ object: RemoteManifestObject, name: String) throws(TieringFault) -> RemoteManifest {
    func id(_ epoch: Int32, _ nonce: Int64) -> UploadID { UploadID(epoch: LeaderEpoch(epoch), nonce: UInt64(bitPattern: nonce)) }
    guard object.topicId == self.key.topicID, object.partitionIndex == self.key.partition.rawValue else {
      throw self.corrupt(name, "it belongs to partition \(object.partitionIndex) of topic \(object.topicId)")
    }
    var manifest: RemoteManifest = RemoteManifest()
    (manifest.revision, manifest.startOffset, manifest.sources) = (
      id(object.leaderEpoch, object.nonce), Offset(object.startOffset), object.sources
    )
    for entry in object.epochs { manifest.epochs.assign(LeaderEpoch(entry.leaderEpoch), startOffset: Offset(entry.startOffset)) }
    manifest.pages = object.pages.map { .init(id: id($0.leaderEpoch, $0.nonce), segments: []) }
    manifest.recent.reserveCapacity(object.segments.count)
    manifest.producers = try? ProducerSnapshot.decode(Array(buffer: object.producers), endOffset: .zero)
    manifest.restoredEnd = Offset(object.restoredEnd)
    manifest.removedTombstonesEnd = Offset(object.removedTombstonesEnd)
    manifest.compactedEnd = Offset(object.compactedEnd)
    (manifest.isWithdrawn, manifest.isBackup) = (object.isWithdrawn, object.isBackup)
    manifest.generation = object.generation
    let sizes: Range<Int64> = 0..<1 << 32
    for entry in object.segments {
      guard 0 <= entry.baseOffset, entry.baseOffset < entry.endOffset, entry.endOffset < 1 << 62, 0 <= entry.indexStart,
        entry.indexStart < entry.indexEnd, entry.partCount > 0, entry.uploadTime >= 0, sizes.contains(entry.size),
        sizes.contains(entry.storedSize), entry.source < .max
      else { throw self.corrupt(name, "the segment at offset \(entry.baseOffset) has impossible bounds") }
      var segment: RemoteSegment = RemoteSegment(
        id: id(entry.leaderEpoch, entry.nonce), offsets: Offset(entry.baseOffset)..<Offset(entry.endOffset))
      (segment.maxTimestamp, segment.uploadTime) = (Timestamp(entry.maxTimestamp), Timestamp(entry.uploadTime))
      (segment.byteCount, segment.storedByteCount, segment.partCount) = (entry.size, entry.storedSize, Int32(entry.partCount))
      (segment.indexBytes, segment.source) = (entry.indexStart..<entry.indexEnd, entry.source)
      if entry.isDiverged { manifest.diverged.append(segment) } else { manifest.recent.append(segment) }
    }
    return manifest
  }
}
