import AccessControl
import Base
import ConfigCore
import Model

/// What the active controller does of its own accord, and when: preferred leaders, unclean elections where they are allowed,
/// reassignments whose targets are gone or have arrived, the growth of internal topics, and expired delegation tokens. Volatile, like
/// `BrokerSessions`.
public struct ControllerUpkeep: Sendable {
  public enum Work: Sendable {
    case balance(BalanceLeaders)
    case giveUpTargets(GiveUpReassignmentTargets)
    case complete(CompleteReassignments)
    case clearSuspects(ClearOutdatedSuspects)
    case grow(GrowInternalTopics)
    /// Decide `RemoveExpiredTokens`, which needs the wall clock.
    case removeExpiredTokens
    /// Begin an unclean election of each.
    case ask([UncleanElections.Question])
  }

  public struct Settings: Sendable {
    /// `leader.imbalance.check.interval.seconds`; nil: `auto.leader.rebalance.enable` is false.
    public var balanceInterval: Duration? = .seconds(300)
    /// Between two rounds of which the first left something to do.
    public var balancePause: Duration = .seconds(1)
    public var balance = BalanceLeaders()
    /// `unclean.leader.election.interval.ms`.
    public var uncleanInterval: Duration = .seconds(300)
    /// How many partitions are asked about at once.
    public var uncleanCountMax = 1_000
    /// `reassignment.target.timeout.ms`.
    public var targetTimeout: Duration = .seconds(600)
    public init() {}
  }

  /// Between two rounds of which the first did not come to the end.
  private static var roundInterval: Duration { .milliseconds(50) }
  /// A round only reads partitions, so it covers this many slices.
  private static var slicesPerRound: Int { 4 }
  /// How often replicas are asked until a leader is found.
  private static var comparisonInterval: Duration { .seconds(1) }
  /// Lets one round of growth cover a burst of changes.
  private static var growthDelay: Duration { .milliseconds(200) }

  public var settings: Settings
  private var balanceAt: Instant?
  private var leaderReturn: LeaderReturn = LeaderReturn()
  private var uncleanAt: Instant?
  /// Where the next round goes on that asks about partitions without a leader; nil: at the first.
  private var askedUpTo: TopicIDPartition?
  /// Soon after the last round the first comes again: a replica that is there and did not answer in time will, or something has changed.
  private var mustAskAgain = false
  private var targetsAt: Instant?
  private var suspectsAt: Instant?
  /// The last `ControllerMachine.minimumOffset` that was seen.
  private var minimumOffset: Offset = .unknown
  private var growthAt: Instant?
  /// Nil while there are no delegation tokens.
  private var tokensAt: Instant?
  /// Targets of reassignments that are not there, and since when.
  private var goneSince: [NodeID: Instant] = [:]
  /// The check of the reassignments that is in progress.
  private var targetCheck: TargetCheck?

  private struct TargetCheck: Sendable {
    var scan: PartitionScan
    var absent: Set<NodeID> = []
    var canComplete: Bool = false
  }

  public init(_ settings: Settings = Settings()) { self.settings = settings }

  public var nextDeadline: Instant? {
    [self.balanceAt, self.uncleanAt, self.targetsAt, self.suspectsAt, self.growthAt, self.tokensAt].compactMap { $0 }.min()
  }

  public mutating func activate(now: Instant) {
    (self.goneSince, self.targetCheck) = ([:], nil)
    self.balanceAt = self.settings.balanceInterval.map { now + $0 }
    (self.askedUpTo, self.mustAskAgain) = (nil, false)
    // A partition without a leader does not wait for the interval once there is a controller.
    self.uncleanAt = now
    (self.suspectsAt, self.growthAt, self.tokensAt) = (now, now, now)
    self.targetsAt = now + self.targetCheckInterval
  }

  public mutating func deactivate() {
    (self.balanceAt, self.uncleanAt, self.targetsAt, self.growthAt, self.tokensAt) = (nil, nil, nil, nil, nil)
    (self.goneSince, self.targetCheck, self.suspectsAt) = ([:], nil, nil)
  }

  /// A partition lost its last leader, or a topic now allows an unclean election: no use in waiting.
  public mutating func leaderLost(now: Instant) {
    if let due = self.uncleanAt { self.uncleanAt = min(due, now) }
    // It may be one that this time was asked about already.
    if self.askedUpTo != nil { self.mustAskAgain = true }
  }

  /// Schedules the next round of growth if the change may allow one, and the first check of new delegation tokens.
  public mutating func changed(_ delta: MetadataDelta, on state: ControllerMachine, now: Instant) {
    self.leaderReturn.changed(delta)
    if state.minimumOffset != self.minimumOffset, let due = self.targetsAt {
      (self.minimumOffset, self.suspectsAt) = (state.minimumOffset, now)
      // A reassignment may have waited for a lower minimum.
      if !state.index.reassigning.isEmpty { (self.targetCheck, self.targetsAt) = (nil, min(due, now)) }
    }
    // A reassignment may have waited for its target to be reachable. The periodic check finds those beyond the first slice.
    if !delta.changedBrokers.isEmpty, let due = self.targetsAt {
      let first: [TopicIDPartition] = Array(state.index.reassigning.prefix(state.settings.sliceSize))
      if !first.isEmpty, !CompleteReassignments.records(for: first, on: state).isEmpty { self.targetsAt = min(due, now) }
    }
    if self.tokensAt == nil, !delta.changedTokens.isEmpty { self.tokensAt = now + state.settings.delegationTokens.expiryCheckInterval }
    guard self.growthAt == nil, !delta.changedBrokers.isEmpty || !delta.transitions.isEmpty, !state.growingTopics.isEmpty else { return }
    self.growthAt = now + Self.growthDelay
  }

  /// The outcome of `balance`.
  public mutating func balanced(_ answer: BalanceLeaders.Answer, now: Instant) {
    if answer.hasMore, let due = self.balanceAt { self.balanceAt = min(due, now + self.settings.balancePause) }
  }

  /// `RemoveExpiredTokens` has left some.
  public mutating func moreTokensExpired(now: Instant) {
    if let due = self.tokensAt { self.tokensAt = min(due, now + Self.roundInterval) }
  }

  /// What is due. To be called at `nextDeadline`.
  public mutating func due(on state: ControllerMachine, now: Instant) -> [Work] {
    var tasks: [Work] = []
    let visitsMax = state.settings.sliceSize * Self.slicesPerRound
    if let due = self.balanceAt, due <= now, let interval = self.settings.balanceInterval {
      self.balanceAt = now + interval
      if LeaderReturn.isNeeded(on: state) {
        var balance: BalanceLeaders = self.settings.balance
        let found: [TopicIDPartition] = self.leaderReturn.next(min(visitsMax, BalanceLeaders.countMax / 2), balance, on: state)
        balance.partitions = found
        if !found.isEmpty { tasks.append(.balance(balance)) }
        if self.leaderReturn.isScanning { self.balanceAt = now + self.settings.balancePause * (found.count + 10) / BalanceLeaders.countMax }
      } else if state.index.imbalancedCount > 0 {
        tasks.append(.balance(self.settings.balance))
      }
    }
    if let due = self.uncleanAt, due <= now {
      let visited = Array(state.index.leaderless.suffix(after: self.askedUpTo).prefix(visitsMax))
      let questions = state.uncleanQuestions(about: visited, countMax: self.settings.uncleanCountMax)
      let isFull = questions.count == self.settings.uncleanCountMax
      let hasMore = isFull || visited.count == visitsMax
      self.askedUpTo = isFull ? questions.last?.partition : hasMore ? visited.last : nil
      // A comparison can wait for a starting broker, whose session ends without a record.
      let rule: ComparisonRule = ComparisonRule(state)
      if !questions.isEmpty || visited.contains(where: { state.image.partition($0).map(rule.hasStartingReplica) == true }) {
        self.mustAskAgain = true
      }
      if hasMore {
        self.uncleanAt = now + Self.roundInterval
      } else {
        self.uncleanAt = now + (self.mustAskAgain ? Self.comparisonInterval : self.settings.uncleanInterval)
        self.mustAskAgain = false
      }
      if !questions.isEmpty { tasks.append(.ask(questions)) }
    }
    if let due = self.targetsAt, due <= now { tasks += self.checkTargets(visitsMax, state, now) }
    if self.suspectsAt.take() != nil, !state.index.ledWithSuspects.isEmpty { tasks.append(.clearSuspects(ClearOutdatedSuspects())) }
    if let due = self.growthAt, due <= now {
      self.growthAt = nil
      if !state.growingTopics.isEmpty { tasks.append(.grow(GrowInternalTopics())) }
    }
    if let due = self.tokensAt, due <= now {
      self.tokensAt = state.image.delegationTokens.isEmpty ? nil : now + state.settings.delegationTokens.expiryCheckInterval
      if self.tokensAt != nil { tasks.append(.removeExpiredTokens) }
    }
    return tasks
  }

  private var targetCheckInterval: Duration { self.settings.targetTimeout / 10 }

  private mutating func checkTargets(_ visitsMax: Int, _ state: ControllerMachine, _ now: Instant) -> [Work] {
    var check = self.targetCheck.take() ?? TargetCheck(scan: PartitionScan([state.index.reassigning]))
    let visited = check.scan.next(visitsMax)
    for id in visited {
      guard let partition = state.image.partition(id) else { continue }
      check.absent.formUnion(partition.addingReplicas.filter { !state.canTake(partition, $0) })
    }
    check.canComplete = check.canComplete || !CompleteReassignments.records(for: visited, on: state).isEmpty
    guard check.scan.isFinished else {
      (self.targetCheck, self.targetsAt) = (check, now + Self.roundInterval)
      return []
    }
    self.targetsAt = now + self.targetCheckInterval
    // A disk can fill up or regain space without any record.
    self.growthAt = now
    let gone = self.goneTargets(check.absent, now)
    let giveUp: [Work] = gone.isEmpty ? [] : [.giveUpTargets(GiveUpReassignmentTargets(gone))]
    return giveUp + (check.canComplete ? [.complete(CompleteReassignments())] : [])
  }

  private mutating func goneTargets(_ absent: Set<NodeID>, _ now: Instant) -> [NodeID] {
    var since: [NodeID: Instant] = [:]
    for node in absent.sorted() { since[node] = self.goneSince[node] ?? now }
    self.goneSince = since
    return since.keys.sorted().filter { now - since[$0]! >= self.settings.targetTimeout }
  }
}

extension ControllerMachine {
  /// The partitions that nobody may lead before logs are compared: because they may be led only uncleanly, and are configured to be, or
  /// because all of their replicas stopped uncleanly.
  ///
  /// - Parameter last: where to go on; nil: at the first.
  public func uncleanQuestions(countMax: Int, after last: TopicIDPartition? = nil) -> [UncleanElections.Question] {
    self.uncleanQuestions(about: self.index.leaderless.suffix(after: last), countMax: countMax)
  }

  fileprivate func uncleanQuestions(about partitions: some Sequence<TopicIDPartition>, countMax: Int) -> [UncleanElections.Question] {
    var planner = PartitionPlanner(self)
    var questions: [UncleanElections.Question] = []
    for id in partitions where questions.count < countMax {
      guard let partition = self.image.partition(id),
        (!partition.isRecovered && planner.rules(id.topicID)?.allowsUnclean == true) || ComparisonRule(self).canCompare(partition),
        let question = UncleanElections.Question(id, partition, on: self)
      else { continue }
      questions.append(question)
    }
    return questions
  }
}
