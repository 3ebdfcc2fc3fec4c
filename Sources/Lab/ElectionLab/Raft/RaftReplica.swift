import Base
import Election
import Model
import Raft

/// What a replica of the laboratory's log must not forget.
public struct RaftSaved: Hashable, BytesRepresentable {
  var state = HardState()
  var log = EntryLog()

  init() {}

  public func write(to bytes: inout MessageBytes) {
    bytes.write(self.state.term.rawValue)
    bytes.write((self.state.votedFor?.node ?? .none).rawValue)
    bytes.write((self.state.leader ?? .none).rawValue)
    bytes.write(self.log.entries(0..<self.log.count)) { entry, bytes in entry.write(to: &bytes) }
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    let term = Term(rawValue: try bytes.readInteger())
    let (votedFor, leader) = (NodeID(rawValue: try bytes.readInteger()), NodeID(rawValue: try bytes.readInteger()))
    self.state = HardState(
      term: term, votedFor: votedFor == .none ? nil : RaftAddress.key(votedFor), leader: leader == .none ? nil : leader)
    for entry in try bytes.readList({ (bytes) throws(MessageError) in try PlacedEntry(from: &bytes) }) { self.log.append(entry) }
  }
}

/// A log of which many versions are kept at a time, as each write is one: they share all but their last entries.
struct EntryLog: Hashable, Sendable {
  private var runs: [[PlacedEntry]] = []
  private static let runLength = 64
  private(set) var count = 0

  subscript(place: Int) -> PlacedEntry { self.runs[place / Self.runLength][place % Self.runLength] }

  func entries(_ range: Range<Int>) -> [PlacedEntry] { range.map { self[$0] } }

  mutating func append(_ entry: PlacedEntry) {
    if self.count % Self.runLength == 0 { self.runs.append([]) }
    self.runs[self.runs.count - 1].append(entry)
    self.count += 1
  }

  mutating func truncate(to count: Int) {
    while self.count > count {
      self.runs[self.runs.count - 1].removeLast()
      if self.runs[self.runs.count - 1].isEmpty { self.runs.removeLast() }
      self.count -= 1
    }
  }
}

/// The very machine that elects Apus' controller, with a log of a few entries in memory: the driver's part of it, without a disk of its
/// own.
struct RaftReplica: Sendable {
  typealias Effect = ElectionEffect<RaftMessage, RaftSaved>

  private struct Inbound {
    var call: RaftCall
    var from: NodeID
  }
  private struct OpenCall {
    var id: CallID
    var to: NodeID
  }
  private struct Write {
    var token: PersistToken
    var isState: Bool
  }

  private(set) var machine: RaftMachine
  private var saved: RaftSaved
  private let life: Int64
  private var inbound: [RequestID: Inbound] = [:]
  private var openCalls: [OpenCall] = []
  private var writes: [Write] = []
  private var payloads: [PayloadID: [PlacedEntry]] = [:]
  private var lastNumber: UInt64 = 0
  private var applied = 0
  /// Entries that were committed and that nobody has taken yet.
  private(set) var committed: [RaftEntry] = []

  init(_ settings: ElectionSettings, usesPreVote: Bool, saved: RaftSaved?, seed: UInt64, now: Instant) {
    var config = RaftConfig(
      local: RaftAddress.key(settings.node), endpoints: RaftAddress.endpoints(of: settings.node), isController: true,
      listener: RaftAddress.listener, clusterID: RaftAddress.clusterID)
    config.usesPreVote = usesPreVote
    config.fetchTimeout = settings.silenceTimeout
    config.electionTimeout = settings.silenceTimeout
    config.electionBackoffMax = settings.silenceTimeout
    config.fetchWaitMax = settings.heartbeatInterval
    config.requestTimeout = settings.heartbeatInterval + settings.answerTimeout
    config.retryBackoff = settings.answerTimeout / 5
    let voters = settings.members.map {
      Voter(key: RaftAddress.key($0), endpoints: RaftAddress.endpoints(of: $0), versions: config.versions)
    }
    self.saved = saved ?? RaftSaved()
    self.life = Int64(seed >> 24)
    var log = LogSummary(voters: VoterSet(voters) ?? .empty, version: .staticVoters)
    let entries = self.saved.log.entries(0..<self.saved.log.count)
    if !entries.isEmpty { log.append(Self.run(entries, from: .zero, payload: PayloadID(0))) }
    log.persist(upTo: log.endIndex)
    self.machine = RaftMachine(config: config, hardState: self.saved.state, log: log, seed: seed, now: now)
  }

  var leaderClaim: LeaderClaim? { self.machine.leaderClaim }
  var isLeader: Bool { self.machine.role == .leader }

  // MARK: What happens

  mutating func handle(_ input: ElectionInput<RaftMessage>, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .started, .timerFired: self.take(.timerFired, now, &effects)
    case .received(.request(let call, let request), let peer):
      self.lastNumber += 1
      self.inbound[RequestID(self.lastNumber)] = Inbound(call: call, from: peer)
      self.take(.request(RequestID(self.lastNumber), request), now, &effects)
    case .received(.answer(let call, let status, let reply), _):
      guard call.life == self.life else { return }
      let id = CallID(UInt64(call.number))
      self.openCalls.removeAll { $0.id == id }
      self.take(.answer(id, self.answer(status, reply)), now, &effects)
    case .peerGone(let peer):
      let lost = self.openCalls.filter { $0.to == peer }
      self.openCalls.removeAll { $0.to == peer }
      for call in lost { self.take(.callFailed(call.id, .refused), now, &effects) }
    case .saved(let token):
      guard let place = self.writes.firstIndex(where: { $0.token == token }) else { return }
      let done = self.writes[place]
      self.writes.remove(at: place)
      self.take(done.isState ? .statePersisted(token) : .logPersisted(token), now, &effects)
    }
  }

  /// Appends an entry if this replica leads. False if it does not.
  mutating func propose(_ entry: RaftEntry, now: Instant, into effects: inout [Effect]) -> Bool {
    guard self.isLeader else { return false }
    self.lastNumber += 1
    let payload = PayloadID(self.lastNumber)
    self.payloads[payload] = [PlacedEntry(term: self.machine.term, entry: entry)]
    self.take(.propose(payload, count: 1, term: self.machine.term), now, &effects)
    return true
  }

  /// Gives out what was committed since the last time.
  mutating func takeCommitted() -> [RaftEntry] {
    defer { self.committed.removeAll() }
    return self.committed
  }

  private mutating func take(_ input: RaftInput, _ now: Instant, _ effects: inout [Effect]) {
    var wanted: [RaftEffect] = []
    self.machine.handle(input, now: now, into: &wanted)
    for effect in wanted { self.run(effect, &effects) }
  }

  // MARK: What it wants done

  private mutating func run(_ effect: RaftEffect, _ effects: inout [Effect]) {
    switch effect {
    case .persist(let state, let token):
      self.saved.state = state
      self.save(token, isState: true, &effects)
    case .append(let append):
      switch append.content {
      case .proposed(let payload, let term):
        for proposed in self.payloads.removeValue(forKey: payload) ?? [] {
          self.saved.log.append(PlacedEntry(term: term, entry: proposed.entry))
        }
      case .controls(let controls, let term):
        for case .leaderChange(let leader, _, let grantedBy) in controls {
          self.saved.log.append(PlacedEntry(term: term, entry: .leaderChange(leader: leader, grantedBy: grantedBy.map(\.node))))
        }
      case .fetched(let payload): for entry in self.payloads.removeValue(forKey: payload) ?? [] { self.saved.log.append(entry) }
      }
      self.save(append.token, isState: false, &effects)
    case .truncate(let index, let token):
      self.saved.log.truncate(to: Int(index.rawValue))
      self.save(token, isState: false, &effects)
    case .call(let id, let destination, let request, let after):
      let peer = RaftAddress.node(at: destination.address)
      self.openCalls.append(OpenCall(id: id, to: peer))
      // More are open only if answers were lost, and the machine has given those up.
      if self.openCalls.count > 256 { self.openCalls.removeFirst(128) }
      effects.append(.send(.request(RaftCall(life: self.life, number: Int64(id.rawValue)), request), to: peer, after: after))
    case .answer(let id, let answer, let after):
      guard let inbound = self.inbound.removeValue(forKey: id) else { return }
      effects.append(.send(.answer(inbound.call, answer.status, self.reply(answer)), to: inbound.from, after: after))
    case .advanceHighWatermark(let index):
      while self.applied < Int(index.rawValue) {
        self.committed.append(self.saved.log[self.applied].entry)
        self.applied += 1
      }
    case .refuseProposal(let payload, _): self.payloads[payload] = nil
    case .writeSnapshot, .installSnapshot, .discardSnapshot, .dropPrefix, .loadSnapshot, .confirmRead, .refuseRead, .becomeLeader,
      .stepDown, .leaderChanged, .shutDownCompleted, .trace:
      break
    }
  }

  private mutating func save(_ token: PersistToken, isState: Bool, _ effects: inout [Effect]) {
    self.writes.append(Write(token: token, isState: isState))
    effects.append(.save(self.saved, token))
  }

  // MARK: Answers

  private func reply(_ answer: OutgoingAnswer) -> RaftReply {
    let reply: RaftReply = self.reply(answer.body)
    let voters: [NodeID] = if case .fetch(let fetch) = answer.body { fetch.unreachableVoters } else { [] }
    if answer.reverseVote == nil, voters.isEmpty, !answer.cannotReachLeader { return reply }
    return .extended(reply, reverseVote: answer.reverseVote, unreachableVoters: voters, cannotReachLeader: answer.cannotReachLeader)
  }

  private func reply(_ body: OutgoingAnswer.Body) -> RaftReply {
    switch body {
    case .status, .fetchSnapshot, .versions: return .status
    case .vote(let isGranted): return .vote(isGranted: isGranted)
    case .fetch(let fetch):
      switch fetch.content {
      case .nothing, .snapshot: return .fetch(highWatermark: fetch.highWatermark, .nothing)
      case .diverging(let end): return .fetch(highWatermark: fetch.highWatermark, .diverging(end))
      case .entries(let range):
        let entries = self.saved.log.entries(Int(range.start.rawValue)..<Int(range.end.rawValue))
        return .fetch(highWatermark: fetch.highWatermark, .entries(start: range.start, entries))
      }
    }
  }

  private mutating func answer(_ status: QuorumStatus, _ reply: RaftReply) -> IncomingAnswer {
    switch reply {
    case .status: return IncomingAnswer(status)
    case .extended(let reply, let vote, let voters, let cannotReachLeader):
      var answer: IncomingAnswer = self.answer(status, reply)
      (answer.reverseVote, answer.cannotReachLeader) = (vote, cannotReachLeader)
      if case .fetch(var fetch) = answer.body {
        fetch.unreachableVoters = voters
        answer.body = .fetch(fetch)
      }
      return answer
    case .vote(let isGranted): return IncomingAnswer(status, .vote(isGranted: isGranted))
    case .fetch(let highWatermark, let fetched):
      let content: FetchAnswer<EntryRun>.Content
      switch fetched {
      case .nothing: content = .nothing
      case .diverging(let end): content = .diverging(end)
      case .entries(let start, let entries):
        self.lastNumber += 1
        self.payloads.removeAll()
        self.payloads[PayloadID(self.lastNumber)] = entries
        content = .entries(Self.run(entries, from: start, payload: PayloadID(self.lastNumber)))
      }
      return IncomingAnswer(status, .fetch(FetchAnswer(highWatermark: highWatermark, logStart: .zero, content: content)))
    }
  }

  private static func run(_ entries: [PlacedEntry], from start: LogIndex, payload: PayloadID) -> EntryRun {
    var terms: [TermStart] = []
    for (place, entry) in entries.enumerated() where terms.last?.term != entry.term {
      terms.append(TermStart(term: entry.term, index: start + Int64(place)))
    }
    return EntryRun(start: start, end: start + Int64(entries.count), terms: terms, payload: payload)
  }
}
