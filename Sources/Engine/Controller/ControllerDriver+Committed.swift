import Base
import Environment
import Metadata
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
    guard state.failure == nil, state.position < end, var machine = state.standby else { return }
    // Beyond what this node's own snapshot says only a leader knows what is committed.
    if state.leading == nil { state.hasFollowed = true }
    // Taken out of the state, so that nothing of it is copied.
    state.standby = nil
    var delta = MetadataDelta()
    var (recordCount, byteCount) = (0, 0)
    do throws(MetadataLogReadError<ControllerLoadError>) {
      try self.quorum.read(from: state.position, upTo: end) { (offset, value) throws(ControllerLoadError) in
        let change: MetadataChange
        do throws(MetadataRecordError) { change = try MetadataChange(decoding: value) } catch { throw .record(at: offset, error) }
        do throws(ReplayError) {
          try state.transaction.replay(change) { (change) throws(ReplayError) in try machine.replay(change, at: offset, into: &delta) }
        } catch { throw .replay(at: offset, error) }
        // Nobody asks what changed since the log began.
        if !state.isLoaded { delta = MetadataDelta() }
        recordCount += 1
        byteCount += value.readableBytes
      }
    } catch {
      switch error {
      case .log(let error): return self.fail(.log(error), &state, &aftermath)
      case .reader(let error): return self.fail(error, &state, &aftermath)
      }
    }
    let (image, changed) = (machine.image, delta)
    state.standby = machine
    state.image = image
    state.position = end
    state.snapshot.bytes += Int64(byteCount)
    if state.isLoaded {
      if changed.featuresChanged, let error = Self.unsupportedVersion(of: image) { return self.fail(error, &state, &aftermath) }
      if recordCount > 0 { aftermath.append { self.publish(image, changed) } }
    } else {
      state.recordCount += recordCount
    }
    self.activateIfReady(&state, &aftermath)
    self.takeSnapshotIfDue(&state)
  }

  /// Takes the state from a snapshot: this node's own after a start, or the leader's where records are no longer there.
  func load(snapshotAt end: Offset, _ epoch: LeaderEpoch, _ state: inout State, _ aftermath: inout Aftermath) {
    guard state.failure == nil, end > state.position else { return }
    state.snapshot.loading = end
    let (clusterID, published) = (state.image.clusterID, state.isLoaded ? state.image : nil)
    aftermath.append {
      self.environment.submit(to: .metadata) {
        do throws(ControllerLoadError) {
          let image = try self.readSnapshot(at: end, epoch, clusterID: clusterID)
          let (machine, delta) = (self.machine(of: image, keeping: nil), published.map { MetadataDelta(from: $0, to: image) })
          self.quorum.performAfterTruncation { self.step { self.applySnapshot(machine, delta, end: end, &$0, &$1) } }
        } catch {
          self.quorum.perform { self.step { self.fail(error, &$0, &$1) } }
        }
      }
    }
  }

  /// Blocks.
  private func readSnapshot(at end: Offset, _ epoch: LeaderEpoch, clusterID: String) throws(ControllerLoadError) -> MetadataImage {
    let records: [ByteBuffer]
    do throws(MetadataLogError) { records = try self.quorum.snapshotRecords(endOffset: end, epoch: epoch) } catch { throw .log(error) }
    let image = try MetadataImage.decoding(snapshot: records, end: end, clusterID: clusterID)
    // The log may raise a level that is too low. `finishLoading` checks the result.
    if image.metadataVersion > MetadataVersion.latest { throw .metadataVersion(image.metadataVersion) }
    return image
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

  /// A machine for what is committed. Of the old one only the suspicions are of use.
  func machine(of image: MetadataImage, keeping old: ControllerMachine?) -> ControllerMachine {
    var machine = ControllerMachine(image: image, settings: self.setup.settings, seed: self.seed)
    if let old { machine.sessions = old.sessions }
    #if APUS_MUTANTS
      machine.mutant = self.environment.mutant.flatMap { ControllerMutant(rawValue: $0) }
    #endif
    return machine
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
