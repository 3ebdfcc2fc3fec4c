import Base
import Election
import Model

/// ZooKeeper's election: first a vote for the most complete history, then a majority that accepts a new epoch.
///
/// Who looks for a leader votes for itself and tells everybody. Whoever hears of a better vote (latest epoch, then latest transaction, then
/// highest rank) takes it over and tells that. With a majority for one vote, and none better for `answerTimeout`, it follows or leads.
/// A leader leads once a majority has connected to it and accepted the epoch it draws from theirs (Zab's discovery).
///
/// - Source: F. Junqueira, B. Reed and M. Serafini, "Zab: High-performance broadcast for primary-backup systems", DSN 2011; A. Medeiros,
///   "ZooKeeper's atomic broadcast protocol", 2012, section 4; the rounds are those of `FastLeaderElection` in ZooKeeper 3.9.
/// - Assumes: nothing for safety; a majority that is up and timely for progress.
/// - Guarantees: an epoch has one leader, for a majority has accepted it and accepts none twice. A leader without a majority steps down.
/// - Costs: in the order of N² messages, for every change of a vote goes to everybody; a wait of `answerTimeout` (200 ms in ZooKeeper).
public struct FastLeaderElection: ElectionAlgorithm {
  /// For whom, and how much that node knows.
  public struct Vote: Hashable, Sendable {
    public var leader: NodeID
    public var epoch: Int64
    /// `zxid`
    public var transaction: Int64
    public init(leader: NodeID, epoch: Int64, transaction: Int64) {
      (self.leader, self.epoch, self.transaction) = (leader, epoch, transaction)
    }
  }
  public enum State: UInt8, Hashable, Sendable { case looking, following, leading }
  /// Notifications are the election, the rest makes a leader of who was elected.
  public enum Message: ElectionMessage {
    case notification(Vote, round: Int64, State)
    /// A follower connects, and says which epoch it has accepted.
    case followerInfo(epoch: Int64)
    case newEpoch(Int64)
    case epochAccepted(Int64)
    case ping(epoch: Int64)
    case pong(epoch: Int64)
  }
  /// The epoch that binds this node.
  public struct Saved: Hashable, BytesRepresentable {
    public var acceptedEpoch: Int64
    /// Whose it is.
    public var leader: NodeID
    public init(acceptedEpoch: Int64, leader: NodeID) { (self.acceptedEpoch, self.leader) = (acceptedEpoch, leader) }
    public func write(to bytes: inout MessageBytes) {
      bytes.write(self.acceptedEpoch)
      bytes.write(self.leader.rawValue)
    }
    public init(from bytes: inout MessageBytes) throws(MessageError) {
      self.acceptedEpoch = try bytes.readInteger()
      self.leader = NodeID(rawValue: try bytes.readInteger())
    }
  }

  struct Looking: Hashable, Sendable {
    var votes: [Received] = []
    /// Of those that follow or lead already.
    var settled: [Received] = []
    var resendAt: Instant
    var resendInterval: Duration
    /// When the vote that has a majority is final.
    var finalAt: Instant?
  }
  struct Received: Hashable, Sendable {
    var from: NodeID
    var vote: Vote
    var round: Int64
    var state: State
  }
  struct Leading: Hashable, Sendable {
    var infos: [NodeID: Int64]
    /// Nil until a majority has connected.
    var epoch: Int64?
    var acceptedBy: [NodeID] = []
    var isEstablished = false
    var heartbeatAt: Instant
    var heard: [Instant]
  }
  enum Role: Hashable, Sendable {
    /// Has not been started.
    case idle
    case looking(Looking)
    case following(NodeID, epoch: Int64?, SilenceDetector, askAt: Instant)
    case leading(Leading)
  }

  public let settings: ElectionSettings
  var role = Role.idle
  private var round: Int64 = 0
  private var vote: Vote
  private var acceptedEpoch: Int64
  private var acceptedLeader: NodeID
  /// Followers that connected before this node knew that it leads.
  private var earlyInfos: [NodeID: Int64] = [:]
  private var lastToken = PersistToken.none
  private var pending: PersistToken?
  private var reported: LeaderClaim?

  public init(_ settings: ElectionSettings, saved: Saved?) {
    self.settings = settings
    self.acceptedEpoch = saved?.acceptedEpoch ?? 0
    self.acceptedLeader = saved?.leader ?? .none
    self.vote = Self.ownVote(settings)
  }

  public var authority: WriteAuthority { .majority }
  public var promisedBallot: Int64 { self.acceptedEpoch }

  public var leaderClaim: LeaderClaim? {
    switch self.role {
    case .leading(let leading):
      if let epoch = leading.epoch, leading.isEstablished { LeaderClaim(ballot: epoch, leader: self.settings.node) } else { nil }
    case .following(let leader, let epoch?, _, _): LeaderClaim(ballot: epoch, leader: leader)
    case .idle, .looking, .following: nil
    }
  }

  public var nextDeadline: Instant? {
    switch self.role {
    case .idle: nil
    case .looking(let looking): min(looking.resendAt, looking.finalAt ?? .distantFuture)
    case .following(_, let epoch, let silence, let askAt): epoch == nil ? min(silence.deadline, askAt) : silence.deadline
    case .leading(let leading): min(leading.heartbeatAt, self.quorumDeadline(leading))
    }
  }

  private func quorumDeadline(_ leading: Leading) -> Instant {
    SilenceDetector.deadline(ofLosing: self.settings.majority - 1, in: leading.heard, timeout: self.settings.silenceTimeout)
      ?? .distantFuture
  }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .started: self.look(now, &effects)
    case .received(.notification(let vote, let round, let state), let peer):
      self.take(Received(from: peer, vote: vote, round: round, state: state), now, &effects)
    case .received(let message, let peer): self.receive(message, from: peer, now, &effects)
    case .timerFired: self.advance(now, &effects)
    case .peerGone(let peer): self.lose(peer, now, &effects)
    case .saved(let token): if token == self.pending { self.pending = nil }
    }
    if self.leaderClaim != self.reported {
      self.reported = self.leaderClaim
      effects.append(.leaderChanged(self.leaderClaim))
    }
  }

  // MARK: The vote

  private mutating func look(_ now: Instant, _ effects: inout [Effect]) {
    self.round += 1
    self.vote = Self.ownVote(self.settings)
    self.earlyInfos = [:]
    let interval = self.settings.answerTimeout
    self.role = .looking(Looking(resendAt: now + interval, resendInterval: interval))
    self.notify(&effects)
    self.judge(now)
  }

  private func notification(_ state: State) -> Message { .notification(self.vote, round: self.round, state) }

  private func notify(_ effects: inout [Effect]) {
    for peer in self.settings.others { effects.append(.send(self.notification(.looking), to: peer, after: nil)) }
  }

  /// The laboratory has no transactions: all know the same.
  private static func ownVote(_ settings: ElectionSettings) -> Vote { Vote(leader: settings.node, epoch: 0, transaction: 0) }

  private func isBetter(_ vote: Vote, than other: Vote) -> Bool {
    (vote.epoch, vote.transaction, self.settings.rank(of: vote.leader))
      > (other.epoch, other.transaction, self.settings.rank(of: other.leader))
  }

  private mutating func take(_ received: Received, _ now: Instant, _ effects: inout [Effect]) {
    guard case .looking(var looking) = self.role else {
      // Who still looks learns whom this node has settled for.
      if received.state == .looking, self.role != .idle {
        let state: State = if case .leading = self.role { .leading } else { .following }
        effects.append(.send(self.notification(state), to: received.from, after: nil))
      }
      return
    }
    guard received.state == .looking else {
      looking.settled.removeAll { $0.from == received.from }
      looking.settled.append(received)
      self.role = .looking(looking)
      return self.join(received.vote.leader, looking, now, &effects)
    }
    if received.round < self.round {
      return effects.append(.send(self.notification(.looking), to: received.from, after: nil))
    }
    let own = Self.ownVote(self.settings)
    var next = self.vote
    let isNewRound = received.round > self.round
    if isNewRound {
      self.round = received.round
      looking.votes = []
      next = own
      looking.finalAt = nil
    }
    if self.isBetter(received.vote, than: next) { next = received.vote }
    looking.votes.removeAll { $0.from == received.from }
    looking.votes.append(received)
    if next != self.vote || isNewRound {
      self.vote = next
      looking.finalAt = nil
      self.role = .looking(looking)
      self.notify(&effects)
    } else {
      self.role = .looking(looking)
    }
    self.judge(now)
  }

  /// Waits for a better vote once this one has a majority.
  private mutating func judge(_ now: Instant) {
    guard case .looking(var looking) = self.role, looking.finalAt == nil else { return }
    let count = 1 + looking.votes.count { $0.vote == self.vote && $0.round == self.round }
    guard count >= self.settings.majority else { return }
    looking.finalAt = now + self.settings.answerTimeout
    self.role = .looking(looking)
  }

  /// Joins a leader that others follow already: a majority says so, and the leader itself.
  private mutating func join(_ leader: NodeID, _ looking: Looking, _ now: Instant, _ effects: inout [Effect]) {
    let supporters = looking.settled.filter { $0.vote.leader == leader }
    guard supporters.count >= self.settings.majority, leader != self.settings.node,
      let word = supporters.first(where: { $0.from == leader && $0.state == .leading })
    else { return }
    (self.round, self.vote) = (max(self.round, word.round), word.vote)
    self.settle(now, &effects)
  }

  private mutating func settle(_ now: Instant, _ effects: inout [Effect]) {
    guard self.vote.leader == self.settings.node else {
      self.role = .following(self.vote.leader, epoch: nil, SilenceDetector(timeout: self.settings.silenceTimeout, heard: now), askAt: now)
      return self.advance(now, &effects)
    }
    self.role = .leading(
      Leading(infos: self.earlyInfos, heartbeatAt: .distantFuture, heard: self.settings.others.map { _ in now }))
    self.drawEpoch(now, &effects)
  }

  // MARK: The epoch

  private mutating func accept(_ epoch: Int64, of leader: NodeID, _ effects: inout [Effect]) {
    guard epoch > self.acceptedEpoch else { return }
    (self.acceptedEpoch, self.acceptedLeader) = (epoch, leader)
    self.lastToken = self.lastToken.next
    self.pending = self.lastToken
    effects.append(.save(Saved(acceptedEpoch: epoch, leader: leader), self.lastToken))
  }

  private mutating func drawEpoch(_ now: Instant, _ effects: inout [Effect]) {
    guard case .leading(var leading) = self.role, leading.epoch == nil, leading.infos.count + 1 >= self.settings.majority else { return }
    // The highest is the same in any order.
    let epoch = leading.infos.values.reduce(self.acceptedEpoch, max) + 1
    self.accept(epoch, of: self.settings.node, &effects)
    leading.epoch = epoch
    leading.heartbeatAt = now + self.settings.heartbeatInterval
    self.role = .leading(leading)
    for peer in self.settings.others where leading.infos[peer] != nil {
      effects.append(.send(.newEpoch(epoch), to: peer, after: self.pending))
    }
    self.establish(now, &effects)
  }

  private mutating func establish(_ now: Instant, _ effects: inout [Effect]) {
    guard case .leading(var leading) = self.role, !leading.isEstablished, leading.epoch != nil,
      leading.acceptedBy.count + 1 >= self.settings.majority
    else { return }
    leading.isEstablished = true
    leading.heartbeatAt = now
    self.role = .leading(leading)
    self.advance(now, &effects)
  }

  private mutating func receive(_ message: Message, from peer: NodeID, _ now: Instant, _ effects: inout [Effect]) {
    switch (message, self.role) {
    case (.followerInfo(let epoch), .looking): self.earlyInfos[peer] = epoch
    case (.followerInfo(let accepted), .leading(var leading)):
      leading.infos[peer] = accepted
      self.hear(peer, &leading, now)
      self.role = .leading(leading)
      guard let epoch = leading.epoch else { return self.drawEpoch(now, &effects) }
      // It has accepted a later one: this leader's time is over.
      if accepted > epoch { return self.look(now, &effects) }
      effects.append(.send(.newEpoch(epoch), to: peer, after: self.pending))
    case (.newEpoch(let epoch), .following(peer, nil, _, let askAt)):
      // An epoch that was accepted of another leader is that one's for good.
      guard epoch > self.acceptedEpoch || (epoch == self.acceptedEpoch && peer == self.acceptedLeader) else {
        return self.look(now, &effects)
      }
      self.accept(epoch, of: peer, &effects)
      self.role = .following(
        peer, epoch: epoch, SilenceDetector(timeout: self.settings.silenceTimeout, heard: now), askAt: askAt)
      effects.append(.send(.epochAccepted(epoch), to: peer, after: self.pending))
    case (.newEpoch(let epoch), .following(peer, let current?, _, _)) where epoch == current:
      effects.append(.send(.epochAccepted(epoch), to: peer, after: self.pending))
    case (.epochAccepted(let epoch), .leading(var leading)) where epoch == leading.epoch:
      if !leading.acceptedBy.contains(peer) { leading.acceptedBy.append(peer) }
      self.hear(peer, &leading, now)
      self.role = .leading(leading)
      self.establish(now, &effects)
    case (.ping(let epoch), .following(peer, let current?, var silence, let askAt)) where epoch == current:
      silence.hear(at: now)
      self.role = .following(peer, epoch: epoch, silence, askAt: askAt)
      effects.append(.send(.pong(epoch: epoch), to: peer, after: nil))
    case (.pong(let epoch), .leading(var leading)) where epoch == leading.epoch:
      self.hear(peer, &leading, now)
      self.role = .leading(leading)
    default: break
    }
  }

  private func hear(_ peer: NodeID, _ leading: inout Leading, _ now: Instant) {
    if let place = self.settings.others.firstIndex(of: peer) { leading.heard[place] = now }
  }

  // MARK: Time

  private mutating func advance(_ now: Instant, _ effects: inout [Effect]) {
    switch self.role {
    case .idle: break
    case .looking(var looking):
      if let finalAt = looking.finalAt, now >= finalAt { return self.settle(now, &effects) }
      guard now >= looking.resendAt else { return }
      looking.resendInterval = ExponentialBackoff.doubled(looking.resendInterval, upTo: self.settings.silenceTimeout)
      looking.resendAt = now + looking.resendInterval
      self.role = .looking(looking)
      self.notify(&effects)
    case .following(let leader, let epoch, let silence, let askAt):
      if silence.isSuspected(at: now) { return self.look(now, &effects) }
      guard epoch == nil, now >= askAt else { return }
      effects.append(.send(.followerInfo(epoch: self.acceptedEpoch), to: leader, after: self.pending))
      self.role = .following(leader, epoch: epoch, silence, askAt: now + self.settings.answerTimeout)
    case .leading(var leading):
      if now >= self.quorumDeadline(leading) { return self.look(now, &effects) }
      guard now >= leading.heartbeatAt, let epoch = leading.epoch else { return }
      leading.heartbeatAt = now + self.settings.heartbeatInterval
      self.role = .leading(leading)
      for peer in self.settings.others where leading.acceptedBy.contains(peer) {
        effects.append(.send(.ping(epoch: epoch), to: peer, after: nil))
      }
    }
  }

  private mutating func lose(_ peer: NodeID, _ now: Instant, _ effects: inout [Effect]) {
    switch self.role {
    case .following(peer, _, _, _): self.look(now, &effects)
    case .looking where self.vote.leader == peer: self.look(now, &effects)
    case .idle, .looking, .following, .leading: break
    }
  }
}
