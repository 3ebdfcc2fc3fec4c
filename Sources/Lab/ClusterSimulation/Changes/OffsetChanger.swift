import Base
import Metadata
import Model
import Synchronization
import VirtualWorld
import Wire

/// Resets and deletes the offsets of groups without members, one request at a time, and checks them against `StoredOffset`.
///
/// It moves on to a new group now and then, and after each request with an unclear outcome. It keeps reading the earlier groups.
final class OffsetChanger: Sendable {
  private struct State: Sendable {
    var groups: [StoredOffset] = []
    var count: Int64 = 0
    var isStopped: Bool = false
    var isIdle: Bool = false
    /// The indices of the groups that the audit has yet to read.
    var unread: [Int] = []
  }

  private let cluster: SimCluster
  private let client: SimClient
  private let state: Mutex<State> = Mutex(State())

  init(_ cluster: SimCluster) {
    self.cluster = cluster
    self.client = cluster.client("offset-changer", topic: ChangeCheck.partition.topic, number: 2)
  }

  func start() {
    self.addGroup()
    self.next()
  }

  /// Reads every group once more.
  func audit(in simulation: Simulation) -> Bool {
    self.state.withLock { $0.isStopped = true }
    let timeout: Duration = self.cluster.plan.healing
    guard simulation.wait(timeout, "an offset request did not end", until: { self.state.withLock { $0.isIdle } }) else { return false }
    self.state.withLock { $0.unread = Array($0.groups.indices) }
    var unread: [Int] { self.state.withLock { $0.unread } }
    return simulation.wait(timeout, "the offsets of the operator's groups \(unread) were not returned") {
      for index in unread {
        self.read(index) { isRead in if isRead { self.state.withLock { $0.unread.removeAll { $0 == index } } } }
      }
      return unread.isEmpty
    }
  }

  private func addGroup() {
    let isShareGroup: Bool = self.cluster.queue != nil && self.client.random(0...1) == 0
    self.state.withLock { $0.groups.append(StoredOffset(group: "changed-\($0.groups.count)", isShareGroup: isShareGroup)) }
  }

  private func rest() { _ = self.client.environment.schedule(after: .milliseconds(self.client.random(20...200))) { self.next() } }

  private func next() {
    let (groups, isStopped): ([StoredOffset], Bool) = self.state.withLock { ($0.groups, $0.isStopped) }
    if isStopped { return self.state.withLock { $0.isIdle = true } }
    let (last, choice): (Int, Int64) = (groups.count - 1, self.client.random(0...11))
    if groups[last].isInDoubt || choice == 0 {
      return self.read(last) { isRead in
        if isRead { self.addGroup() }
        self.rest()
      }
    }
    guard choice < 6 else { return self.read(choice < 9 ? last : Int(self.client.random(0...Int64(last)))) { _ in self.rest() } }
    guard let requests = OffsetRequests(groups[last], client: self.client, image: self.cluster.metadataCheck.newest) else {
      return self.rest()
    }
    if choice == 1 { return requests.deleteGroup { self.note(.delete, $0, by: requests) } }
    if choice == 2 { return requests.deleteOffset { self.note(.delete, $0, by: requests) } }
    // Each differs from those before, and some are lower.
    let offset: Int64 = self.state.withLock { state in
      state.count += 1
      return state.count * 389 % 1_009
    }
    requests.set(offset) { self.note(.set(offset), $0, by: requests) }
  }

  private func isCurrent(_ topicID: KafkaUUID) -> Bool {
    self.cluster.metadataCheck.look()
    return self.cluster.metadataCheck.newest?.topicID(ChangeCheck.partition.topic) == topicID
  }

  private func note(_ change: StoredOffset.Change, _ code: ErrorCode?, by requests: OffsetRequests) {
    defer { self.rest() }
    let group: String = self.state.withLock { $0.groups[$0.groups.count - 1].group }
    self.cluster.board.record(.note("\(change) of \(group): \(code.map { "\($0)" } ?? "no response")"), self.client.subject)
    if code == .groupIdNotFound { return }
    let isAcknowledged: Bool = code == ErrorCode.none && self.isCurrent(requests.topicID)
    if isAcknowledged {
      if case .delete = change { self.cluster.board.count(.offsetDeleted) } else { self.cluster.board.count(.offsetReset) }
    }
    self.state.withLock { $0.groups[$0.groups.count - 1].note(change, of: requests.topicID, isAcknowledged: isAcknowledged) }
  }

  private func read(_ index: Int, _ done: @escaping @Sendable (_ isRead: Bool) -> Void) {
    let stored: StoredOffset = self.state.withLock { $0.groups[index] }
    guard let requests = OffsetRequests(stored, client: self.client, image: self.cluster.metadataCheck.newest) else { return done(false) }
    requests.read { offset in
      guard let offset, self.isCurrent(requests.topicID) else { return done(false) }
      let possible: [Int64] = stored.possibleOffsets(of: requests.topicID)
      if !possible.contains(offset) {
        let kind: String = stored.isShareGroup ? "share group" : "group"
        self.cluster.board.violate(.committedOffsets, "\(kind) \(stored.group) has offset \(offset), but must have one of \(possible)")
      }
      done(true)
    }
  }
}
