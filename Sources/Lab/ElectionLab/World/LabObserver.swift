import Base
import Election
import Model

/// Sees everything at once, as no node can, and keeps the account: who leads, who believes to, and for how long.
public struct LabObserver: Sendable {
  /// A member as it is just now.
  public struct Member: Hashable, Sendable {
    public var claim: LeaderClaim?
    public var authority = WriteAuthority.belief
    /// `promisedBallot`
    public var promised: Int64 = 0
    public var isRunning = false
    public init() {}
    public init(claim: LeaderClaim?, authority: WriteAuthority, promised: Int64) {
      (self.claim, self.authority, self.promised, self.isRunning) = (claim, authority, promised, true)
    }
  }

  public private(set) var members: [Member]
  public private(set) var now = Instant.origin

  /// A running member that leads as all see it who count: a majority that it can reach, or, where nobody can reach a majority, everybody in
  /// its reach.
  public private(set) var agreed: Int?
  /// Since when there is one without a break.
  public private(set) var agreedSince = Instant.origin
  /// Members that run and believe that they lead.
  public private(set) var believerCount = 0
  /// Of those, whose writes would be taken now.
  public private(set) var writerCount = 0

  public private(set) var totals = LabTotals()
  /// Two leaders of one ballot, or two that a majority would have served: never, by algorithms that promise it.
  public private(set) var breaches: [String] = []
  private var leaders: [Int64: Int] = [:]
  /// Who was last agreed on, as long as nothing keeps it from going on.
  private var lastHealthy: Int?
  public var story: LabStory?

  public init(memberCount: Int, keepsStory: Bool) {
    self.members = Array(repeating: Member(), count: memberCount)
    self.story = keepsStory ? LabStory() : nil
  }

  private var majority: Int { self.members.count / 2 + 1 }

  public mutating func advance(to time: Instant) {
    guard time > self.now else { return }
    let span = time - self.now
    self.now = time
    self.totals.observed += span
    if self.agreed == nil { self.totals.leaderless += span }
    if self.believerCount > 1 { self.totals.twoBelieve += span }
    if self.writerCount > 1 { self.totals.twoWrite += span }
  }

  public mutating func sent(_ name: @autoclosure () -> String, from: Int, to: Int, byteCount: Int, arrival: Instant?) {
    self.totals.messageCount += 1
    self.totals.byteCount += byteCount
    self.story?.add(.message(name(), from: from, to: to, arrival: arrival), at: self.now)
  }

  /// Counts messages that were not seen one by one.
  public mutating func count(messages: Int, bytes: Int) {
    self.totals.messageCount += messages
    self.totals.byteCount += bytes
  }

  public mutating func see(_ node: Int, _ member: Member) {
    if member.isRunning, self.members[node].claim != member.claim { self.story?.add(.claim(node: node, member.claim), at: self.now) }
    self.members[node] = member
  }

  public mutating func note(_ text: String, nodes: [Int]) { self.story?.add(.fault(text, nodes: nodes), at: self.now) }

  /// Judges anew, after a claim, a process or a wire has changed.
  public mutating func judge(_ network: LabNetwork) {
    let believers = self.members.indices.filter { self.leads($0) }
    self.believerCount = believers.count
    for leader in believers where self.members[leader].authority == .majority { self.checkBallot(of: leader) }
    self.writerCount = believers.count > 1 ? believers.count { self.canWrite($0, among: believers, network) } : believers.count
    if self.writerCount > 1, believers.allSatisfy({ self.members[$0].authority == .majority }) {
      self.breaches.append("two leaders can write at \(self.now.nanoseconds / 1_000_000) ms: \(believers.map { $0 + 1 })")
    }
    let agreed = believers.first { self.isAgreed($0, network) }
    if let last = self.lastHealthy, !self.members[last].isRunning || self.reach(of: last, network) < self.majority {
      self.lastHealthy = nil
    }
    if let agreed {
      if let last = self.lastHealthy, last != agreed { self.totals.needlessCount += 1 }
      self.lastHealthy = agreed
    }
    if self.agreed == nil, agreed != nil { self.agreedSince = self.now }
    self.agreed = agreed
  }

  private func leads(_ node: Int) -> Bool {
    guard self.members[node].isRunning, let claim = self.members[node].claim else { return false }
    return Int(claim.leader.rawValue) == node + 1
  }

  private mutating func checkBallot(of leader: Int) {
    guard let ballot = self.members[leader].claim?.ballot else { return }
    if let other = self.leaders[ballot], other != leader {
      self.breaches.append("nodes \(other + 1) and \(leader + 1) both lead ballot \(ballot)")
    }
    if self.leaders[ballot] == nil {
      // Those that are gone may have promised before.
      let promisedCount = self.members.count { !$0.isRunning || $0.promised >= ballot }
      if promisedCount < self.majority { self.breaches.append("node \(leader + 1) leads ballot \(ballot), which no majority has promised") }
    }
    self.leaders[ballot] = leader
  }

  /// How many running members the node can talk to, itself included.
  private func reach(of node: Int, _ network: LabNetwork) -> Int {
    self.members.indices.count { self.members[$0].isRunning && network.areLinked(node, $0) }
  }

  private func isAgreed(_ leader: Int, _ network: LabNetwork) -> Bool {
    var (reached, supporters) = (0, 0)
    for node in self.members.indices where self.members[node].isRunning && network.areLinked(leader, node) {
      reached += 1
      if self.members[node].claim == self.members[leader].claim { supporters += 1 }
    }
    if supporters >= self.majority { return true }
    if supporters < reached { return false }
    return !self.members.indices.contains { self.members[$0].isRunning && self.reach(of: $0, network) >= self.majority }
  }

  private func canWrite(_ leader: Int, among believers: [Int], _ network: LabNetwork) -> Bool {
    guard let claim = self.members[leader].claim else { return false }
    switch self.members[leader].authority {
    case .belief: return true
    case .fencing: return !believers.contains { (self.members[$0].claim?.ballot ?? 0) > claim.ballot }
    case .majority:
      let serving = self.members.indices.count {
        self.members[$0].isRunning && self.members[$0].promised <= claim.ballot && network.areLinked(leader, $0)
      }
      return serving >= self.majority
    }
  }
}

/// What adds up in the course of a run.
public struct LabTotals: Hashable, Sendable {
  public var observed = Duration.zero
  /// Nobody led as the others saw it.
  public var leaderless = Duration.zero
  /// At least two believed that they lead.
  public var twoBelieve = Duration.zero
  /// At least two could have changed something.
  public var twoWrite = Duration.zero
  public var messageCount = 0
  public var byteCount = 0
  /// Leaders that were replaced though they ran and had a majority in reach.
  public var needlessCount = 0

  public static func += (a: inout LabTotals, b: LabTotals) { a = a.combined(with: b, 1) }
  public static func - (a: LabTotals, b: LabTotals) -> LabTotals { a.combined(with: b, -1) }

  private func combined(with other: LabTotals, _ sign: Int) -> LabTotals {
    var result = self
    result.observed += other.observed * sign
    result.leaderless += other.leaderless * sign
    result.twoBelieve += other.twoBelieve * sign
    result.twoWrite += other.twoWrite * sign
    result.messageCount += other.messageCount * sign
    result.byteCount += other.byteCount * sign
    result.needlessCount += other.needlessCount * sign
    return result
  }
}
