import Base
import Environment
import Metadata
import Model
import Replication
import Synchronization

/// Answers to Metadata that wait because they would name a leader that may just have died (`BrokerDoubts`).
final class LeaderDoubts: Sendable {
  /// For so long after its connection ended an answer that would name a broker waits. No longer, since other answers of the same
  /// connection wait behind it: from then on its partitions have no leader as far as clients are told, so that they ask again.
  private static var waitMax: Duration { .milliseconds(400) }
  /// How much later than a client this broker may hear that a connection ended.
  private static var hearingDelay: Duration { .microseconds(500) }
  /// Beyond this even a patient controller's cluster goes on to name the broker.
  private static var doubtMax: Duration { .seconds(2) }

  private struct State: Sendable {
    var doubts: BrokerDoubts
    var waiting: [Waiting] = []
  }

  /// One answer.
  private struct Waiting: Sendable {
    let leaders: [NodeID]
    /// The topics that it describes; nil for all.
    let topics: [KafkaUUID]?
    let operation: DelayedOperation<Void>
  }

  private let environment: any Environment
  private let deadlines: DeadlineQueue
  private let state: Mutex<State>
  private let isEmpty = Atomic(true)

  /// - Parameter session: how long the controller bears a silent broker.
  init(environment: any Environment, deadlines: DeadlineQueue, session: Duration) {
    self.environment = environment
    self.deadlines = deadlines
    self.state = Mutex(State(doubts: BrokerDoubts(doubtMax: min(session * 2, Self.doubtMax))))
  }

  func connectionEnded(with node: NodeID) {
    self.state.withLock { state in
      state.doubts.connectionEnded(with: node, now: self.environment.now())
      self.isEmpty.store(false, ordering: .releasing)
    }
  }

  /// See `BrokerDoubts.backgroundPause`.
  var backgroundPause: Duration? { self.state.withLock { $0.doubts.backgroundPause(now: self.environment.now()) } }

  /// The brokers answered, or the catalog that was just published has something new of them. Cheap where nobody is doubted.
  func settled(_ nodes: some Sequence<NodeID>) {
    if self.isEmpty.load(ordering: .acquiring) { return }
    let ready = self.state.withLock { state -> [Waiting] in
      var hasChanged = false
      for node in nodes where state.doubts.settled(node) { hasChanged = true }
      guard hasChanged else { return [] }
      self.isEmpty.store(state.doubts.isEmpty, ordering: .releasing)
      let now = self.environment.now()
      var ready: [Waiting] = []
      state.waiting.removeAll { waiting in
        if waiting.leaders.contains(where: { state.doubts.doubted($0, now: now) != nil }) { return false }
        ready.append(waiting)
        return true
      }
      return ready
    }
    for waiting in ready { waiting.operation.complete(()) }
  }

  /// A large fencing takes several changes. Releases the responses whose topics have their new leaders already.
  func leadersChanged(in image: MetadataImage) {
    let doubted = self.doubted()
    if doubted.isEmpty { return }
    var isClear: [KafkaUUID: Bool] = [:]
    for waiting in self.state.withLock({ $0.waiting }) where !waiting.operation.isCompleted {
      let isReady = waiting.topics?.allSatisfy { id in
        if isClear[id] == nil { isClear[id] = image.topic(id)?.partitions.contains { doubted.contains($0.leader) } != true }
        return isClear[id] == true
      }
      if isReady == true { waiting.operation.complete(()) }
    }
  }

  /// Those of whom clients are not to be told as leaders.
  func doubted() -> Set<NodeID> {
    if self.isEmpty.load(ordering: .acquiring) { return [] }
    let now = self.environment.now()
    return self.state.withLock { state in Set(state.doubts.nodes.filter { state.doubts.doubted($0, now: now) != nil }) }
  }

  /// Runs `answer`, which names these leaders, once none of them is in doubt, or when it has waited long enough.
  ///
  /// The end of a dead broker's connections is heard of by its clients in the same moment as here, and the quickest of them would be
  /// answered before it is: hence a short wait before anybody is trusted.
  func whenCertain(of leaders: Set<NodeID>, in topics: [KafkaUUID]?, _ answer: @escaping @Sendable () -> Void) {
    if leaders.isEmpty { return answer() }
    _ = self.environment.schedule(after: Self.hearingDelay) { self.whenSettled(leaders, topics, answer) }
  }

  private func whenSettled(_ leaders: Set<NodeID>, _ topics: [KafkaUUID]?, _ answer: @escaping @Sendable () -> Void) {
    if self.isEmpty.load(ordering: .acquiring) { return answer() }
    let now = self.environment.now()
    let waiting = self.state.withLock { state -> (Waiting, until: Instant)? in
      let doubted = leaders.compactMap { node in state.doubts.doubted(node, now: now).map { (node, $0) } }
      guard let last = doubted.map(\.1).max(), now < last + Self.waitMax else { return nil }
      // Those whose time was up went without a word.
      state.waiting.removeAll { $0.operation.isCompleted }
      let waiting = Waiting(leaders: doubted.map(\.0), topics: topics, operation: DelayedOperation(timeoutResult: (), answer))
      state.waiting.append(waiting)
      return (waiting, last + Self.waitMax)
    }
    guard let (waiting, until) = waiting else { return answer() }
    _ = self.deadlines.add(waiting.operation, deadline: until)
  }
}
