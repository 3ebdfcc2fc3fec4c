import Base
import Environment
import Model
import Synchronization
import Tiering

/// Loads and commits one replica's manifest, with its `SetAsideList`. It rebuilds a manifest that is missing or outdated.
final class ManifestAccess: Sendable {
  typealias Done = Bucket.Completion<TieringMachine.Input>

  private struct State: Sendable {
    /// Of the stored manifest that the machine has.
    var version: ObjectVersion?
    /// As the store has it.
    var setAside: SetAsideList = SetAsideList()
    /// The log start offset from which the objects did not close a gap in the manifest, and when.
    var failedRebuild: (start: Offset, time: Instant)?
  }

  private let name: TopicPartition
  private let objects: ManifestObjects
  private let services: RemoteServices
  private let state: Mutex<State> = Mutex(State())

  init(_ name: TopicPartition, objects: ManifestObjects, services: RemoteServices) {
    (self.name, self.objects, self.services) = (name, objects, services)
  }

  func commit(_ manifest: RemoteManifest, pages: [RemoteManifest.Page], _ done: @escaping Done) {
    let before: State = self.state.withLock { $0 }
    let condition: WriteCondition = self.services.runtime.mutant.is(.overwritesManifest) ? .always : .init(replacing: before.version)
    self.objects.commit(manifest, pages: pages[...], if: condition) { result in
      let outcome: Result<TieringMachine.Input, TieringFault> = result.map { self.noting($0, .done) }
      guard case .success = outcome, manifest.diverged != before.setAside.content.diverged else { return done(outcome) }
      let list: SetAsideList = SetAsideList(of: manifest)
      self.objects.write(list) { result in
        if case .success = result { self.state.withLock { $0.setAside = list } }
        done(result.flatMap { _ in outcome })
      }
    }
  }

  /// - Parameter last: the manifest that the machine has.
  func load(for log: LocalLog, last: RemoteManifest?, _ done: @escaping Done) {
    self.objects.load(known: last) { result in
      guard case .success(let stored) = result, log.role != .follower else {
        return done(result.map { self.noting($0?.version, .loaded($0?.manifest)) })
      }
      self.objects.loadSetAsideList { result in
        // The machine puts back a manifest that it wrote itself.
        let known: RemoteManifest? = stored?.manifest ?? (last?.revision.epoch == log.role.epoch ? last : nil)
        do throws(TieringFault) { self.complete(stored, known: known, try result.get(), log, done) } catch { done(.failure(error)) }
      }
    }
  }

  private func complete(
    _ stored: ManifestObjects.Loaded?, known: RemoteManifest?, _ setAside: SetAsideList, _ log: LocalLog, _ done: @escaping Done
  ) {
    self.state.withLock { $0.setAside = setAside }
    let now: Instant = self.services.runtime.environment.now()
    let hasJustFailed: Bool =
      self.state.withLock { $0.failedRebuild }.map { $0.start == log.lineage.start && now - $0.time < .seconds(600) } ?? false
    let isResuming: Bool = log.role.epoch.map { .resuming($0) } == log.role
    if known == nil, isResuming, log.lineage.end == .zero { return self.requireNoRecords(done) }
    let found: RemoteManifest? = stored.map { setAside.applied(to: $0.manifest) }
    guard known == nil || !isResuming, !hasJustFailed, let rebuild = ManifestRebuild(known, log.lineage, setAside: setAside) else {
      return done(.success(self.noting(stored?.version, .loaded(found))))
    }
    let scan: ObjectScan = ObjectScan(objects: self.objects, runtime: self.services.runtime) { result in
      if case .success(nil) = result, rebuild.hasGap { self.state.withLock { $0.failedRebuild = (log.lineage.start, now) } }
      if case .success(_?) = result { self.services.report(.manifestRebuilt(self.name)) }
      done(result.map { self.noting(stored?.version, .loaded($0 ?? found)) })
    }
    scan.list(rebuild)
  }

  /// With neither a log nor a manifest, the leader would take the only copy of the records for abandoned uploads.
  private func requireNoRecords(_ done: @escaping Done) {
    let problem: String = "has records but no manifest. Put the manifest back, or delete the objects to start empty"
    let fault: TieringFault = TieringFault(.missing, "\(self.objects.bucket.url(of: self.objects.directory)) \(problem)")
    self.objects.list(token: nil) { result in
      let hasRecords: Result<Bool, TieringFault> = result.map { $0.keys.contains { RemoteSegment.baseOffset(objectName: $0) != nil } }
      done(hasRecords.flatMap { $0 ? .failure(fault) : .success(self.noting(nil, .loaded(nil))) })
    }
  }

  private func noting(_ version: ObjectVersion?, _ input: TieringMachine.Input) -> TieringMachine.Input {
    self.state.withLock { $0.version = version }
    return input
  }
}
