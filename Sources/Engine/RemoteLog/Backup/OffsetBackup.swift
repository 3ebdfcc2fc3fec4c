import Base
import Environment
import Model
import NIOCore
import Synchronization
import Tiering
import Wire

/// Copies the committed offsets and the share state that this broker coordinates, one object for each partition of their topics.
final class OffsetBackup: Sendable {
  private struct State: Sendable {
    /// The checksums of what is stored, without its time.
    var written: [CoordinatedPartition: UInt32] = [:]
    var running: Set<CoordinatedPartition> = []
    var storedKeys: Set<String> = []
    var tickCount: Int = 0
    var faults: [CoordinatedPartition: TieringFault] = [:]
  }

  private let cluster: any BackupSource
  private let services: RemoteServices
  private let state: Mutex<State> = Mutex(State())

  init(cluster: any BackupSource, services: RemoteServices) { (self.cluster, self.services) = (cluster, services) }

  var fault: TieringFault? { self.state.withLock { $0.faults.min { $0.key.key < $1.key.key }?.value } }

  var storedKeys: [String] { self.state.withLock { $0.storedKeys }.ordered() }

  /// On the control lane.
  ///
  /// - Parameter listed: the objects that a restore expects. Every twentieth call writes those again that are lost.
  func tick(listed: [String], generation: Int64) {
    let partitions: [CoordinatedPartition] = self.cluster.coordinatedPartitions
    self.state.withLock { state in
      state.faults = state.faults.filter { partitions.contains($0.key) }
      state.tickCount += 1
      if state.tickCount % 20 == 0 { state.written = state.written.filter { !listed.contains($0.key.key) } }
    }
    for partition in partitions {
      guard var offsets = self.cluster.committedOffsets(in: partition) else { continue }
      offsets.generation = generation
      let checksum: UInt32 = offsets.encoded(version: 0).buffer.withUnsafeReadableBytes { CRC32C.checksum($0) }
      guard self.state.withLock({ $0.written[partition] != checksum && $0.running.insert(partition).inserted }) else { continue }
      self.services.upkeep.acquire { [offsets] in
        self.write(offsets, to: partition.key, isListed: listed.contains(partition.key)) { fault in
          self.services.upkeep.release()
          self.state.withLock { state in
            state.running.remove(partition)
            if fault == nil, !offsets.groups.isEmpty { state.storedKeys.insert(partition.key) }
            (state.written[partition], state.faults[partition]) = (fault == nil ? checksum : nil, fault?.kind == .conflict ? nil : fault)
          }
          if let fault, fault.kind != .conflict { self.services.report(fault, of: nil) }
        }
      }
    }
  }

  /// Replaces a corrupt object, but not that of a later coordinator.
  private func write(_ offsets: RemoteOffsetsObject, to key: String, isListed: Bool, _ done: @escaping @Sendable (TieringFault?) -> Void) {
    self.services.bucket.get(key, range: nil) { result in
      if case .failure(let fault) = result, fault.kind != .missing { return done(fault) }
      let object: StoredObject? = try? result.get()
      let stored: RemoteOffsetsObject? = object.flatMap { try? RemoteFormat.decode($0.bytes, name: key) }
      if let stored, stored.topicId == offsets.topicId, stored.generation == offsets.generation, stored.leaderEpoch > offsets.leaderEpoch {
        return done(nil)
      }
      if object == nil, offsets.groups.isEmpty, !isListed { return done(nil) }
      var stamped: RemoteOffsetsObject = offsets
      stamped.writeTime = stored?.writeTime ?? 0
      if stamped == stored { return done(nil) }
      stamped.writeTime = self.services.runtime.environment.wallClock().rawValue
      self.services.bucket.put(key, RemoteFormat.encode(stamped), if: WriteCondition(replacing: object?.version)) { result in
        if case .failure(let fault) = result { done(fault) } else { done(nil) }
      }
    }
  }
}
