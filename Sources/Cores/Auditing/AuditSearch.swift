import Base
import JSON

/// Answers a query from one node's files, and finds what may be missing from them.
public struct AuditSearch {
  public static let disabledReport: JSONValue = .object([("gaps", .array(["auditing is off (audit.log.enable)"]))])
  public static let startOperation: String = "Start"
  public static let stopOperation: String = "Stop"
  public static let unauditedOperation: String = "StartUnaudited"
  private static let removalOperation: String = "LinesRemoved"
  private static let gapCountMax: Int = 32
  private static let dropOperation: String = "LinesDropped"
  private static let byteCountMaxPerKind: Int = 4 << 20

  private let query: AuditQuery
  private var lines: [JSONValue] = []
  private var gaps: [String] = []
  private var droppedCount: Int64
  private var damagedCount: Int = 0
  private var start: String = ""
  /// The first start with auditing on after the line that is being scanned.
  private var nextStart: String?
  /// The first start of any sort after that line, unless a clean stop lies between them.
  private var startWithoutStop: String?
  /// Matches up to this time were left out.
  private var cut: String = ""

  /// - Parameter droppedCount: the drops that no line reports yet.
  public init(_ query: AuditQuery, droppedCount: Int64) { (self.query, self.droppedCount) = (query, droppedCount) }

  public static func dropEvent(count: Int64) -> AuditEvent { AuditEvent(Self.dropOperation, "lines", "\(count)", result: .failed) }

  public static func removalEvent(_ kind: AuditKind) -> AuditEvent {
    AuditEvent(Self.removalOperation, "kind", kind.rawValue, result: .failed)
  }

  /// - Parameters:
  ///   - isFull: the kind has all its files, so rotation may have deleted one.
  ///   - nextFile: gives the contents of the kind's files, the newest first.
  public mutating func scan(_ kind: AuditKind, isFull: Bool, nextFile: () throws -> [UInt8]?) rethrows {
    var (count, byteCount, oldest, isWanted): (Int, Int, String, Bool) = (0, 0, "", self.query.kinds.contains(kind))
    while isWanted || kind == .node, let file = try nextFile() {
      for bytes in file.split(separator: UInt8(ascii: "\n")).reversed() where isWanted || kind == .node {
        guard let line = try? JSONParser.parse(String(decoding: bytes, as: UTF8.self)), line["time"] != nil else {
          self.damagedCount += 1
          continue
        }
        oldest = line.auditText("time")
        if kind == .node, oldest >= self.query.since, line.auditText("operation") == Self.dropOperation {
          self.droppedCount &+= Int64(line.auditText("resource")) ?? 0
        }
        if kind == .node { self.noteGap(line, at: oldest) }
        guard isWanted, self.query.matches(line) else { continue }
        isWanted = count < self.query.limit && byteCount < Self.byteCountMaxPerKind
        if isWanted { self.lines.append(line) } else { self.cut = max(self.cut, oldest) }
        (count, byteCount) = (count + 1, byteCount + bytes.count)
      }
    }
    if kind == .node { self.start = oldest }
    if isWanted, isFull, oldest > self.query.since {
      self.gaps.append("rotation may have deleted lines of kind '\(kind.rawValue)' before \(oldest)")
    }
  }

  /// Takes the lines of kind `node`, the newest first.
  private mutating func noteGap(_ line: JSONValue, at time: String) {
    let (operation, resource): (String, String) = (line.auditText("operation"), line.auditText("resource"))
    if operation == Self.startOperation { self.nextStart = time }
    guard self.gaps.count < Self.gapCountMax else { return }
    self.noteUncleanStop(operation, at: time)
    if operation == Self.removalOperation, time >= self.query.since, let kind = AuditKind(rawValue: resource) {
      // The lines of kind `node` hold the gaps of all kinds.
      guard kind == .node || self.query.kinds.contains(kind) else { return }
      self.gaps.append("files of kind '\(resource)' were deleted or truncated, so lines before \(time) are missing")
    } else if operation == Self.unauditedOperation, time <= self.query.until {
      if let next = self.nextStart, next < self.query.since { return }
      let end: String = " to \(self.nextStart ?? "an unknown time")"
      // Consecutive starts with auditing off are one gap.
      if self.gaps.last?.hasSuffix(end) == true { self.gaps.removeLast() }
      self.gaps.append("auditing was off from \(time)\(end)")
    }
  }

  /// A run without a `Stop` line may also have lost the line that counts its drops.
  private mutating func noteUncleanStop(_ operation: String, at time: String) {
    if operation == Self.stopOperation { self.startWithoutStop = nil }
    guard operation == Self.startOperation || operation == Self.unauditedOperation else { return }
    if operation == Self.startOperation, time <= self.query.until, let next = self.startWithoutStop, next >= self.query.since {
      self.gaps.append("it crashed or could not write before its start at \(next), so the last lines before that may be missing")
    }
    self.startWithoutStop = time
  }

  public var report: JSONValue {
    var gaps: [String] = self.gaps
    if self.droppedCount > 0 {
      gaps.append("lines were dropped, at least \(self.droppedCount): the disk was too slow, or the node's log has the error")
    }
    if self.damagedCount > 0 { gaps.append("damaged lines were skipped: \(self.damagedCount)") }
    return .object([
      ("lines", .array(self.lines.reversed())), ("gaps", .array(gaps.map { .string($0) })), ("start", .string(self.start)),
      ("cut", .string(self.cut)),
    ])
  }

  /// The newest lines of all reports, the oldest first. A controller's line is left out if the forwarding broker's says the same.
  public static func merge(_ reports: [JSONValue], limit: Int) -> (lines: [JSONValue], hasMore: Bool) {
    func key(_ line: JSONValue) -> JSONValue {
      .array(["principal", "clientId", "operation", "resourceType", "resource", "result", "details"].map { line[$0] ?? .null })
    }
    func seconds(_ line: JSONValue) -> Int64 { CivilTime.parseTimestamp(line.auditText("time"))?.seconds ?? 0 }
    var all: [JSONValue] = []
    for case .array(let lines)? in reports.map({ $0["lines"] }) { all += lines }
    all.sort { $0.auditText("time") < $1.auditText("time") }
    var direct: [JSONValue: [(seconds: Int64, node: JSONValue?)]] = [:]
    for line in all where line.auditText("via") == "kafka" { direct[key(line), default: []].append((seconds(line), line["node"])) }
    let cut: String = reports.map { $0.auditText("cut") }.max() ?? ""
    all.removeAll { line in
      guard line.auditText("via") == AuditClient.forwarded else { return line.auditText("time") < cut }
      let time: Int64 = seconds(line)
      let twin: Int? = direct[key(line)]?.firstIndex { abs($0.seconds - time) <= 5 && $0.node != line["node"] }
      if let twin { direct[key(line)]?.remove(at: twin) }
      return twin != nil || line.auditText("time") < cut
    }
    return (all.suffix(limit), all.count > limit || !cut.isEmpty)
  }
}
