import Election
import Model

extension FastLeaderElection.Message {
  public var name: String {
    switch self {
    case .notification(let vote, _, let state): state == .looking ? "votes for \(vote.leader)" : "follows \(vote.leader)"
    case .followerInfo: "follower info"
    case .newEpoch: "new epoch"
    case .epochAccepted: "accepted"
    case .ping: "ping"
    case .pong: "pong"
    }
  }

  public func write(to bytes: inout MessageBytes) {
    switch self {
    case .notification(let vote, let round, let state):
      bytes.write(0 as UInt8)
      bytes.write(vote.leader.rawValue)
      bytes.write(vote.epoch)
      bytes.write(vote.transaction)
      bytes.write(round)
      bytes.write(state.rawValue)
    case .followerInfo(let epoch): Self.write(1, epoch, &bytes)
    case .newEpoch(let epoch): Self.write(2, epoch, &bytes)
    case .epochAccepted(let epoch): Self.write(3, epoch, &bytes)
    case .ping(let epoch): Self.write(4, epoch, &bytes)
    case .pong(let epoch): Self.write(5, epoch, &bytes)
    }
  }

  private static func write(_ kind: UInt8, _ epoch: Int64, _ bytes: inout MessageBytes) {
    bytes.write(kind)
    bytes.write(epoch)
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    switch try bytes.readByte() {
    case 0:
      let vote = FastLeaderElection.Vote(
        leader: NodeID(rawValue: try bytes.readInteger()), epoch: try bytes.readInteger(), transaction: try bytes.readInteger())
      let round = try bytes.readInteger(as: Int64.self)
      let number = try bytes.readByte()
      guard let state = FastLeaderElection.State(rawValue: number) else { throw .unknownCase(number) }
      self = .notification(vote, round: round, state)
    case 1: self = .followerInfo(epoch: try bytes.readInteger())
    case 2: self = .newEpoch(try bytes.readInteger())
    case 3: self = .epochAccepted(try bytes.readInteger())
    case 4: self = .ping(epoch: try bytes.readInteger())
    case 5: self = .pong(epoch: try bytes.readInteger())
    case let other: throw .unknownCase(other)
    }
  }
}

extension FastLeaderElection.Message {
  /// A follower connects to its leader. A server that has stopped looking only sends a notification in response to one.
  public var isResponse: Bool {
    switch self {
    case .notification(_, _, let state): state != .looking
    case .newEpoch, .ping: true
    case .followerInfo, .epochAccepted, .pong: false
    }
  }
}
