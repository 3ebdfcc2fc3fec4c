import Base
import Environment
import Model
import Synchronization
import Tiering

/// Why a read of remote records has no result yet.
public enum RemoteWait: Error, Sendable {
  /// The partition's waiting fetches are woken when it is worth asking again.
  case pending
  case failed
}

/// Wakes the fetches of one partition that wait for the store, and remembers why they last could not be served.
final class WaitingReaders: Sendable {
  private struct State: Sendable {
    var isWakeScheduled: Bool = false
    var lastManifestRequest: Instant?
    var failure: (fault: TieringFault, endOffset: Offset, time: Instant)?
  }

  private let replica: any TieredReplica
  private let services: RemoteServices
  private let state: Mutex<State> = Mutex(State())

  init(of replica: any TieredReplica, services: RemoteServices) { (self.replica, self.services) = (replica, services) }

  /// For an obstacle whose end nobody reports.
  func wakeSoon() {
    if self.state.withLock({ exchange(&$0.isWakeScheduled, with: true) }) { return }
    self.services.runtime.after(.milliseconds(50)) {
      self.state.withLock { $0.isWakeScheduled = false }
      self.replica.wakeReaders()
    }
  }

  /// Limits how often readers have the manifest read again.
  func mayRequestManifest() -> Bool {
    let now: Instant = self.services.runtime.environment.now()
    return self.state.withLock { state in
      if let last = state.lastManifestRequest, now - last < .seconds(1) { return false }
      state.lastManifestRequest = now
      return true
    }
  }

  /// - Parameter endOffset: of the records that the download was for.
  func downloadEnded(upTo endOffset: Offset, _ fault: TieringFault?) {
    let now: Instant = self.services.runtime.environment.now()
    self.state.withLock { state in
      if let fault {
        state.failure = (fault, endOffset, now)
      } else if let last = state.failure, last.endOffset == endOffset || !Self.isLasting(last.fault) {
        state.failure = nil
      }
    }
    self.replica.wakeReaders()
  }

  /// Damage counts until its records are read or deleted.
  func fault(logStart: Offset) -> TieringFault? {
    guard let last = self.state.withLock({ $0.failure }), last.endOffset > logStart else { return nil }
    return Self.isLasting(last.fault) || self.services.runtime.environment.now() - last.time < .seconds(10) ? last.fault : nil
  }

  private static func isLasting(_ fault: TieringFault) -> Bool { fault.kind == .corrupt || fault.kind == .missing }
}
