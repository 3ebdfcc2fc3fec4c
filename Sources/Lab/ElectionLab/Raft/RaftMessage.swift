import Base
import Election
import ElectionVariants
import Model
import Raft

/// An entry of the log that the laboratory's Raft replicates.
public enum RaftEntry: Hashable, Sendable {
  /// The first of every term.
  case leaderChange(leader: NodeID, grantedBy: [NodeID])
  /// What a candidate for a lease asked for, where the quorum keeps the lease.
  case lease(LeaseMessage, from: NodeID)
}

/// An entry with its term.
public struct PlacedEntry: Hashable, BytesRepresentable {
  public var term: Term
  public var entry: RaftEntry
}

/// KRaft's requests and answers between voters that know each other. What a real one says each time, and everybody knows here (cluster id,
/// directories, addresses), is left out.
public enum RaftMessage: ElectionMessage {
  case request(RaftCall, RaftRequest)
  case answer(RaftCall, QuorumStatus, RaftReply)
}

/// To which request an answer belongs, and of which life of the process that asked: a connection does not survive it.
public struct RaftCall: Hashable, Sendable {
  public var life: Int64
  public var number: Int64
}

/// What an answer says besides the status.
public enum RaftReply: Hashable, Sendable {
  case status
  case vote(isGranted: Bool)
  case fetch(highWatermark: LogIndex, RaftFetched)
  /// Another reply, with what it says about connections that do not open. See `RaftAnswer` and `FetchAnswer`.
  indirect case extended(RaftReply, reverseVote: VoteRequest?, unreachableVoters: [NodeID], cannotReachLeader: Bool)
}

/// What a fetch brings.
public enum RaftFetched: Hashable, Sendable {
  case nothing
  case diverging(LogEnd)
  case entries(start: LogIndex, [PlacedEntry])
}

/// How the laboratory's nodes are reached: each has its number for a port.
enum RaftAddress {
  static let listener = "C"
  static let clusterID = "laboratory"
  static func key(_ node: NodeID) -> ReplicaKey { ReplicaKey(node) }
  static func address(of node: NodeID) -> Address { Address(host: "node", port: UInt16(truncatingIfNeeded: node.rawValue)) }
  static func node(at address: Address) -> NodeID { NodeID(Int32(address.port)) }
  static func endpoints(of node: NodeID) -> [Endpoint] { [Endpoint(listener: Self.listener, address: Self.address(of: node))] }
}

// MARK: - As bytes

extension RaftMessage {
  public var isResponse: Bool { if case .answer = self { true } else { false } }

  public var name: String {
    switch self {
    case .request(_, let request):
      switch request {
      case .vote(let vote): vote.ballot != nil ? "ballot" : vote.isPreVote ? "pre-vote?" : "vote?"
      case .beginQuorum: "leads"
      case .endQuorum: "resigns"
      case .fetch: "fetch"
      case .fetchSnapshot, .addVoter, .removeVoter, .updateVoter, .versions: "other"
      }
    case .answer(let call, let status, let reply):
      switch reply {
      case .extended(let reply, _, _, _): Self.answer(call, status, reply).name
      case .status: status.error == .none ? "ok" : "rejected"
      case .vote(let isGranted): isGranted ? "granted" : "denied"
      case .fetch: "fetched"
      }
    }
  }

  public func write(to bytes: inout MessageBytes) {
    switch self {
    case .request(let call, let request):
      bytes.write(0 as UInt8)
      Self.write(call, &bytes)
      Self.write(request, &bytes)
    case .answer(let call, let status, let reply):
      bytes.write(1 as UInt8)
      Self.write(call, &bytes)
      bytes.write(status.error.rawValue)
      bytes.write(status.term.rawValue)
      bytes.write((status.leader ?? .none).rawValue)
      Self.write(reply, &bytes)
    }
  }

  private static func write(_ call: RaftCall, _ bytes: inout MessageBytes) {
    bytes.write(call.life)
    bytes.write(call.number)
  }

  private static func write(_ end: LogEnd, _ bytes: inout MessageBytes) {
    bytes.write(end.term.rawValue)
    bytes.write(end.index.rawValue)
  }

  private static func write(_ request: RaftRequest, _ bytes: inout MessageBytes) {
    switch request {
    case .vote(let vote):
      bytes.write((vote.ballot == nil ? 0 : 4) as UInt8)
      bytes.write(vote.term.rawValue)
      bytes.write(vote.candidate.node.rawValue)
      bytes.write((vote.voter?.node ?? .none).rawValue)
      Self.write(vote.logEnd, &bytes)
      bytes.write(vote.isPreVote)
      if let ballot = vote.ballot {
        bytes.write(ballot.isPreVote)
        bytes.write(ballot.isGranted)
      }
    case .beginQuorum(let begin):
      bytes.write(1 as UInt8)
      bytes.write(begin.term.rawValue)
      bytes.write(begin.leader.rawValue)
      bytes.write((begin.voter?.node ?? .none).rawValue)
    case .endQuorum(let end):
      bytes.write(2 as UInt8)
      bytes.write(end.term.rawValue)
      bytes.write(end.leader.rawValue)
      bytes.write(end.successors) { key, bytes in bytes.write(key.node.rawValue) }
    case .fetch(let fetch):
      bytes.write(3 as UInt8)
      bytes.write(fetch.term.rawValue)
      bytes.write(fetch.replica.node.rawValue)
      Self.write(fetch.position, &bytes)
      bytes.write(fetch.highWatermark?.rawValue ?? -1)
      bytes.write(fetch.waitMax.wholeNanoseconds)
      bytes.write(fetch.bytesMax)
    case .fetchSnapshot, .addVoter, .removeVoter, .updateVoter, .versions:
      invariant(false, "the laboratory's voters have no use for \(request)")
    }
  }

  private static func write(_ reply: RaftReply, _ bytes: inout MessageBytes) {
    switch reply {
    case .status: bytes.write(0 as UInt8)
    case .extended(let reply, let vote, let unreachableVoters, let cannotReachLeader):
      bytes.write(3 as UInt8)
      bytes.write(vote != nil)
      if let vote { Self.write(.vote(vote) as RaftRequest, &bytes) }
      bytes.write(unreachableVoters) { node, bytes in bytes.write(node.rawValue) }
      bytes.write(cannotReachLeader)
      Self.write(reply, &bytes)
    case .vote(let isGranted):
      bytes.write(1 as UInt8)
      bytes.write(isGranted)
    case .fetch(let highWatermark, let fetched):
      bytes.write(2 as UInt8)
      bytes.write(highWatermark.rawValue)
      switch fetched {
      case .nothing: bytes.write(0 as UInt8)
      case .diverging(let end):
        bytes.write(1 as UInt8)
        Self.write(end, &bytes)
      case .entries(let start, let entries):
        bytes.write(2 as UInt8)
        bytes.write(start.rawValue)
        bytes.write(entries) { entry, bytes in entry.write(to: &bytes) }
      }
    }
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    let kind = try bytes.readByte()
    let call = RaftCall(life: try bytes.readInteger(), number: try bytes.readInteger())
    switch kind {
    case 0: self = .request(call, try Self.readRequest(&bytes))
    case 1:
      guard let error = ErrorCode(rawValue: try bytes.readInteger()) else { throw .outOfRange }
      let term = Term(rawValue: try bytes.readInteger())
      let leader = try Self.readNode(&bytes)
      let status = QuorumStatus(error: error, term: term, leader: leader, leaderAddress: leader.map(RaftAddress.address))
      self = .answer(call, status, try Self.readReply(&bytes))
    default: throw .unknownCase(kind)
    }
  }

  private static func readNode(_ bytes: inout MessageBytes) throws(MessageError) -> NodeID? {
    let node = NodeID(rawValue: try bytes.readInteger())
    return node == .none ? nil : node
  }

  private static func readEnd(_ bytes: inout MessageBytes) throws(MessageError) -> LogEnd {
    LogEnd(term: Term(rawValue: try bytes.readInteger()), index: LogIndex(rawValue: try bytes.readInteger()))
  }

  private static func readRequest(_ bytes: inout MessageBytes) throws(MessageError) -> RaftRequest {
    let kind = try bytes.readByte()
    let term = Term(rawValue: try bytes.readInteger())
    let sender = NodeID(rawValue: try bytes.readInteger())
    switch kind {
    case 0, 4:
      let voter = try Self.readNode(&bytes).map(RaftAddress.key)
      let logEnd = try Self.readEnd(&bytes)
      var vote = VoteRequest(
        clusterID: RaftAddress.clusterID, voter: voter, term: term, candidate: RaftAddress.key(sender), logEnd: logEnd,
        isPreVote: try bytes.readBool())
      if kind == 4 { vote.ballot = VoteRequest.Ballot(isPreVote: try bytes.readBool(), isGranted: try bytes.readBool()) }
      return .vote(vote)
    case 1:
      return .beginQuorum(
        BeginQuorumRequest(
          clusterID: RaftAddress.clusterID, voter: try Self.readNode(&bytes).map(RaftAddress.key), term: term, leader: sender,
          endpoints: RaftAddress.endpoints(of: sender)))
    case 2:
      let successors = try bytes.readList { (bytes) throws(MessageError) in RaftAddress.key(NodeID(rawValue: try bytes.readInteger())) }
      return .endQuorum(
        EndQuorumRequest(
          clusterID: RaftAddress.clusterID, term: term, leader: sender, successors: successors,
          endpoints: RaftAddress.endpoints(of: sender)))
    case 3:
      let position = try Self.readEnd(&bytes)
      let highWatermark = try bytes.readInteger(as: Int64.self)
      return .fetch(
        FetchRequest(
          clusterID: RaftAddress.clusterID, replica: RaftAddress.key(sender), term: term, position: position,
          highWatermark: highWatermark < 0 ? nil : LogIndex(highWatermark), waitMax: .nanoseconds(try bytes.readInteger(as: Int64.self)),
          bytesMax: try bytes.readInteger()))
    default: throw .unknownCase(kind)
    }
  }

  private static func readReply(_ bytes: inout MessageBytes, isNested: Bool = false) throws(MessageError) -> RaftReply {
    let kind = try bytes.readByte()
    switch kind {
    case 0: return .status
    case 1: return .vote(isGranted: try bytes.readBool())
    case 3 where !isNested:
      var reverseVote: VoteRequest?
      if try bytes.readBool() {
        guard case .vote(let vote) = try Self.readRequest(&bytes) else { throw .outOfRange }
        reverseVote = vote
      }
      let voters = try bytes.readList { (bytes) throws(MessageError) in NodeID(rawValue: try bytes.readInteger()) }
      let cannotReachLeader = try bytes.readBool()
      let reply = try Self.readReply(&bytes, isNested: true)
      return .extended(reply, reverseVote: reverseVote, unreachableVoters: voters, cannotReachLeader: cannotReachLeader)
    case 2:
      let highWatermark = LogIndex(rawValue: try bytes.readInteger())
      let content = try bytes.readByte()
      switch content {
      case 0: return .fetch(highWatermark: highWatermark, .nothing)
      case 1: return .fetch(highWatermark: highWatermark, .diverging(try Self.readEnd(&bytes)))
      case 2:
        let start = LogIndex(rawValue: try bytes.readInteger())
        let entries = try bytes.readList { (bytes) throws(MessageError) in try PlacedEntry(from: &bytes) }
        return .fetch(highWatermark: highWatermark, .entries(start: start, entries))
      default: throw .unknownCase(content)
      }
    default: throw .unknownCase(kind)
    }
  }
}

extension PlacedEntry {
  public func write(to bytes: inout MessageBytes) {
    bytes.write(self.term.rawValue)
    switch self.entry {
    case .leaderChange(let leader, let grantedBy):
      bytes.write(0 as UInt8)
      bytes.write(leader.rawValue)
      bytes.write(grantedBy) { node, bytes in bytes.write(node.rawValue) }
    case .lease(let message, let from):
      bytes.write(1 as UInt8)
      bytes.write(from.rawValue)
      message.write(to: &bytes)
    }
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    self.term = Term(rawValue: try bytes.readInteger())
    let kind = try bytes.readByte()
    let node = NodeID(rawValue: try bytes.readInteger())
    switch kind {
    case 0:
      let grantedBy = try bytes.readList { (bytes) throws(MessageError) in NodeID(rawValue: try bytes.readInteger()) }
      self.entry = .leaderChange(leader: node, grantedBy: grantedBy)
    case 1: self.entry = .lease(try LeaseMessage(from: &bytes), from: node)
    default: throw .unknownCase(kind)
    }
  }
}
