import CommandSupport
import KafkaClient
import LogCore
import Model
import PosixDisk
import Storage

/// Chooses one stray for each partition, restores it and prints the result.
struct StrayRestorer {
  private let node: NodeStrays
  private let stores: [Storage.LogDirectory]
  private let restoration: StrayRestoration
  private let replaces: Bool

  init(_ node: NodeStrays, stores: [Storage.LogDirectory], replaces: Bool) throws {
    self.node = node
    self.stores = stores
    self.restoration = try StrayRestoration(stores, on: PosixDisk())
    self.replaces = replaces
  }

  /// Returns how many strays need a decision.
  func run(_ strays: [Stray]) throws -> Int {
    if strays.isEmpty { Self.print("No strays.") }
    var remaining = self.leave(strays.filter { $0.target == nil }.map { self.node.examine($0) })
    let groups = Dictionary(grouping: strays) { $0.target?.partition }
    for partition in groups.keys.compactMap({ $0 }).sorted() {
      remaining += try self.restoreBest(of: groups[partition, default: []].map { self.examine($0) })
    }
    return remaining
  }

  private func examine(_ stray: Stray) -> StrayReport {
    if let target = stray.target, self.node.isOnlyReplica(of: target) {
      do { try self.restoration.prepare(stray: stray.path, for: target, replaces: self.replaces) } catch {
        return StrayReport(stray: stray, failure: "\(error)")
      }
    }
    return self.node.examine(stray)
  }

  /// The reports are those of one partition. Returns how many of them need a decision.
  private func restoreBest(of reports: [StrayReport]) throws -> Int {
    let rivals = reports.filter { $0.state.awaitsRestore }
    let candidates = rivals.filter { $0.state == .restorable || $0.state == .conflict && self.replaces }
    guard let best = try candidates.first(where: { try Self.hasEverything($0, of: rivals) }) else {
      for report in candidates {
        Self.print("\(report.stray.path): another stray of the partition has other records, or is unreadable; choose one with --stray")
      }
      return candidates.count + self.leave(reports.filter { report in !candidates.contains { $0.stray.path == report.stray.path } })
    }
    try self.restore(best)
    return self.leave(reports.filter { $0.stray.path != best.stray.path }.map { self.node.examine($0.stray) })
  }

  private static func hasEverything(_ report: StrayReport, of rivals: [StrayReport]) throws -> Bool {
    for rival in rivals where rival.stray.path != report.stray.path {
      guard let own = report.log, let other = rival.log, try !own.compare(with: other, on: PosixDisk()).otherHasMore else { return false }
    }
    return true
  }

  private func restore(_ report: StrayReport) throws {
    guard let log = report.log, let target = report.stray.target else { preconditionFailure("a restorable stray has a log and a target") }
    let isOwn = LogFileName.isStrayDirectory(report.stray.name)
    let store = self.stores.first { isOwn && $0.path == report.stray.logDirectory }
    var generator = SystemRandomNumberGenerator()
    let outcome = try self.restoration.restore(log, in: store, as: target, now: Timestamp(WallClock.milliseconds()), generator: &generator)
    var lines = outcome.notices.map { "\($0)" }
    if outcome.wasCopied { lines.append("The records were copied; the stray is kept.") }
    if log.isDamaged { lines.append("Corrupt or incomplete batches were left out.") }
    lines += outcome.newStrays.map { "The replaced log is kept as \($0)." }
    if report.state == .conflict {
      lines.append(
        TopicName.isInternal(target.partition.topic)
          ? "The groups or transactional IDs of this partition return to their state in the stray."
          : "Reset the offsets of consumer groups that read the replaced log, and restart its producers.")
    }
    if let offset = outcome.firstOpenTransactionOffset {
      lines.append("A transaction is open from offset \(offset). If it does not end, run `apus txn abort --hanging`.")
    }
    Self.print("Restored \(target.partition) from \(log.path): \(log.recordCount) record(s), \(StrayReport.offsets(of: log)).")
    for line in lines { Self.print("  " + line) }
  }

  /// Explains why strays stay as they are. Returns how many of them need a decision.
  private func leave(_ reports: [StrayReport]) -> Int {
    for report in reports { Self.print("\(report.stray.path): \(report.advice)") }
    return reports.count { $0.state.awaitsRestore }
  }

  private static func print(_ line: String) {
    var output = StandardOutput()
    output.line(line)
  }
}
