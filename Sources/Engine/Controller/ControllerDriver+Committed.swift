import Base
import Environment
import Metadata
import MetadataRecords
import Model
import NIOCore

// What the quorum has committed becomes the image.
extension ControllerDriver {
  func takeCommitted(upTo end: Offset, _ state: inout State, _ aftermath: inout Aftermath) {
    if state.active != nil { return self.publishDecided(upTo: end, &state, &aftermath) }
    if let loading = state.snapshot.loading {
      if end > loading, state.leading == nil { state.hasFollowed = true }
      return state.snapshot.deferredCommit = end
    }
    let start = max(state.position, state.backlog.end)
    guard state.failure == nil, start < end, state.standby != nil else { return }
    // Beyond what this node's own snapshot says only a leader knows what is committed.
    if state.leading == nil { state.hasFollowed = true }
    do throws(MetadataLogReadError<ControllerLoadError>) {
      // All is read now: a snapshot from the leader may replace the log before the next step.
      try self.quorum.read(from: start, upTo: end, batchEnded: { state.backlog.endBatch() }) {
        (offset, value) throws(ControllerLoadError) in
        if state.isLoaded { return state.backlog.append(value, at: offset) }
        _ = try Self.replay(value, at: offset, &state)
        // Nobody asks what changed since the log began.
        state.backlog.delta = MetadataDelta()
        state.recordCount += 1
      }
    } catch {
      switch error {
      case .log(let error): return self.fail(.log(error), &state, &aftermath)
      case .reader(let error): return self.fail(error, &state, &aftermath)
      }
    }
    state.backlog.end = end
    guard state.backlog.isEmpty else {
      if !state.backlog.isWaitingForTurn { self.replaySlice(&state, &aftermath) }
      while state.backlog.isOverfull, state.failure == nil { self.replaySlice(&state, &aftermath) }
      return
    }
    self.reach(end, &state, &aftermath)
  }

  /// Replays whole batches, or a part of one that exceeds a slice.
  private func replaySlice(_ state: inout State, _ aftermath: inout Aftermath) {
    var (budget, position) = (self.setup.settings.sliceSize, Offset?.none)
    // No snapshot may be taken while `image` lacks an open transaction's records, so the end of one is published in the same step.
    var mustFinishBatch = state.transaction.isOpen
    while position == nil ? budget > 0 || mustFinishBatch : state.backlog.batchRemainder <= budget, let next = state.backlog.popFirst() {
      do throws(ControllerLoadError) { budget -= try Self.replay(next.record.value, at: next.record.offset, &state) } catch {
        return self.fail(error, &state, &aftermath)
      }
      mustFinishBatch = mustFinishBatch || position != nil
      position = next.position
    }
    if let position {
      guard let image = state.standby?.image else { return }
      let delta = exchange(&state.backlog.delta, with: MetadataDelta())
      if delta.featuresChanged, let error = Self.unsupportedVersion(of: image) { return self.fail(error, &state, &aftermath) }
      aftermath.append { self.publish(image, delta) }
      self.reach(position, &state, &aftermath)
    }
    guard !state.backlog.isEmpty, !state.backlog.isWaitingForTurn else { return }
    state.backlog.isWaitingForTurn = true
    self.afterYielding(&aftermath) { state, aftermath in
      state.backlog.isWaitingForTurn = false
      if state.failure == nil { self.replaySlice(&state, &aftermath) }
    }
  }

  /// Returns the cost, in partitions.
  private static func replay(_ value: ByteBuffer, at offset: Offset, _ state: inout State) throws(ControllerLoadError) -> Int {
    let change: MetadataChange
    do throws(MetadataRecordError) { change = try MetadataChange(decoding: value) } catch { throw .record(at: offset, error) }
    let cost = if case .removeTopic(let id) = change { max(1, state.standby?.image.topic(id)?.partitions.count ?? 0) } else { 1 }
    var transaction = exchange(&state.transaction, with: MetadataTransaction())
    defer { state.transaction = transaction }
    do throws(ReplayError) {
      try transaction.replay(change) { (change) throws(ReplayError) in
        try state.standby?.replay(change, at: offset, into: &state.backlog.delta)
      }
    } catch { throw .replay(at: offset, error) }
    state.snapshot.bytes += Int64(value.readableBytes)
    return cost
  }

  /// The standby has replayed exactly the records below `position`.
  private func reach(_ position: Offset, _ state: inout State, _ aftermath: inout Aftermath) {
    guard let image = state.standby?.image else { return }
    (state.image, state.position) = (image, position)
    self.activateIfReady(&state, &aftermath)
    self.takeSnapshotIfDue(&state)
  }

  /// Takes the state from a snapshot: this node's own after a start, or the leader's where records are no longer there.
  func load(snapshotAt end: Offset, _ epoch: LeaderEpoch, _ state: inout State, _ aftermath: inout Aftermath) {
    guard state.failure == nil, end > state.position else { return }
    state.snapshot.loading = end
    state.backlog = CommittedBacklog()
    let (clusterID, published) = (state.image.clusterID, state.isLoaded ? state.image : nil)
    aftermath.append {
      // The file is read on the lane that installs newer snapshots. Decoding takes much longer, and commits need that lane's syncs.
      self.environment.submit(to: .metadata) {
        do throws(MetadataLogError) {
          let records = try self.quorum.snapshotRecords(endOffset: end, epoch: epoch)
          self.environment.submit(to: .snapshots) { self.decodeSnapshot(records, end: end, clusterID: clusterID, after: published) }
        } catch {
          self.quorum.perform { self.step { self.fail(.log(error), &$0, &$1) } }
        }
      }
    }
  }

  private func decodeSnapshot(_ records: [ByteBuffer], end: Offset, clusterID: String, after published: MetadataImage?) {
    do throws(ControllerLoadError) {
      let image = try MetadataImage.decoding(snapshot: records, end: end, clusterID: clusterID)
      // The log may raise a level that is too low. `finishLoading` checks the result.
      if image.metadataVersion > MetadataVersion.latest { throw .metadataVersion(image.metadataVersion) }
      let (machine, delta) = (self.machine(of: image), published.map { MetadataDelta(from: $0, to: image) })
      self.quorum.performAfterTruncation { self.step { self.applySnapshot(machine, delta, end: end, &$0, &$1) } }
    } catch {
      self.quorum.perform { self.step { self.fail(error, &$0, &$1) } }
    }
  }

  /// Does nothing if a newer snapshot is being loaded. `delta` is nil until the first image has been published.
  private func applySnapshot(
    _ decoded: ControllerMachine, _ delta: MetadataDelta?, end: Offset, _ state: inout State, _ aftermath: inout Aftermath
  ) {
    guard state.failure == nil, state.snapshot.loading == end else { return }
    var machine = decoded
    if let old = state.standby { machine.sessions = old.sessions }
    let image = machine.image
    (state.standby, state.image, state.position) = (machine, image, end)
    state.transaction = MetadataTransaction()
    (state.snapshot.bytes, state.snapshot.end, state.snapshot.loading) = (0, end, nil)
    state.snapshot.threadCounts = KafkaNodeRules.threadCounts(of: self.setup.settings.nodeID, in: image)
    if let delta {
      aftermath.append {
        self.listener.controllerEvent(.snapshotLoaded(endOffset: end))
        self.publish(image, delta)
      }
    }
    self.takeCommitted(upTo: state.snapshot.deferredCommit, &state, &aftermath)
    if state.snapshot.deferredCaughtUp { self.finishLoading(&state, &aftermath) }
    self.activateIfReady(&state, &aftermath)
  }

  /// A machine for what is committed.
  func machine(of image: MetadataImage) -> ControllerMachine {
    #if APUS_MUTANTS
      var machine = ControllerMachine(image: image, settings: self.setup.settings, seed: self.seed)
      machine.mutant = self.environment.mutant.flatMap { ControllerMutant(rawValue: $0) }
      return machine
    #else
      return ControllerMachine(image: image, settings: self.setup.settings, seed: self.seed)
    #endif
  }

  static func unsupportedVersion(of image: MetadataImage) -> ControllerLoadError? {
    guard let level = image.featureLevel(MetadataVersion.feature), !MetadataVersion.supported.versions.contains(level) else { return nil }
    return .metadataVersion(level)
  }

  /// The node knows what it did not know when it started: the first that anybody hears of the metadata.
  func finishLoading(_ state: inout State, _ aftermath: inout Aftermath) {
    guard state.failure == nil, !state.isLoaded else { return }
    if state.snapshot.loading != nil { return state.snapshot.deferredCaughtUp = true }
    if let error = Self.unsupportedVersion(of: state.image) { return self.fail(error, &state, &aftermath) }
    state.isLoaded = true
    let (image, recordCount, loaded) = (state.image, state.recordCount, state.whenLoaded)
    state.whenLoaded = nil
    aftermath.append {
      self.listener.controllerEvent(.loaded(recordCount: recordCount, image: image))
      self.publish(image, MetadataDelta(everythingIn: image))
      loaded?(.success(image))
    }
  }
}

extension MetadataImage {
  /// The image that a snapshot stands for (KIP-630).
  ///
  /// - Parameters:
  ///   - records: the values of its metadata records, in order.
  ///   - end: the offset behind the last record of the log that it replaces.
  static func decoding(snapshot records: [ByteBuffer], end: Offset, clusterID: String) throws(ControllerLoadError) -> MetadataImage {
    var changes: [MetadataChange] = []
    for value in records {
      do throws(MetadataRecordError) { changes.append(try MetadataChange(decoding: value)) } catch {
        throw .snapshotRecord(number: changes.count, of: end, error)
      }
    }
    changes = MetadataChange.orderingPartitions(changes)
    do throws(ReplayError) { return try MetadataImage(clusterID: clusterID, snapshot: changes, offset: end + -1) } catch {
      throw .snapshotReplay(of: end, error)
    }
  }
}
