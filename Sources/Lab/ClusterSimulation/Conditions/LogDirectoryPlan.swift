import Base
import VirtualWorld

/// The log directories of every node, and the replica moves and directory failures of a run.
struct LogDirectoryPlan: Sendable {
  private struct Event: Sendable {
    /// Since the faults began.
    var time: Duration
    /// How long the directory fails. Nil: a replica moves to it instead.
    var outage: Duration?
    var choice: UInt64
  }

  /// The first holds the metadata log.
  private(set) var paths = [NodeSettings.dataDirectory]
  private var events: [Event] = []

  /// Without moves or failures.
  init(count: Int = 1) { self.paths += (1..<count).map { "\(NodeSettings.dataDirectory)-\($0 + 1)" } }

  /// - Parameter span: all events begin and end within it.
  init(span: Duration, using generator: inout SeededGenerator) {
    self.init(count: Int.random(in: 2...3, using: &generator))
    let failurePercent = Int.random(in: 0...2, using: &generator) * 10
    var time = Duration.zero
    while time < span {
      let isFailure = Int.random(in: 0..<100, using: &generator) < failurePercent
      let outage = min(span - time, .milliseconds(Int64.random(in: 200...8_000, using: &generator)))
      self.events.append(Event(time: time, outage: isFailure ? outage : nil, choice: generator.next()))
      time += .milliseconds(Int64.random(in: 10...2_000, using: &generator))
    }
  }

  var hasSeveral: Bool { self.paths.count > 1 }
  var hasFailures: Bool { self.events.contains { $0.outage != nil } }

  func schedule(in cluster: SimCluster) {
    for event in self.events {
      let node = cluster.brokers[Int(event.choice % UInt64(cluster.brokers.count))]
      let path = self.paths[Int(event.choice >> 16 % UInt64(self.paths.count))]
      if let outage = event.outage {
        cluster.world.after(event.time) { node.failLogDirectory(path) }
        cluster.world.after(event.time + outage) { node.disk.setFailedMount(nil) }
      } else {
        cluster.world.after(event.time) { cluster.admin.moveReplica(event.choice >> 32, on: node.id, to: path) }
      }
    }
  }

  /// Whether a broker that marks a directory as stray for this reason keeps the replica in another log directory.
  static func isDuplicate(strayReason reason: String) -> Bool {
    reason.hasSuffix("in another log directory") || reason.hasPrefix("the replica is in ")
  }
}
