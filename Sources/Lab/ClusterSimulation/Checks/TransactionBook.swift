import Base
import Model
import Synchronization

/// What transactions wrote, how they ended as far as anybody was told, and what readers of committed records saw of them.
final class TransactionBook: Sendable {
  /// A transaction: of one transactional id, in the order of its numbers.
  struct ID: Hashable, Sendable, CustomStringConvertible {
    var writer: UInt32
    var number: UInt32
    var description: String { "transaction \(self.number) of writer \(self.writer)" }
  }
  private struct Entry: Sendable {
    /// Acknowledged records of each partition.
    var written: [TopicPartition: Int] = [:]
    var seen: [TopicPartition: Int] = [:]
    /// Its producer wanted it to be committed: from then on it may be.
    var isCommitAsked = false
    /// What its producer was told; nil: nothing that is certain.
    var isCommitted: Bool?
  }
  private struct State: Sendable {
    var entries: [ID: Entry] = [:]
    var numbers: [UInt32: UInt32] = [:]
  }

  let partitions: [TopicPartition]
  private let board: Board
  private let state = Mutex(State())

  init(partitions: [TopicPartition], board: Board) { (self.partitions, self.board) = (partitions, board) }

  private func tell(_ id: ID, _ what: String) { self.board.record(.note("\(id) \(what)"), .client("writer-\(id.writer)")) }

  /// - Parameter epoch: of the producer.
  func begin(_ writer: UInt32, in epoch: ProducerEpoch) -> ID {
    let id = self.state.withLock { state in
      state.numbers[writer, default: 0] += 1
      let id = ID(writer: writer, number: state.numbers[writer]!)
      state.entries[id] = Entry()
      return id
    }
    self.tell(id, "begins in epoch \(epoch)")
    return id
  }

  func wrote(_ id: ID, _ count: Int, to partition: TopicPartition, at offset: Int64) {
    self.tell(id, "wrote \(count) to \(partition) at \(offset)")
    self.state.withLock { $0.entries[id]!.written[partition, default: 0] += count }
  }

  func asksToCommit(_ id: ID) { self.state.withLock { $0.entries[id]!.isCommitAsked = true } }

  func ended(_ id: ID, isCommitted: Bool) {
    self.board.count(isCommitted ? .transactionCommitted : .transactionAborted)
    self.tell(id, isCommitted ? "is committed" : "is aborted")
    self.state.withLock { $0.entries[id]!.isCommitted = isCommitted }
  }

  /// A reader of committed records got the record that is number `place` of the transaction in this partition.
  func read(_ id: ID, _ place: Int, of partition: TopicPartition, at offset: Offset) {
    self.board.count(.committedRead)
    self.tell(id, "is read in \(partition) at \(offset)")
    let violation = self.state.withLock { state -> String? in
      guard let entry = state.entries[id] else { return "a record of \(id), which was never started, is in \(partition)" }
      if !entry.isCommitAsked { return "\(id) had no commit request, but is visible to read_committed in \(partition)" }
      if entry.isCommitted == false { return "\(id) was aborted, but is visible to read_committed in \(partition)" }
      let seen = entry.seen[partition] ?? 0
      if place != seen { return "\(id) continues with record \(place) in \(partition), expected record \(seen)" }
      state.entries[id]!.seen[partition] = seen + 1
      return nil
    }
    if let violation { self.board.violate(.transactions, violation) }
  }

  /// Once everything was read: each transaction is there whole or not at all, and what a group committed with it, too.
  /// - Parameter offsets: the number that each writer's group has committed last, by writer; -1: none.
  func audit(_ offsets: [UInt32: Int64]) {
    let violations = self.state.withLock { state -> [String] in
      var newest: [UInt32: UInt32] = [:]
      var violations: [String] = []
      for (id, entry) in state.entries.sorted(by: { ($0.key.writer, $0.key.number) < ($1.key.writer, $1.key.number) }) {
        let isSeen = !entry.seen.isEmpty
        if isSeen { newest[id.writer] = id.number }
        if entry.isCommitted == true, !isSeen { violations.append("\(id) was committed, but all of its records are missing") }
        if isSeen, entry.seen != entry.written {
          violations.append("\(id) wrote \(Self.text(entry.written)), but the consumer read \(Self.text(entry.seen))")
        }
      }
      for (writer, offset) in offsets.sorted(by: { $0.key < $1.key }) where offset != newest[writer].map({ Int64($0) }) ?? -1 {
        let last = newest[writer].map { "\($0)" } ?? "none"
        violations.append("the last committed transaction of writer \(writer) is \(last), but its group committed offset \(offset)")
      }
      return violations
    }
    if let first = violations.first { self.board.violate(.transactions, first) }
  }

  private static func text(_ counts: [TopicPartition: Int]) -> String {
    counts.sorted { $0.key < $1.key }.map { "\($0.value) in \($0.key)" }.joined(separator: ", ")
  }
}
