import Model

/// What an application was told, across all its clusters.
///
/// - A `read_committed` consumer sees each acknowledged record once, at its offset, and nothing else.
/// - A compacted table has the last value of every key.
/// - A disaster takes only what lies beyond the ends that the preview named.
/// - A schema ID never gets a second meaning, even if its schema was lost.
struct ApplicationLedger: Sendable {
  /// `unknown` lasts until the next audit.
  enum Fate: Sendable { case visible, hidden, unknown }

  struct Entry: Sendable {
    let number: Int
    let offset: Int64
    var fate: Fate = .visible
    var key: Int?
    /// The transactional ID.
    var writer: String?
  }

  struct Schema: Sendable {
    let name: String
    /// It is in `_schemas` below this offset. Nil once a disaster may have taken it.
    var end: Int64?
  }

  private(set) var entries: [TopicPartition: [Entry]] = [:]
  private(set) var schemas: [Int64: Schema] = [:]
  /// The operator has given up the records below.
  var starts: [TopicPartition: Int64] = [:]
  private var lastNumber: Int = 0

  mutating func nextNumber() -> Int {
    self.lastNumber += 1
    return self.lastNumber
  }

  mutating func add(_ entry: Entry, to name: TopicPartition) { self.entries[name, default: []].append(entry) }

  mutating func decide(_ number: Int, in name: TopicPartition, _ fate: Fate) {
    if let index = self.entries[name]?.lastIndex(where: { $0.number == number }) { self.entries[name]?[index].fate = fate }
  }

  mutating func register(_ schema: Schema, id: Int64) throws {
    let earlier: String = self.schemas.updateValue(schema, forKey: id)?.name ?? schema.name
    try require(earlier == schema.name, "schema ID \(id) was given to \(earlier) and to \(schema.name)")
  }

  /// Returns how many records are lost.
  mutating func cut(_ name: TopicPartition, at end: Int64) -> Int {
    if name.topic == TopicName.schemas { self.schemas = self.schemas.mapValues { $0.end ?? 0 > end ? Schema(name: $0.name) : $0 } }
    defer { self.entries[name]?.removeAll { $0.offset >= end } }
    return self.entries[name]?.count { $0.offset >= end } ?? 0
  }

  /// A forced promotion has aborted transactions whose markers had not arrived.
  mutating func doubtLastTransactions(in name: TopicPartition) {
    var writers: Set<String?> = [nil]
    for entry in self.entries[name, default: []].reversed() where writers.insert(entry.writer).inserted && entry.fate == .visible {
      self.decide(entry.number, in: name, .unknown)
    }
  }

  /// The preview has said that the source may have compacted values away, in favor of later ones that never arrived.
  mutating func doubtValues(in name: TopicPartition, from start: Int64) {
    for entry in self.entries[name, default: []] where entry.key != nil && entry.offset >= start {
      self.decide(entry.number, in: name, .unknown)
    }
  }

  /// - Parameter seen: the numbers of the visible records, by offset, while no client writes.
  mutating func audit(_ name: TopicPartition, seen: [Int64: Int]) throws {
    var (rest, overwritten): ([Int64: Int], Set<Int>) = (seen, [])
    for entry in self.entries[name, default: []].sorted(by: { $0.offset > $1.offset }) {
      let place: String = "record \(entry.number) at offset \(entry.offset) of \(name)"
      if rest[entry.offset] == entry.number {
        try require(entry.fate != .hidden, "the aborted \(place) is visible")
        rest[entry.offset] = nil
        if let key = entry.key { overwritten.insert(key) }
        if entry.fate == .unknown { self.decide(entry.number, in: name, .visible) }
      } else if entry.offset >= self.starts[name] ?? 0, entry.key.map(overwritten.contains) != true {
        try require(entry.fate != .visible, "the acknowledged \(place) is missing")
        if entry.fate == .unknown, entry.key == nil { self.decide(entry.number, in: name, .hidden) }
      }
    }
    if let (offset, number) = rest.min(by: <) {
      throw SimSite.Failure(text: "\(name) has record \(number) at offset \(offset), where it was not acknowledged")
    }
  }
}
