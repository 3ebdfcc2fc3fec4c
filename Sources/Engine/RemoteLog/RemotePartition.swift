import Base
import Environment
import LogCore
import Model
import Synchronization
import Tiering
import Wire

/// Runs one replica's `TieringMachine` on the control lane, and publishes its manifest and status.
///
/// Its public members may be used under the partition lock. It never holds a lock of its own while it calls the replica.
public final class RemotePartition: Sendable {
  private struct Published: Sendable {
    var manifest: RemoteManifest?
    var status: TieringStatus?
    var hasEnded: Bool = false
    var isRetentionQueued: Bool = false
    var holdsCompaction: Bool = false
    var loadedAt: Instant?
    var wasVisited: Bool = false
    var check: UploadCheck = UploadCheck()
    var configOffset: Offset = .unknown
  }

  public let name: TopicPartition
  let key: TopicIDPartition
  let objects: ManifestObjects
  let services: RemoteServices
  let downloads: Downloads
  let readers: WaitingReaders
  private let replica: any TieredReplica
  private let catalog: CatalogSync
  private let access: ManifestAccess
  private let machine: Mutex<TieringMachine>
  private let published: Mutex<Published> = Mutex(Published())

  init(
    _ name: TopicPartition, key: TopicIDPartition, replica: any TieredReplica, services: RemoteServices, downloads: Downloads,
    catalog: CatalogSync
  ) {
    (self.name, self.key, self.replica) = (name, key, replica)
    (self.services, self.downloads, self.catalog) = (services, downloads, catalog)
    self.objects = ManifestObjects(of: key, in: services.bucket)
    self.readers = WaitingReaders(of: replica, services: services)
    var machine: TieringMachine = TieringMachine(
      seed: services.runtime.environment.entropy(), pageSegmentCount: services.sizes.pageSegmentCount)
    machine.mutant = services.runtime.mutant
    self.machine = Mutex(machine)
    self.access = ManifestAccess(name, objects: self.objects, services: services)
  }

  public var manifest: RemoteManifest? { self.published.withLock { $0.manifest } }
  var hasEnded: Bool { self.published.withLock { $0.hasEnded } }
  var hasRecords: Bool { self.published.withLock { $0.manifest?.isEmpty == false } }
  var wasVisited: Bool { self.published.withLock { $0.hasEnded || $0.wasVisited } }
  var mayBeForked: Bool { self.catalog.generation.map { $0 == PrefixGeneration.unclaimed } ?? (self.catalog.fault == nil) }

  /// Nil until the uploads that seem to have this log's records were compared with it.
  public func checkedManifest(for log: LogLineage) -> RemoteManifest? {
    let known: Published = self.published.withLock { $0 }
    return known.manifest.flatMap { known.check.isDue($0, log) ? nil : $0 }
  }

  /// A pass of the backup is under way.
  public var holdsCompaction: Bool { self.published.withLock { $0.holdsCompaction } }
  /// See `RemoteManifest`. Nil until that is read.
  public var restoredEnd: Offset? { self.published.withLock { $0.manifest?.restoredEnd } }

  /// Where the remote log ends, for a replica that does not lead. Nil until the manifest has been read again.
  public func freshEnd() -> Offset? {
    let (known, now): (Published, Instant) = (self.published.withLock { $0 }, self.services.runtime.environment.now())
    if let time = known.loadedAt, now - time < .seconds(2) { return known.manifest?.endOffset }
    if self.readers.mayRequestManifest() { self.send(.manifestWanted) }
    return nil
  }

  /// - Parameter source: nil for the partition's own.
  func objects(at source: String?) throws(TieringFault) -> ManifestObjects {
    if let source { try self.services.objects(source: source, self.key.partition) } else { self.objects }
  }

  /// As of the last task interval or request to the store. Nil before the first.
  public var status: TieringStatus? {
    guard var status = self.published.withLock({ $0.status }) else { return nil }
    let isBlocked: Bool = status.isLeader && !self.catalog.allowsWrites(to: self.key.topicID)
    // Another cluster's objects explain any other fault, whose advice would do harm.
    if isBlocked, let fault = self.catalog.fault, fault.kind == .sharedPrefix { status.fault = fault }
    status.fault = status.fault ?? self.readers.fault(logStart: status.logStartOffset) ?? (isBlocked ? self.catalog.fault : nil)
    return status
  }

  /// The local records below are in the store.
  ///
  /// - Parameter configOffset: of a config change that the manifest must take account of.
  public func uploadedEnd(of log: LogLineage, configOffset: Offset? = nil) -> Offset {
    if self.services.runtime.mutant.is(.deletesBeforeUpload) { return log.end }
    let known: Published = self.published.withLock { $0 }
    if let configOffset, configOffset != known.configOffset { return log.start }
    // The prefix may yet go to another cluster from the same disks.
    guard let generation = self.catalog.generation, let manifest = known.manifest, manifest.generation >= generation,
      manifest.replacesLocalRecords
    else {
      return log.start
    }
    return min(manifest.usableEnd(for: log), max(log.localStart, known.check.confirmedEnd))
  }

  /// The replica was elected, and has to resume. It does not wait for the next task interval.
  public func beginResuming() {
    self.catalog.hurry(for: self.key.topicID)
    self.send(.changed)
  }

  func send(_ input: TieringMachine.Input) { self.services.onControlLane { self.step(input) } }

  /// On the control lane.
  func step(_ input: TieringMachine.Input) {
    guard !self.hasEnded, var log = self.replica.localLog() else { return self.published.withLock { $0 = Published(hasEnded: true) } }
    let mayWrite: Bool = self.catalog.allowsWrites(to: self.key.topicID, isUrgent: log.role.epoch.map { .resuming($0) } == log.role)
    let now: Instant = self.services.runtime.environment.now()
    // After the permission, which must not be newer.
    log.generation = self.catalog.generation ?? 0
    var effects: [TieringMachine.Effect] = []
    let (manifest, status, holds, check): (RemoteManifest?, TieringStatus, Bool, UploadCheck) = self.machine.withLock { machine in
      machine.handle(input, log, mayWrite: mayWrite && log.generation != PrefixGeneration.unclaimed, now: now, into: &effects)
      return (machine.manifest, machine.status(log), machine.holdsCompaction, machine.check)
    }
    let configOffset: Offset = self.machine.withLock { $0.configOffset }
    let isUnused: Bool = log.config.uploads == nil && manifest?.isEmpty != false && log.lineage.start == log.lineage.localStart
    self.published.withLock { published in
      (published.manifest, published.status, published.holdsCompaction) = (manifest, isUnused ? nil : status, holds)
      (published.wasVisited, published.check, published.configOffset) = (true, check, configOffset)
      if case .loaded = input { published.loadedAt = now }
    }
    if let fault = status.fault { self.services.report(fault, of: self.name) }
    for effect in effects { self.perform(effect, log) }
    if case .loaded = input { self.replica.wakeReaders() }
  }

  private func perform(_ effect: TieringMachine.Effect, _ log: LocalLog) {
    switch effect {
    case .request(let request): self.start(request, log)
    case .advanceLogStart(let offset): self.replica.advanceLogStart(to: offset)
    case .retry(let delay): self.services.runtime.after(delay) { self.send(.retry) }
    case .diverged(let offsets):
      self.services.report(.diverged(self.name, offsets, url: self.objects.bucket.url(of: self.objects.directory)))
    case .applyLocalRetention:
      if self.published.withLock({ exchange(&$0.isRetentionQueued, with: true) }) { return }
      self.replica.applyLocalRetention {
        self.published.withLock { $0.isRetentionQueued = false }
        self.send(.changed)
      }
    }
  }

  // MARK: - Requests

  private func start(_ request: TieringMachine.Request, _ log: LocalLog) {
    let (bucket, directory, upkeep): (Bucket, String, TransferLimit) = (self.objects.bucket, self.objects.directory, self.services.upkeep)
    switch request {
    case .load: self.run(within: self.services.manifestLoads) { self.access.load(for: log, last: self.manifest, $0) }
    case .loadSource(let source): self.run(within: self.services.manifestLoads) { self.load(source: source, $0) }
    case .compare(let manifest, let offsets):
      let stream: SegmentStream = SegmentStream(manifest: manifest, partition: self)
      let comparison: UploadComparison = UploadComparison(stream: stream, replica: self.replica, log: log)
      if case .resuming = log.role { return comparison.start(offsets, self.conclude) }
      self.run(within: self.services.comparisons) { comparison.start(offsets, $0) }
    case .commit(let manifest, let pages): self.run(within: upkeep) { self.access.commit(manifest, pages: pages, $0) }
    case .upload(let segments, _):
      let upload: SegmentUpload = SegmentUpload(
        from: self.replica, to: directory, level: log.config.sealing?.level, services: self.services, done: self.conclude)
      upload.start(segments, after: self.machine.withLock { $0.uploadedProducers })
    case .list(let token):
      self.run(within: upkeep) { done in
        self.objects.list(token: token) { done($0.map { .listed($0.keys, nextToken: $0.nextToken) }) }
      }
    case .delete(let names): self.run(within: upkeep) { done in bucket.delete(names.map { directory + $0 }) { done($0.map { .done }) } }
    case .auditSources(let manifest): self.run(within: upkeep) { self.audit(manifest.sources[...], of: manifest, [], $0) }
    case .findProducers(let manifest): RemoteTail(SegmentStream(manifest: manifest, partition: self), done: self.conclude).findProducers()
    case .uploadMarkers(let manifest, let id):
      RemoteTail(SegmentStream(manifest: manifest, partition: self), done: self.conclude).uploadMarkers(id)
    case .verify(let manifest): SegmentDownload.verify(SegmentStream(manifest: manifest, partition: self), done: self.conclude)
    case .download(let manifest, let start, let epoch):
      SegmentDownload(SegmentStream(manifest: manifest, partition: self), from: start, into: self.replica, epoch: epoch).start(
        self.conclude)
    case .resume(let summary, let producers, let epoch): self.resume(.restart(summary, producers), epoch)
    case .lead(let epoch, let offset): self.resume(.lead(truncatingTo: offset), epoch)
    }
  }

  private func resume(_ change: LogResumption, _ epoch: LeaderEpoch) {
    self.services.runtime.environment.submit(to: self.services.runtime.uploadLane(UInt64(self.key.partition.rawValue))) {
      do throws(TieringFault) { try self.replica.resume(change, epoch: epoch) } catch { return self.send(.failed(error)) }
      if case .restart(let summary, _) = change { self.services.report(.resumed(self.name, summary.startOffset..<summary.endOffset)) }
      self.send(.done)
    }
  }

  private func audit(
    _ sources: ArraySlice<String>, of manifest: RemoteManifest, _ missing: [RemoteSegment],
    _ done: @escaping Bucket.Completion<TieringMachine.Input>
  ) {
    guard let source = sources.first else { return done(.success(.audited(missing.ordered { $0.baseOffset < $1.baseOffset }))) }
    do throws(TieringFault) {
      try self.objects(at: source).findMissing(manifest.segments.filter { manifest.source(of: $0) == source }) { result in
        do throws(TieringFault) { self.audit(sources.dropFirst(), of: manifest, try missing + result.get(), done) } catch {
          done(.failure(error))
        }
      }
    } catch { done(.failure(error)) }
  }

  private func run(within limit: TransferLimit, _ request: @escaping @Sendable (@escaping Bucket.Completion<TieringMachine.Input>) -> Void)
  {
    limit.acquire {
      request { result in
        limit.release()
        self.conclude(result)
      }
    }
  }

  private func conclude(_ result: Result<TieringMachine.Input, TieringFault>) {
    do throws(TieringFault) { self.send(try result.get()) } catch { self.send(.failed(error)) }
  }

  /// A partition that never uploaded has no manifest. Neither has a wrong URL, which must not pass for an empty partition.
  private func load(source: String, _ done: @escaping Bucket.Completion<TieringMachine.Input>) {
    let objects: ManifestObjects
    do throws(TieringFault) { objects = try self.services.objects(source: source, self.key.partition) } catch {
      return done(.failure(error))
    }
    objects.loadForRestore { result in
      guard case .success(nil) = result else { return done(result.map { .loaded($0) }) }
      objects.bucket.read(RemoteCatalogObject.self, at: RemoteFormat.catalogKey) { result in
        let outcome: Result<TieringMachine.Input, TieringFault> = result.flatMap { catalog in
          catalog?.message.topics.contains { objects.directory.hasPrefix(RemoteFormat.directory(of: $0.topicId)) } == true
            ? .success(.loaded(nil))
            : .failure(TieringFault(.missing, "this broker finds no topic to restore at \(source) (remote.restore.source)"))
        }
        done(outcome)
      }
    }
  }
}
