import Base
import Model

/// Checks the schema IDs of a produced batch. It reads nothing of a key or a value beyond the ID.
public struct SchemaIDCheck {
  /// What keys or values must carry.
  public struct Rule: Sendable {
    let subjects: String
    let allows: @Sendable (SchemaTag) -> Bool

    /// - Parameter subjects: for messages.
    public init(subjects: String, allows: @escaping @Sendable (SchemaTag) -> Bool) { (self.subjects, self.allows) = (subjects, allows) }
  }

  public final class Rules: Sendable {
    let key: Rule?
    let value: Rule?

    public init(key: Rule?, value: Rule?) { (self.key, self.value) = (key, value) }
  }

  private let rules: Rules
  private var refusals: RecordRefusals = RecordRefusals()
  private var refusedCount: Int = 0
  private var lacksID: Bool = false

  /// Scans the records, and returns the largest timestamp. If they all repeat the first one's IDs, they are read only once.
  static func run(_ rules: Rules, on bytes: UnsafeRawBufferPointer, _ scan: consuming RecordScan) throws(BatchRefusal) -> Timestamp {
    let first: PlainRecord? = PlainRecord(bytes, at: 0)
    func id(_ range: Range<Int>?) -> UInt64 {
      guard let range, range.count >= 5, bytes[range.lowerBound] == 0 else { return .max }
      return Self.prefix(bytes, at: range.lowerBound)
    }
    let (key, value): (UInt64, UInt64) = (id(first?.keyRange), id(first?.valueRange))
    let (checksKeys, checksValues): (Bool, Bool) = (rules.key != nil, rules.value != nil)
    var sameCount: Int = 0
    try scan.read(bytes) {
      if !checksKeys || Self.repeats(key, $0.keyRange, bytes), !checksValues || Self.repeats(value, $0.valueRange, bytes) {
        sameCount &+= 1
      }
    }
    let largest: Timestamp = try scan.finish()
    if let first, sameCount == scan.recordCount, (try? Self.run(rules, on: .init(rebasing: bytes[..<first.end]))) != nil { return largest }
    try Self.run(rules, on: bytes)
    return largest
  }

  /// The records must be well-formed.
  static func run(_ rules: Rules, on bytes: UnsafeRawBufferPointer) throws(BatchRefusal) {
    var check: SchemaIDCheck = SchemaIDCheck(rules: rules)
    let (checksKeys, checksValues): (Bool, Bool) = (rules.key != nil, rules.value != nil)
    // The prefixes that last passed. Nearly every record repeats them.
    var (key, value): (UInt64, UInt64) = (.max, .max)
    var (position, index): (Int, Int) = (0, 0)
    while position < bytes.count, check.refusedCount < BatchRefusal.maximumRecordRefusals {
      defer { index &+= 1 }
      if let plain = PlainRecord(bytes, at: position), !checksKeys || Self.repeats(key, plain.keyRange, bytes),
        !checksValues || Self.repeats(value, plain.valueRange, bytes)
      {
        position = plain.end
        continue
      }
      let record: RawRecord
      do { record = try RawRecord(parsing: bytes, at: position) } catch { throw BatchRefusal(.malformedRecord(index: index, error)) }
      position = record.end
      if checksKeys, !check.passes(record, index, isKey: true, bytes, last: &key) { continue }
      if checksValues { _ = check.passes(record, index, isKey: false, bytes, last: &value) }
    }
    guard var refusal = check.refusals.refusal else { return }
    if position < bytes.count { refusal.message = "At least " + refusal.message }
    refusal.dependsOnRegistry = !check.lacksID
    throw refusal
  }

  private init(rules: Rules) { self.rules = rules }

  @inline(__always)
  private static func prefix(_ bytes: UnsafeRawBufferPointer, at start: Int) -> UInt64 {
    UInt64(bytes[start]) << 32 | UInt64(bytes.loadUnaligned(fromByteOffset: start &+ 1, as: UInt32.self))
  }

  @inline(__always)
  private static func repeats(_ last: UInt64, _ range: Range<Int>?, _ bytes: UnsafeRawBufferPointer) -> Bool {
    guard let range else { return true }
    return range.count >= 5 && Self.prefix(bytes, at: range.lowerBound) == last
  }

  /// A null needs no schema. As in deserializers, the last header with an ID wins over the prefix.
  private mutating func passes(_ record: RawRecord, _ index: Int, isKey: Bool, _ bytes: UnsafeRawBufferPointer, last: inout UInt64) -> Bool
  {
    guard let own = isKey ? record.keyRange : record.valueRange else { return true }
    let name: String.UTF8View = SchemaTag.headerName(isKey: isKey).utf8
    var (position, range): (Int, Range<Int>) = (record.headersStart, own)
    for _ in 0..<record.headerCount {
      guard let header = try? RawHeader(bytes, at: &position), header.keyByteCount == name.count,
        bytes[header.keyStart..<header.keyStart + name.count].elementsEqual(name)
      else { continue }
      range = header.valueByteCount < 0 ? own : header.valueStart..<header.valueStart + header.valueByteCount
    }
    guard !Self.repeats(last, range, bytes), let rule = isKey ? self.rules.key : self.rules.value else { return true }
    let tag: SchemaTag? = SchemaTag(startOf: UnsafeRawBufferPointer(rebasing: bytes[range]), isHeader: range != own)
    if let tag, rule.allows(tag) {
      if case .id = tag { last = Self.prefix(bytes, at: range.lowerBound) }
      return true
    }
    let found: String = tag.map { "the schema ID \($0)" } ?? "no schema ID"
    self.refusals.add(index, .invalidRecord, "The \(isKey ? "key" : "value") has \(found), but needs one of subject \(rule.subjects).")
    self.refusedCount += 1
    if tag == nil { self.lacksID = true }
    return false
  }
}
