import Base
import Election
import Model

/// How patient the nodes of a run are, and how many there are.
public struct LabSettings: Hashable, Sendable {
  public var memberCount: Int
  public var heartbeatInterval: Duration = .milliseconds(100)
  public var silenceTimeout: Duration = .milliseconds(500)
  public var answerTimeout: Duration = .milliseconds(100)
  /// While nothing else is said by a scenario; in virtual time only.
  public var wires = WireQuality.usual
  public init(memberCount: Int) { self.memberCount = memberCount }

  /// The members' ids, from the lowest rank to the highest. Ranks are drawn, so that they have nothing to do with places on a ring.
  public func drawRanks(using generator: inout SeededGenerator) -> [NodeID] {
    (0..<self.memberCount).map { NodeID(Int32($0 + 1)) }.shuffled(using: &generator)
  }

  /// What one node is told.
  public func of(_ node: NodeID, among members: [NodeID]) -> ElectionSettings {
    ElectionSettings(
      node: node, members: members, heartbeatInterval: self.heartbeatInterval, silenceTimeout: self.silenceTimeout,
      answerTimeout: self.answerTimeout)
  }
}

/// What became of one measured fault.
public struct Takeover: Hashable, Sendable {
  /// From the fault to an agreed leader; nil if there was none before the script went on.
  public var duration: Duration?
  /// Sent in that time.
  public var messageCount: Int
  public var byteCount: Int
}

/// What one seed showed.
public struct LabResult: Sendable {
  public var takeovers: [Takeover] = []
  /// From the first fault to the end.
  public var totals = LabTotals()
  /// While the cluster was at work and nothing was wrong.
  public var idle = LabTotals()
  /// Whether there was an agreed leader at the end.
  public var hasRecovered = false
  public var breaches: [String] = []
  public var story: LabStory?
}

/// A cluster on which scenarios can be played: simulated, or of real processes.
///
/// Nodes are numbered from 0; those from `memberCount` on only help, like the store of a lease.
public protocol ElectionCluster {
  var memberCount: Int { get }
  var nodeCount: Int { get }
  var now: Instant { get }
  var observer: LabObserver { get set }
  /// A change takes effect with `wiresChanged`.
  var network: LabNetwork { get set }
  mutating func wiresChanged()

  func condition(of node: Int) -> NodeCondition
  mutating func start(_ node: Int)
  /// - Parameter isSilent: the machine goes with the process: nobody is told that its connections ended.
  mutating func kill(_ node: Int, isSilent: Bool)
  mutating func pause(_ node: Int)
  mutating func resume(_ node: Int)
  mutating func setDrift(_ node: Int, partsPerMillion: Int64)
  /// Applies to all nodes, also after a restart.
  mutating func setSyncDelay(_ delay: Duration)

  mutating func run(until end: Instant)
  /// The same, until there is an agreed leader. False if there was none by `end`.
  mutating func runUntilAgreed(by end: Instant) -> Bool
}

/// What a node is doing.
public enum NodeCondition: Hashable, Sendable {
  case running
  /// The process is stopped: what comes waits.
  case paused
  /// The process has ended, and its system says so.
  case dead
  /// The machine is off: silence.
  case off
}

extension ElectionCluster {
  /// Plays a scenario from beginning to end.
  ///
  /// - Parameter unit: the nodes' silence timeout, in which scenarios reckon.
  public mutating func play(_ scenario: Scenario, unit: Duration, using generator: inout SeededGenerator) -> LabResult {
    var result = LabResult()
    let begin = self.now
    for node in self.memberCount..<self.nodeCount { self.start(node) }
    for node in 0..<self.memberCount {
      // In any order, within 10 ms.
      self.run(until: self.now + .drawn(below: .milliseconds(10) / self.memberCount, using: &generator))
      self.start(node)
    }
    self.run(until: begin + .milliseconds(10))
    let electsAtFirst = self.runUntilAgreed(by: self.now + unit * 40)
    if scenario.beginsAtWork {
      // The fault falls anywhere between two heartbeats.
      self.run(until: self.now + unit * 4)
      let before = self.observer.totals
      self.run(until: self.now + unit * 4 + .drawn(below: unit, using: &generator))
      result.idle = self.observer.totals - before
    } else {
      result.takeovers.append(
        Takeover(
          duration: electsAtFirst ? max(.zero, self.observer.agreedSince - begin) : nil, messageCount: self.observer.totals.messageCount,
          byteCount: self.observer.totals.byteCount))
    }
    let beforeFaults = scenario.beginsAtWork ? self.observer.totals : LabTotals()
    var measured: (since: Instant, totals: LabTotals)?
    for step in scenario.steps(self.memberCount, unit, &generator) {
      let end: Instant = if case .after(let span) = step.time { self.now + span } else { self.now + unit * 20 }
      self.finish(&measured, by: end, &result)
      if case .after = step.time { self.run(until: end) } else { _ = self.runUntilAgreed(by: end) }
      if step.isMeasured { measured = (self.now, self.observer.totals) }
      for fault in step.faults { self.apply(fault, using: &generator) }
    }
    let end = self.now + unit * scenario.tail
    self.finish(&measured, by: end, &result)
    self.run(until: end)
    result.totals = self.observer.totals - beforeFaults
    result.hasRecovered = self.observer.agreed != nil
    result.breaches = self.observer.breaches
    result.story = self.observer.story
    return result
  }

  private mutating func finish(_ measured: inout (since: Instant, totals: LabTotals)?, by end: Instant, _ result: inout LabResult) {
    guard let (since, totals) = measured else { return }
    measured = nil
    // In some runs the leader is not concerned.
    if self.observer.agreed != nil, self.observer.agreedSince < since { return }
    let isElected = self.runUntilAgreed(by: end)
    let spent = self.observer.totals - totals
    let duration = isElected ? max(.zero, self.observer.agreedSince - since) : nil
    result.takeovers.append(Takeover(duration: duration, messageCount: spent.messageCount, byteCount: spent.byteCount))
  }

  // MARK: - Faults

  private func leader(_ generator: inout SeededGenerator) -> Int? {
    if let agreed = self.observer.agreed { return agreed }
    return self.running.randomElement(using: &generator)
  }

  private var running: [Int] { (0..<self.memberCount).filter { self.condition(of: $0) == .running } }

  private func nodes(_ target: Fault.Target, _ generator: inout SeededGenerator) -> [Int] {
    switch target {
    case .helpers: return Array(self.memberCount..<self.nodeCount)
    case .leader: return self.leader(&generator).map { [$0] } ?? []
    case .follower: return self.running.filter { $0 != self.observer.agreed }.randomElement(using: &generator).map { [$0] } ?? []
    case .unreachable: return self.network.unreachable
    case .member(let node): return node < self.memberCount ? [node] : []
    case .leaderAndOthers(let count):
      guard let leader = self.leader(&generator) else { return [] }
      return [leader] + self.running.filter { $0 != leader }.shuffled(using: &generator).prefix(count - 1)
    }
  }

  private mutating func apply(_ fault: Fault, using generator: inout SeededGenerator) {
    switch fault {
    case .kill(let target), .powerOff(let target):
      let isSilent = if case .powerOff = fault { true } else { false }
      let nodes = self.nodes(target, &generator)
      self.observer.note(isSilent ? LabStory.powerLost : LabStory.killed, nodes: nodes)
      for node in nodes { self.kill(node, isSilent: isSilent) }
    case .restartAll:
      let nodes = (0..<self.nodeCount).filter { self.condition(of: $0) == .dead || self.condition(of: $0) == .off }
      self.observer.note(LabStory.started, nodes: nodes)
      for node in nodes { self.start(node) }
    case .pause(let target):
      let nodes = self.nodes(target, &generator)
      self.observer.note(LabStory.paused, nodes: nodes)
      for node in nodes { self.pause(node) }
    case .resumeAll:
      let nodes = (0..<self.nodeCount).filter { self.condition(of: $0) == .paused }
      self.observer.note(LabStory.goesOn, nodes: nodes)
      for node in nodes { self.resume(node) }
    case .isolate(let target): self.cut("isolated", target, hears: false, isHeard: false, &generator)
    case .deafen(let target): self.cut("inbound traffic dropped", target, hears: false, isHeard: true, &generator)
    case .silence(let target): self.cut("outbound traffic dropped", target, hears: true, isHeard: false, &generator)
    case .dropConnections(let target):
      let nodes = self.nodes(target, &generator)
      self.observer.note("inbound connections dropped", nodes: nodes)
      self.network.unreachable += nodes
      self.wiresChanged()
    case .split(let leaderIsInSmaller): self.split(leaderIsInSmaller, &generator)
    case .mend:
      self.observer.note("network healed", nodes: [])
      self.network.mend()
      self.wiresChanged()
    case .lose(let perMille):
      self.observer.note("\(perMille / 10) % of all messages are lost", nodes: [])
      self.network.quality.lossPerMille = perMille
      self.wiresChanged()
    case .delay(let perMille, let longest):
      self.observer.note("\(perMille / 10) % of all messages are delayed", nodes: [])
      (self.network.quality.tailPerMille, self.network.quality.tail) = (perMille, longest)
      self.wiresChanged()
    case .slowDisks(let delay):
      self.observer.note("every sync takes \(delay.wholeMilliseconds) ms longer", nodes: [])
      self.setSyncDelay(delay)
    case .drift(let target, let partsPerMillion):
      let nodes = self.nodes(target, &generator)
      self.observer.note("clock drifts", nodes: nodes)
      for node in nodes { self.setDrift(node, partsPerMillion: partsPerMillion) }
    }
  }

  private mutating func cut(
    _ text: String, _ target: Fault.Target, hears: Bool, isHeard: Bool, _ generator: inout SeededGenerator
  ) {
    let nodes = self.nodes(target, &generator)
    self.observer.note(text, nodes: nodes)
    for node in nodes {
      for other in 0..<self.nodeCount where other != node {
        if !hears { self.network.setCut(other, node, true) }
        if !isHeard { self.network.setCut(node, other, true) }
      }
    }
    self.wiresChanged()
  }

  private mutating func split(_ leaderIsInSmaller: Bool, _ generator: inout SeededGenerator) {
    let leader = self.leader(&generator)
    let others = (0..<self.memberCount).filter { $0 != leader }.shuffled(using: &generator)
    let half = self.memberCount / 2
    var smaller = Array(others.prefix(leaderIsInSmaller ? half - 1 : half))
    if leaderIsInSmaller, let leader { smaller.append(leader) }
    self.observer.note("partitioned from the rest", nodes: smaller.sorted())
    for node in smaller {
      for other in 0..<self.nodeCount where !smaller.contains(other) {
        self.network.setCut(node, other, true)
        self.network.setCut(other, node, true)
      }
    }
    self.wiresChanged()
  }
}
