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
  }

  private struct State: Sendable {
    var machine: TieringMachine
    /// Of the stored manifest that the machine has.
    var version: ObjectVersion?
    /// The log start offset from which the objects did not close a gap in the manifest, and when.
    var failedRebuild: (start: Offset, time: Instant)?
  }

  public let name: TopicPartition
  let key: TopicIDPartition
  let objects: ManifestObjects
  let services: RemoteServices
  let downloads: Downloads
  let readers: WaitingReaders
  private let replica: any TieredReplica
  private let catalog: CatalogSync
  private let state: Mutex<State>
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
    self.state = Mutex(State(machine: machine))
  }

  var manifest: RemoteManifest? { self.published.withLock { $0.manifest } }
  var hasEnded: Bool { self.published.withLock { $0.hasEnded } }

  /// As of the last task interval or request to the store. Nil before the first.
  public var status: TieringStatus? {
    guard var status = self.published.withLock({ $0.status }) else { return nil }
    let isBlocked: Bool = status.isLeader && !self.catalog.allowsWrites(to: self.key.topicID)
    status.fault = status.fault ?? self.readers.fault(logStart: status.logStartOffset) ?? (isBlocked ? self.catalog.fault : nil)
    return status
  }

  /// The local records below are in the store.
  public func uploadedEnd(of log: LogLineage) -> Offset {
    self.services.runtime.mutant.is(.deletesBeforeUpload) ? log.end : self.manifest?.matchingEnd(of: log) ?? log.start
  }

  /// The replica was elected with an empty log. It does not wait for the next task interval.
  public func beginResuming() {
    self.catalog.hurry(for: self.key.topicID)
    self.send(.changed)
  }

  func send(_ input: TieringMachine.Input) { self.services.onControlLane { self.step(input) } }

  /// On the control lane.
  func step(_ input: TieringMachine.Input) {
    guard !self.hasEnded, let log = self.replica.localLog() else { return self.published.withLock { $0 = Published(hasEnded: true) } }
    let (mayWrite, now): (Bool, Instant) = (self.catalog.allowsWrites(to: self.key.topicID), self.services.runtime.environment.now())
    var effects: [TieringMachine.Effect] = []
    let (manifest, status): (RemoteManifest?, TieringStatus) = self.state.withLock { state in
      state.machine.handle(input, log, mayWrite: mayWrite, now: now, into: &effects)
      return (state.machine.manifest, state.machine.status(log))
    }
    let isUnused: Bool = log.config.tiering == nil && manifest?.isEmpty != false && log.lineage.start == log.lineage.localStart
    self.published.withLock { ($0.manifest, $0.status) = (manifest, isUnused ? nil : status) }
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
    case .load: self.run(within: self.services.manifestLoads) { self.load(for: log, $0) }
    case .loadSource(let source): self.run(within: self.services.manifestLoads) { self.load(source: source, $0) }
    case .commit(let manifest, let pages):
      let condition: WriteCondition =
        self.services.runtime.mutant.is(.overwritesManifest) ? .always : WriteCondition(replacing: self.state.withLock { $0.version })
      self.run(within: upkeep) { done in
        self.objects.commit(manifest, pages: pages[...], if: condition) { done($0.map { self.noting($0, .done) }) }
      }
    case .upload(let segments, _):
      let upload: SegmentUpload = SegmentUpload(
        from: self.replica, to: directory, level: log.config.sealing?.level, services: self.services
      ) {
        self.conclude($0.map { .uploaded($0) })
      }
      upload.start(segments)
    case .list(let token):
      self.run(within: upkeep) { done in
        self.objects.list(token: token) { done($0.map { .listed($0.keys, nextToken: $0.nextToken) }) }
      }
    case .delete(let names): self.run(within: upkeep) { done in bucket.delete(names.map { directory + $0 }) { done($0.map { .done }) } }
    case .resume(let summary, let epoch):
      self.services.runtime.environment.submit(to: self.services.runtime.uploadLane(UInt64(self.key.partition.rawValue))) {
        do throws(TieringFault) { try self.replica.resume(after: summary, epoch: epoch) } catch { return self.send(.failed(error)) }
        if summary.endOffset > log.lineage.end { self.services.report(.resumed(self.name, summary.startOffset..<summary.endOffset)) }
        self.send(.done)
      }
    }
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

  private func noting(_ version: ObjectVersion?, _ input: TieringMachine.Input) -> TieringMachine.Input {
    self.state.withLock { $0.version = version }
    return input
  }

  private func load(for log: LocalLog, _ done: @escaping Bucket.Completion<TieringMachine.Input>) {
    self.objects.load(known: self.manifest) { result in
      let stored: ManifestObjects.Loaded?
      do throws(TieringFault) { stored = try result.get() } catch { return done(.failure(error)) }
      let now: Instant = self.services.runtime.environment.now()
      let hasJustFailed: Bool =
        self.state.withLock { $0.failedRebuild }.map { $0.start == log.lineage.start && now - $0.time < .seconds(600) } ?? false
      // The machine puts back a manifest that it wrote itself.
      let known: RemoteManifest? = stored?.manifest ?? (self.manifest?.revision.epoch == log.role.epoch ? self.manifest : nil)
      guard case .leader = log.role, !hasJustFailed, let rebuild = ManifestRebuild(known, log.lineage) else {
        return done(.success(self.noting(stored?.version, .loaded(stored?.manifest))))
      }
      let scan: ObjectScan = ObjectScan(objects: self.objects, runtime: self.services.runtime) { result in
        if case .success(nil) = result { self.state.withLock { $0.failedRebuild = (log.lineage.start, now) } }
        if case .success(_?) = result { self.services.report(.manifestRebuilt(self.name)) }
        done(result.map { self.noting(stored?.version, .loaded($0 ?? stored?.manifest)) })
      }
      scan.list(rebuild)
    }
  }

  /// A partition that never uploaded has no manifest. Neither has a wrong URL, which must not pass for an empty partition.
  private func load(source: String, _ done: @escaping Bucket.Completion<TieringMachine.Input>) {
    let objects: ManifestObjects
    do throws(TieringFault) { objects = try self.services.objects(source: source, self.key.partition) } catch {
      return done(.failure(error))
    }
    objects.load { result in
      guard case .success(nil) = result else { return done(result.map { .loaded($0?.manifest) }) }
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
