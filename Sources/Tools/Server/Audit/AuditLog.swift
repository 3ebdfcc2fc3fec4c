import Auditing
import Broker
import ConfigCore
import Dispatch
import Environment
import JSON
import Logging
import Model
import Observability
import PosixDisk
import Storage
import Synchronization

import enum KafkaClient.WallClock

/// Writes and searches the audit files on queues of its own, so that a slow disk delays nothing else.
final class AuditLog: AuditRecorder {
  private typealias Item = (kind: AuditKind, client: AuditClient, timeMs: Int64, events: @Sendable () -> [AuditEvent])

  private static let itself: AuditClient = AuditClient(principal: nil, address: nil, via: "node")
  private static let searchCountMax: Int = 4
  private static let batchLineCountMax: Int = 256

  private let node: Int32
  private let files: AuditFiles
  private let log: Logger
  private let queue: Mutex<AuditQueue<Item>> = Mutex(AuditQueue())
  private let writer: DispatchQueue = DispatchQueue(label: "audit-writer")
  private let reader: DispatchQueue = DispatchQueue(label: "audit-reader")
  private let searchCount: Atomic<Int> = Atomic(0)
  private let writtenCount: Atomic<Int> = Atomic(0)
  private let failingKinds: Mutex<Set<AuditKind>> = Mutex([])

  /// Nil if the log is off.
  init?(_ config: BrokerConfig, log: Logger) {
    guard config.audit.isEnabled else { return nil }
    (self.node, self.log) = (config.nodeID.rawValue, log)
    self.files = AuditFiles(config)
  }

  /// Marks the start of a gap in the log of an earlier run, if there is one. Blocks.
  static func noteUnauditedStart(_ config: BrokerConfig, log: Logger) {
    let (files, node): (AuditFiles, Int32) = (AuditFiles(config), config.nodeID.rawValue)
    guard files.loadSizes(), (try? files.lock()) != nil else { return }
    let event: AuditEvent = AuditEvent(AuditSearch.unauditedOperation, "node", "\(node)")
    var lines: ArraySlice<[UInt8]> = [event.line(by: Self.itself, node: node, timeMs: WallClock.milliseconds())]
    do { try files.append(&lines, to: .node) } catch { log.warning("cannot record in the audit log that auditing is off: \(error)") }
  }

  /// Blocks. A node with a full disk must still start, so that it can delete data.
  func start() throws(StartError) {
    do { try self.files.prepare() } catch {
      let cause: String = error.kind == .locked ? "another node uses \(self.files.directory); give each node its own" : "\(error)"
      if error.kind != .noSpace { throw StartError(.configuration, "\(Keys.audit.directory.name): \(cause)") }
    }
    self.writer.sync {
      _ = self.files.loadSizes()
      self.recordRemovals()
    }
    self.record(.node, by: Self.itself, AuditEvent(AuditSearch.startOperation, "node", "\(self.node)"))
  }

  /// Blocks, but not for a disk that hangs.
  func stop() {
    self.record(.node, by: Self.itself, AuditEvent(AuditSearch.stopOperation, "node", "\(self.node)"))
    let done: DispatchSemaphore = DispatchSemaphore(value: 0)
    self.writer.async {
      self.flush()
      done.signal()
    }
    _ = done.wait(timeout: .now() + .seconds(5))
  }

  var families: [MetricFamily] {
    [
      MetricFamily("apus_audit_lines_total", .counter, "Lines written to the audit log.", self.writtenCount.load(ordering: .relaxed)),
      MetricFamily(
        "apus_audit_dropped_lines_total", .counter, "Audit lines lost to a slow or failed disk.", self.queue.withLock { $0.droppedCount }),
    ]
  }

  func record(_ kind: AuditKind, by client: AuditClient, byteCount: Int, events: @escaping @Sendable () -> [AuditEvent]) {
    let item: Item = (kind, client, WallClock.milliseconds(), events)
    let total: Int = byteCount + (client.clientID?.utf8.count ?? 0) + (client.principal?.utf8.count ?? 0)
    guard self.queue.withLock({ $0.add(item, kind, byteCount: total) }) else { return }
    self.writer.asyncAfter(deadline: .now() + .milliseconds(10)) { self.flush() }
  }

  private func flush() {
    var batches: [AuditKind: [[UInt8]]] = [:]
    func write(_ kind: AuditKind) {
      guard let lines = batches.removeValue(forKey: kind) else { return }
      let lostCount: Int = self.append(lines, to: kind)
      self.queue.withLock { $0.noteDropped(Int64(lostCount)) }
    }
    for item in self.queue.withLock({ $0.take() }) {
      for event in item.events() {
        let kind: AuditKind = event.kind(queuedAs: item.kind)
        batches[kind, default: []].append(event.line(by: item.client, node: self.node, timeMs: item.timeMs))
        if batches[kind]?.count == Self.batchLineCountMax { write(kind) }
      }
    }
    for kind in AuditKind.allCases { write(kind) }
    let count: Int64 = self.queue.withLock { $0.unreportedCount }
    guard count > 0 else { return }
    let line: [UInt8] = AuditSearch.dropEvent(count: count).line(by: Self.itself, node: self.node, timeMs: WallClock.milliseconds())
    if self.append([line], to: .node) == 0 { self.queue.withLock { $0.noteReported(count) } }
  }

  /// Runs on the writer's queue. A removal whose line cannot be written is found again by the next call.
  private func recordRemovals() {
    for kind in AuditKind.allCases {
      guard let difference = try? self.files.sizeDifference(kind) else { continue }
      if difference < 0 {
        let line: [UInt8] = AuditSearch.removalEvent(kind).line(by: Self.itself, node: self.node, timeMs: WallClock.milliseconds())
        guard self.append([line], to: .node) == 0 else {
          self.queue.withLock { $0.noteDropped(1) }
          continue
        }
      }
      self.files.adjustSize(kind, by: difference)
    }
  }

  /// Returns the number of lines that are lost.
  private func append(_ lines: [[UInt8]], to kind: AuditKind) -> Int {
    var rest: ArraySlice<[UInt8]> = lines[...]
    do {
      try self.files.append(&rest, to: kind)
      self.failingKinds.withLock { _ = $0.remove(kind) }
    } catch {
      if self.failingKinds.withLock({ $0.insert(kind).inserted }) { self.log.error("the audit log drops lines: \(error)") }
    }
    self.writtenCount.add(lines.count - rest.count, ordering: .relaxed)
    return rest.count
  }

  func search(_ query: AuditQuery, done: @escaping @Sendable (Result<[UInt8], ApiError>) -> Void) {
    guard self.searchCount.add(1, ordering: .relaxed).newValue <= Self.searchCountMax else {
      self.searchCount.subtract(1, ordering: .relaxed)
      return done(.failure(ApiError(.throttlingQuotaExceeded, "Too many searches of the audit log are running; retry later.")))
    }
    self.reader.async {
      defer { self.searchCount.subtract(1, ordering: .relaxed) }
      done(Result { try self.report(query) }.mapError { ApiError(.kafkaStorageError, "\($0)") })
    }
  }

  private func report(_ query: AuditQuery) throws -> [UInt8] {
    self.writer.sync {
      self.flush()
      self.recordRemovals()
    }
    var search: AuditSearch = AuditSearch(query, droppedCount: self.queue.withLock { $0.unreportedCount })
    for kind in AuditKind.allCases {
      var files: ArraySlice<(file: PosixFile, byteCount: Int)> = try self.writer.sync { try self.files.snapshot(kind) }[...]
      try search.scan(kind, isFull: files.count == self.files.rotation.names(kind).count) {
        try files.popFirst().map { try SmallFile.bytes(of: $0.file, at: 0, count: $0.byteCount) }
      }
    }
    return search.report.bytes
  }
}
