import Base
import Environment
import Model
import Synchronization
import VirtualWorld

/// An operator who creates and removes ACLs, credentials and quotas, and the clients that test the ACLs.
///
/// Each item is created once and removed at most once, with no retry. A request without a response may take effect at any later time, so
/// its item is no longer checked.
final class SecurityWorkload: Sendable {
  private struct State: Sendable {
    var count: Int = 0
    /// Created and acknowledged, and no removal was sent.
    var present: [SecurityItem] = []
    var removed: [SecurityItem] = []
    var isStopped: Bool = false
  }

  private let client: SimClient
  private let intruder: SimIntruder
  private let brokers: [SimNode]
  private let topic: String
  private let state: Mutex<State> = Mutex(State())

  init(_ client: SimClient, intruder: SimClient, brokers: [SimNode], topic: String) {
    (self.client, self.brokers, self.topic) = (client, brokers, topic)
    self.intruder = SimIntruder(client: intruder, topic: topic)
  }

  /// What every node must end up with.
  var check: SecurityCheck { self.state.withLock { SecurityCheck(present: $0.present, absent: $0.removed + SimIntruder.items) } }

  func start() {
    self.client.start(onNews: {})
    self.step()
  }

  func stop() { self.state.withLock { $0.isStopped = true } }

  private func step() {
    if self.state.withLock({ $0.isStopped }) { return }
    self.change()
    self.intruder.attempt(topicID: self.client.view.topics[self.topic]?.id ?? .zero)
    _ = self.client.environment.schedule(after: .milliseconds(self.client.random(50...600)) + self.client.extraTimeout / 4) { self.step() }
  }

  private func change() {
    let (item, isRemoval) = self.state.withLock { state in
      // Recent items are removed, while their readers are still active. Old ones stay and must survive snapshots.
      let age = Int(self.client.random(1...10))
      if age <= min(4, state.present.count) { return (state.present.remove(at: state.present.count - age), true) }
      defer { state.count += 1 }
      let kinds = SecurityItem.Kind.allCases
      return (SecurityItem(kind: kinds[state.count % kinds.count], user: "tenant-\(state.count / kinds.count)"), false)
    }
    item.send(removing: isRemoval, to: self.client.anyPeer(), timeout: .seconds(4) + self.client.extraTimeout) { code in
      guard let code else { return }
      let outcome = "\(isRemoval ? "removing" : "creating") \(item): \(code)"
      self.client.board.record(.note(outcome), self.client.subject)
      switch code {
      case .none: self.acknowledged(item, isRemoval: isRemoval)
      case .notController, .requestTimedOut, .kafkaStorageError, .brokerNotAvailable: break
      default: self.client.board.violate(.process, outcome)
      }
    }
  }

  private func acknowledged(_ item: SecurityItem, isRemoval: Bool) {
    self.client.board.count(isRemoval ? .securityRemoved : .securityCreated)
    self.state.withLock { if isRemoval { $0.removed.append(item) } else { $0.present.append(item) } }
    guard item.kind == .acl, !isRemoval, let topic = self.client.view.topics[self.topic],
      let leader = self.brokers.first(where: { $0.id == topic.partitions.first?.leader })
    else { return }
    SimTenant(acl: item, node: leader, topicID: topic.id, client: self.client).fetch()
    self.client.askForMetadata()
  }
}
