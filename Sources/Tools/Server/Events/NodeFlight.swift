import Broker
import BuildInfo
import CommandSupport
import Controller
import Dispatch
import FoundationEssentials
import enum KafkaClient.WallClock
import Metadata
import Model
import NIOServer
import Observability
import Replication
import Synchronization

/// A node's flight recorder: what it did in the last moments, down to single votes and changes of a partition, which its log leaves out.
///
/// It is written beside the node's data when a leader or a disk was lost, and when the process crashes; `apus explain` reads the recordings
/// of several nodes as one story.
final class NodeFlight: Sendable {
  enum Event: Sendable {
    case broker(BrokerEvent)
    indirect case server(ServerEvent)
  }
  private struct State: Sendable {
    /// Why a recording is about to be written.
    var pending: String?
    /// When the last one was, in milliseconds.
    var written = Int64.min / 2
    /// When a broker was last found missing. It is looked for every second, and that is one loss.
    var missing: [NodeID: Int64] = [:]
  }

  private static let capacity = 20_000
  // In milliseconds.

  /// What comes of a failover belongs to it, too.
  private static let aftermath: Int64 = 3_000
  /// Where one loss follows the other, writing all of them down would make it worse: a recording takes much of a second of processor time.
  private static let interval: Int64 = 30_000
  private static let filesMax = 10
  private static let lossInterval: Int64 = 60_000

  private typealias Recorder = FlightRecorder<Event>
  private let recorder = Recorder(capacity: NodeFlight.capacity)
  private let directory: String
  private let node: NodeID
  private let state = Mutex(State())

  init(directory: String, node: NodeID) { (self.directory, self.node) = (directory, node) }

  func record(_ event: BrokerEvent) {
    let now = WallClock.milliseconds()
    self.recorder.record(.broker(event), at: Timestamp(now))
    guard let reason = Self.reason(toKeep: event) else { return }
    let delay = self.state.withLock { state -> Int64? in
      if case .fetchSessionLost(let leader, _) = event {
        defer { state.missing[leader] = now }
        if let last = state.missing[leader], now - last < Self.lossInterval { return nil }
      }
      if state.pending != nil { return nil }
      state.pending = reason
      return min(Self.interval, max(0, state.written + Self.interval - now - Self.aftermath))
    }
    guard let delay else { return }
    DispatchQueue.global(qos: .utility).asyncAfter(deadline: .now() + .milliseconds(Int(Self.aftermath))) {
      // Later events would push these out.
      let entries = self.recorder.entries
      DispatchQueue.global(qos: .utility).asyncAfter(deadline: .now() + .milliseconds(Int(delay))) { self.writePending(entries) }
    }
  }

  func record(_ event: ServerEvent) { self.recorder.record(.server(event), at: Timestamp(WallClock.milliseconds())) }

  /// Nil: it is as it should be.
  private static func reason(toKeep event: BrokerEvent) -> String? {
    switch event {
    case .controller(.brokerFenced(let node, _, .some(let cause))) where cause != .controlledShutdown: "broker \(node) was fenced"
    case .controller(.steppedDown(let epoch, _)): "the active controller of epoch \(epoch) stepped down"
    case .controller(.becameActive(let epoch, _)) where epoch.rawValue > 1: "this node became the active controller in epoch \(epoch)"
    case .controller(.quorumLeaderChanged(let leader)) where leader.node == nil && leader.epoch.rawValue > 0: "the quorum lost its leader"
    case .fetchSessionLost(let leader, .networkException): "the connection to broker \(leader) was lost"
    case .replica(_, .leaseEnded): "this broker's lease expired"
    case .logDirectoryFailed(let path, _): "the log directory \(path) failed"
    case .failed: "the node had a fatal error"
    default: nil
    }
  }

  private func writePending(_ entries: Recorder.Entries) {
    let reason = self.state.withLock { state in
      defer { (state.pending, state.written) = (nil, WallClock.milliseconds()) }
      return state.pending ?? ""
    }
    self.write(self.text(because: reason, entries))
  }

  /// What is remembered now: a line that says whose it is, and then the log's lines.
  func text(because reason: String) -> String { self.text(because: reason, self.recorder.entries) }

  private func text(because reason: String, _ entries: Recorder.Entries) -> String {
    let log = RecordedLog()
    let events = BrokerEventLog(log: log.logger)
    for entry in entries {
      log.turn(to: entry.time)
      switch entry.event {
      case .broker(let event): events.record(event)
      case .server(let event): events.record(event)
      }
    }
    return "\(Recording.header)node=\(self.node) version=\(BuildInfo.version) reason=\(reason)\n" + log.text
  }

  func writeCrash(_ reason: String) { self.write(self.text(because: reason, self.recorder.entriesOfCrash)) }

  /// Failures are not told: there may be no disk left to write to.
  private func write(_ text: String) {
    let time = TimeArgument.text(milliseconds: WallClock.milliseconds()).filter { $0 != ":" && $0 != "-" && $0 != "." }
    let path = "\(self.directory)/\(Recording.filePrefix)\(time).log"
    try? Data(text.utf8).write(to: URL(filePath: path))
    let known = (Descriptor.names(in: self.directory) ?? []).filter { $0.hasPrefix(Recording.filePrefix) }.sorted()
    for old in known.dropLast(Self.filesMax) { try? FileManager.default.removeItem(atPath: "\(self.directory)/\(old)") }
  }
}
