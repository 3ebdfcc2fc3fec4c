import Environment
import Storage

extension Environment {
  /// Loads what lies in sealed segments, away from the event loops, and then runs `next` there. What could not be loaded is found out by
  /// whoever reads it. Followers have their own lanes, so that consumers and timestamp searches cannot delay `acks=all`.
  func warm(_ cold: [ColdRead], near connectionID: UInt64, forFollower: Bool = false, _ next: @escaping @Sendable () -> Void) {
    self.submit(to: .reading(worker: Int(connectionID % 4) + (forFollower ? 4 : 0))) {
      for read in cold { do throws(StorageError) { try read.load() } catch {} }
      next()
    }
  }
}
