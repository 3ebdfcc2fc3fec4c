import Base
import Model
import Synchronization

/// What the members of a consumer group were told, held against each other: who reads what, and how far the group has read.
final class GroupBook: Sendable {
  private struct Owner: Hashable {
    var partition: TopicPartition
    var epoch: Int32
  }
  private struct Progress {
    /// The greatest offset whose commit was acknowledged.
    var acknowledged: Int64 = -1
    /// Those whose fate nobody knows, and the epochs they were sent in: they may arrive late, and count.
    var doubtful: [(offset: Int64, epoch: Int32)] = []
    var last: Int64 = 0
  }
  private struct State {
    /// Of each epoch (or generation) of the group.
    var owners: [Owner: String] = [:]
    var progress: [TopicPartition: Progress] = [:]
    /// What each member has now, as it knows.
    var present: [String: (epoch: Int32, partitions: Set<TopicPartition>)] = [:]
  }

  let group: String
  let partitions: [TopicPartition]
  private let board: Board
  private let state = Mutex(State())

  init(group: String, partitions: [TopicPartition], board: Board) { (self.group, self.partitions, self.board) = (group, partitions, board) }

  /// A member was told that it has these partitions in this epoch. No other may have been told so.
  func assigned(_ partitions: Set<TopicPartition>, in epoch: Int32, to member: String) {
    self.board.count(.groupAssigned)
    let violation = self.state.withLock { state -> String? in
      state.present[member] = (epoch, partitions)
      for partition in partitions.sorted() {
        let owner = Owner(partition: partition, epoch: epoch)
        if let other = state.owners[owner], other != member { return "\(partition) is owned by \(other) and \(member) in epoch \(epoch)" }
        state.owners[owner] = member
      }
      return nil
    }
    if let violation { self.board.violate(.oneMember, "\(violation) of \(self.group)") }
  }

  /// The member is another one from now on, or none.
  func forget(_ member: String) { self.state.withLock { $0.present[member] = nil } }

  /// Whether every partition is read by one of the members, and all are of one epoch.
  var isSettled: Bool {
    self.state.withLock { state in
      // The same in any order.
      let read = state.present.values.flatMap(\.partitions)
      return read.count == self.partitions.count && Set(read).count == read.count && Set(state.present.values.map(\.epoch)).count == 1
    }
  }

  /// Who has what, as the members know.
  var summary: String {
    let present = self.state.withLock { $0.present }.sorted { $0.key < $1.key }
    return "\(self.group) (" + present.map { "\($0) in epoch \($1.epoch): \($1.partitions.sorted())" }.joined(separator: "; ") + ")"
  }

  // MARK: Offsets

  /// The next offset to commit: greater than all before.
  func next(_ partition: TopicPartition) -> Int64 {
    self.state.withLock { state in
      state.progress[partition, default: Progress()].last += 1
      return state.progress[partition]!.last
    }
  }

  func committed(_ partition: TopicPartition, _ offset: Int64, in epoch: Int32) {
    self.board.count(.offsetCommitted)
    self.state.withLock { state in
      var progress = state.progress[partition] ?? Progress()
      progress.acknowledged = max(progress.acknowledged, offset)
      // What arrives now from an earlier epoch is refused.
      progress.doubtful.removeAll { $0.epoch < epoch }
      state.progress[partition] = progress
    }
  }

  func isDoubtful(_ partition: TopicPartition, _ offset: Int64, in epoch: Int32) {
    self.state.withLock { $0.progress[partition, default: Progress()].doubtful.append((offset, epoch)) }
  }

  /// What the group has committed at least, for whoever asks now.
  func floor(_ partition: TopicPartition) -> Int64 {
    self.state.withLock { state in
      guard let progress = state.progress[partition] else { return -1 }
      return progress.doubtful.reduce(progress.acknowledged) { min($0, $1.offset) }
    }
  }

  /// A coordinator says how far the group has read; `floor` is from before it was asked.
  func fetched(_ partition: TopicPartition, _ offset: Int64, floor: Int64) {
    if offset < floor {
      self.board.violate(
        .committedOffsets, "\(self.group) committed offset \(floor) for \(partition), but its coordinator returned \(offset)")
    }
  }
}
