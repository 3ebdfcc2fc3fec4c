import Base
import Election
import Model

/// Nodes of one algorithm, their disks, clocks and wires, in virtual time: from one seed and the same faults follows the same election.
struct LabWorld<Algorithm: ElectionAlgorithm>: ElectionCluster {
  typealias Message = Algorithm.Message
  typealias Maker = @Sendable (_ node: NodeID, _ saved: Algorithm.Saved?, _ seed: UInt64, _ now: Instant) -> Algorithm

  private enum Event {
    case deliver(Message, from: Int, to: Int)
    case tell(ElectionInput<Message>, to: Int, life: Int)
    case saved(Algorithm.Saved, PersistToken, by: Int, life: Int)
    case timer(Int, life: Int, number: Int)
  }
  private struct Held {
    var message: Message
    var to: Int
    var after: PersistToken
  }
  private struct Node {
    var machine: Algorithm?
    var condition = NodeCondition.off
    var life = 0
    var saved: Algorithm.Saved?
    var durable = PersistToken.none
    var held: [Held] = []
    var timerNumber = 0
    var timerAt = Instant.distantFuture
    /// What came while it was paused.
    var waiting: [ElectionInput<Message>] = []
    /// Parts per million that its clock is too fast, since it showed `clockThen` at `clockSince`.
    var drift: Int64 = 0
    var clockSince = Instant.origin
    var clockThen = Instant.origin
    var diskFreeAt = Instant.origin
    /// When the sync begins that ends at `diskFreeAt`.
    var lastSyncAt = Instant.origin
    /// Whether it has a machine.
    var isAlive: Bool { self.condition == .running || self.condition == .paused }
  }

  let memberCount: Int
  private(set) var now = Instant.origin
  var network: LabNetwork
  var observer: LabObserver
  private var nodes: [Node]
  private var queue = LabQueue<Event>()
  private var generator: SeededGenerator
  private let maker: Maker
  private var effects: [Algorithm.Effect] = []
  private var bytes = MessageBytes()
  private var syncDelay = Duration.zero
  /// How long a write takes until it is on disk.
  private static var diskLatency: ClosedRange<Int64> { 200_000...1_000_000 }

  init(memberCount: Int, helperCount: Int, seed: UInt64, keepsStory: Bool, maker: @escaping Maker) {
    self.memberCount = memberCount
    self.generator = SeededGenerator(seed: seed)
    self.network = LabNetwork(nodeCount: memberCount + helperCount, seed: self.generator.next())
    self.observer = LabObserver(memberCount: memberCount, keepsStory: keepsStory)
    self.nodes = Array(repeating: Node(), count: memberCount + helperCount)
    self.maker = maker
  }

  static func id(_ node: Int) -> NodeID { NodeID(Int32(node + 1)) }
  var nodeCount: Int { self.nodes.count }
  func condition(of node: Int) -> NodeCondition { self.nodes[node].condition }

  // MARK: - Time

  mutating func run(until end: Instant) {
    while let (event, time) = self.queue.next(upTo: end) {
      self.now = max(self.now, time)
      self.observer.advance(to: self.now)
      self.happen(event)
    }
    self.now = max(self.now, end)
    self.observer.advance(to: self.now)
  }

  mutating func runUntilAgreed(by end: Instant) -> Bool {
    while self.observer.agreed == nil {
      guard let (event, time) = self.queue.next(upTo: end) else {
        self.now = max(self.now, end)
        self.observer.advance(to: self.now)
        return false
      }
      self.now = max(self.now, time)
      self.observer.advance(to: self.now)
      self.happen(event)
    }
    return true
  }

  private func local(_ node: Int, _ time: Instant) -> Instant {
    let (drift, passed) = (self.nodes[node].drift, time - self.nodes[node].clockSince)
    return self.nodes[node].clockThen + (drift == 0 ? passed : passed * (1 + Double(drift) / 1e6))
  }

  /// When the node's clock shows `time`, or a moment later.
  private func global(_ node: Int, _ time: Instant) -> Instant {
    if time == .distantFuture { return time }
    let (drift, left) = (self.nodes[node].drift, time - self.nodes[node].clockThen)
    return self.nodes[node].clockSince + (drift == 0 ? left : left / (1 + Double(drift) / 1e6) + .microseconds(1))
  }

  private mutating func happen(_ event: Event) {
    switch event {
    case .deliver(let message, let from, let to):
      switch self.nodes[to].condition {
      case .running, .paused: self.tell(to, .received(message, from: Self.id(from)))
      // The sender's system learns that nobody listens.
      case .dead: self.refuse(from, to)
      case .off: break
      }
    case .tell(let input, let node, let life): if self.nodes[node].life == life { self.tell(node, input) }
    case .saved(let saved, let token, let node, let life):
      guard self.nodes[node].life == life else { return }
      self.nodes[node].saved = saved
      guard self.nodes[node].machine != nil else { return }
      self.nodes[node].durable = max(self.nodes[node].durable, token)
      self.release(node)
      self.tell(node, .saved(token))
    case .timer(let node, let life, let number):
      guard self.nodes[node].life == life, self.nodes[node].timerNumber == number else { return }
      self.nodes[node].timerAt = .distantFuture
      self.tell(node, .timerFired)
    }
  }

  private mutating func tell(_ node: Int, _ input: ElectionInput<Message>) {
    guard self.nodes[node].isAlive else { return }
    if self.nodes[node].condition == .paused { return self.nodes[node].waiting.append(input) }
    self.effects.removeAll(keepingCapacity: true)
    let localNow = self.local(node, self.now)
    let deadline = Self.step(&self.nodes[node].machine, input, localNow, &self.effects)
    var hasChanged = false
    for effect in self.effects {
      switch effect {
      case .send(let message, let peer, let after): self.send(node, Int(peer.rawValue) - 1, message, after ?? .none)
      case .save(let saved, let token): self.save(node, saved, token)
      case .leaderChanged: hasChanged = true
      }
    }
    if hasChanged || self.observer.believerCount > 1 { self.look(at: node) }
    self.arm(node, deadline)
  }

  /// In place: a machine is large, and a copy of it is as much work as the step.
  private static func step(
    _ machine: inout Algorithm?, _ input: ElectionInput<Message>, _ now: Instant, _ effects: inout [Algorithm.Effect]
  ) -> Instant? {
    guard var taken = machine.take() else { return nil }
    taken.handle(input, now: now, into: &effects)
    let deadline = taken.nextDeadline
    machine = consume taken
    return deadline
  }

  private mutating func arm(_ node: Int, _ deadline: Instant?) {
    let wanted = deadline.map { max(self.global(node, $0), self.now) } ?? .distantFuture
    guard wanted != self.nodes[node].timerAt else { return }
    self.nodes[node].timerNumber += 1
    self.nodes[node].timerAt = wanted
    if wanted != .distantFuture {
      self.queue.add(.timer(node, life: self.nodes[node].life, number: self.nodes[node].timerNumber), at: wanted)
    }
  }

  // MARK: - Wires and disks

  private mutating func send(_ from: Int, _ to: Int, _ message: Message, _ after: PersistToken) {
    guard self.nodes.indices.contains(to), to != from else { return }
    if after > self.nodes[from].durable { return self.nodes[from].held.append(Held(message: message, to: to, after: after)) }
    self.bytes.removeAll()
    message.write(to: &self.bytes)
    let arrival = self.now + self.network.delay()
    let hasConnection: Bool = message.isResponse || !self.network.unreachable.contains(to)
    let isLost = !hasConnection || !self.network.reaches(from, to) || self.network.loses()
    self.observer.sent(message.name, from: from, to: to, byteCount: self.bytes.count, arrival: isLost ? nil : arrival)
    if !isLost { self.queue.add(.deliver(message, from: from, to: to), at: arrival) }
  }

  private mutating func refuse(_ from: Int, _ to: Int) {
    guard self.network.reaches(to, from) else { return }
    self.queue.add(.tell(.peerGone(Self.id(to)), to: from, life: self.nodes[from].life), at: self.now + self.network.delay())
  }

  private mutating func save(_ node: Int, _ saved: Algorithm.Saved, _ token: PersistToken) {
    let latency = Duration.nanoseconds(Int64.random(in: Self.diskLatency, using: &self.generator))
    // One sync after the other. On a slow disk, a write joins a sync that has not begun.
    if self.syncDelay == .zero || self.nodes[node].lastSyncAt <= self.now {
      self.nodes[node].lastSyncAt = max(self.now, self.nodes[node].diskFreeAt)
      self.nodes[node].diskFreeAt = self.nodes[node].lastSyncAt + latency + self.syncDelay
    }
    let done = self.nodes[node].diskFreeAt
    self.queue.add(.saved(saved, token, by: node, life: self.nodes[node].life), at: done)
  }

  private mutating func release(_ node: Int) {
    let durable = self.nodes[node].durable
    let ready = self.nodes[node].held.filter { $0.after <= durable }
    guard !ready.isEmpty else { return }
    self.nodes[node].held.removeAll { $0.after <= durable }
    for held in ready { self.send(node, held.to, held.message, held.after) }
  }

  // MARK: - Faults

  mutating func start(_ node: Int) {
    guard self.nodes[node].condition == .dead || self.nodes[node].condition == .off else { return }
    self.nodes[node].life += 1
    self.nodes[node].condition = .running
    (self.nodes[node].durable, self.nodes[node].held, self.nodes[node].waiting) = (.none, [], [])
    self.nodes[node].timerAt = .distantFuture
    self.nodes[node].machine = self.maker(Self.id(node), self.nodes[node].saved, self.generator.next(), self.local(node, self.now))
    self.tell(node, .started)
    self.look(at: node)
  }

  mutating func kill(_ node: Int, isSilent: Bool) {
    guard self.nodes[node].machine != nil else { return }
    self.nodes[node].machine = nil
    self.nodes[node].condition = isSilent ? .off : .dead
    // What was on its way to the disk is lost with the power, not with the process.
    if isSilent { self.nodes[node].life += 1 }
    (self.nodes[node].held, self.nodes[node].waiting) = ([], [])
    if !isSilent { for peer in self.nodes.indices where peer != node && self.nodes[peer].machine != nil { self.refuse(peer, node) } }
    self.look(at: node)
  }

  mutating func pause(_ node: Int) {
    guard self.nodes[node].condition == .running else { return }
    self.nodes[node].condition = .paused
    self.look(at: node)
  }

  /// The process goes on where it was: what it had in hand is done before it looks at what has come since, or at the clock.
  mutating func resume(_ node: Int) {
    guard self.nodes[node].condition == .paused else { return }
    self.nodes[node].condition = .running
    self.look(at: node)
    let waiting = self.nodes[node].waiting
    self.nodes[node].waiting = []
    let first = self.now + .microseconds(Int64.random(in: 50...1000, using: &self.generator))
    for input in waiting { self.queue.add(.tell(input, to: node, life: self.nodes[node].life), at: first) }
  }

  mutating func setDrift(_ node: Int, partsPerMillion: Int64) {
    self.nodes[node].clockThen = self.local(node, self.now)
    self.nodes[node].clockSince = self.now
    self.nodes[node].drift = partsPerMillion
  }

  mutating func setSyncDelay(_ delay: Duration) { self.syncDelay = delay }

  mutating func wiresChanged() { self.look(at: 0) }

  /// Lets the observer see what has changed.
  private mutating func look(at node: Int) {
    let view = self.view(of: node)
    if node < self.memberCount { self.observer.see(node, view) }
    if self.observer.believerCount > 1 || view.claim?.leader == Self.id(node) {
      // Whose writes would be taken depends on what all the others have promised.
      for other in 0..<self.memberCount where other != node { self.observer.see(other, self.view(of: other)) }
    }
    self.observer.judge(self.network)
  }

  private func view(of node: Int) -> LabObserver.Member {
    guard self.nodes[node].condition == .running, let machine = self.nodes[node].machine else { return LabObserver.Member() }
    return LabObserver.Member(claim: machine.leaderClaim, authority: machine.authority, promised: machine.promisedBallot)
  }
}
