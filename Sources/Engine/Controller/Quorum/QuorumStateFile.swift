import Base
import Environment
import JSON
import LogCore
import Model
import Raft
import Storage

/// Kafka's `quorum-state`: the hard state of Raft as one JSON object in the metadata log's directory.
///
/// Version 0 goes with `kraft.version` 0 and knows voters by their node alone; version 1 adds the directory that was voted for (KIP-853).
struct QuorumStateFile: Sendable {
  static var name: String { LogFileName.quorumState }
  let disk: any DiskPort
  /// The metadata log's directory.
  let directory: String
  /// False: a deliberate bug.
  var isSynced = true
  /// See `LogSummary.staticVoters`.
  var staticVoters: [NodeID]?
  /// Written instead while an added voter is a newcomer, so that every further edit is compared with these.
  var votersBeforeJoining: [NodeID]?
  /// Of Apus, and only there while it is true.
  private static var newcomer: String { "isNewcomer" }
  private static var awaitsRecoveredLog: String { "awaitsRecoveredLog" }
  private var path: String { self.directory + "/" + Self.name }

  /// Nil if there is none: a node that never took part.
  func read() throws(MetadataLogError) -> HardState? {
    guard let json = try self.readJSON() else { return nil }
    return try self.state(in: json)
  }

  /// Nil if Kafka or an earlier release wrote the file.
  func readStaticVoters() throws(MetadataLogError) -> [NodeID]? {
    guard case .array(let voters)? = try self.readJSON()?["staticVoters"] else { return nil }
    return voters.compactMap { if case .integer(let id) = $0 { Int32(exactly: id).map { NodeID($0) } } else { nil } }
  }

  /// Returns whether this node becomes a newcomer. Throws if the voters must not change like that.
  mutating func changeStaticVoters(
    to voters: [NodeID], _ config: RaftConfig, logDirectory: String, hasLostRecords: Bool
  ) throws(MetadataLogError) -> Bool {
    var stored: [NodeID]? = try self.readStaticVoters()
    if stored == nil { stored = try self.rosterVoters(in: logDirectory) }
    guard var former = stored else { return false }
    let node: NodeID = config.local.node
    let isNewcomer: Bool = try self.read()?.isNewcomer ?? true
    // Without its list, it cannot ask the others what it has missed. It has to do that as a newcomer when it gets the list back.
    if !voters.contains(node), former != [node], hasLostRecords || isNewcomer { former.removeAll { $0 == node } }
    // A voter may get its list back.
    if voters.isEmpty && !former.contains(node) || config.isController && !voters.contains(node) { self.staticVoters = former }
    // A broker's own list can be empty or wrong.
    if !former.contains(node), let leader = try self.read()?.leader, leader != node, !former.contains(leader) {
      former = (former + [leader]).ordered()
    }
    let change: StaticVoterChange = StaticVoterChange(from: former, to: voters, on: node)
    if change == .becomesNewcomer { self.votersBeforeJoining = former }
    guard change == .unsafe else { return change == .becomesNewcomer }
    throw MetadataLogError(
      "this node would run with the voters \(voters), which may lack what \(former) have committed. Restore the former "
        + "controller.quorum.voters, and start without --standalone. Only a dynamic quorum can change its voters. If the former "
        + "ones cannot form a quorum, as after a mistyped ID, run `apus quorum recover`")
  }

  private func rosterVoters(in logDirectory: String) throws(MetadataLogError) -> [NodeID]? {
    let roster: DirectoryRoster?
    do throws(DiskError) { roster = try DirectoryRoster.read(in: logDirectory, on: self.disk) } catch { throw MetadataLogError("\(error)") }
    guard let roster, !roster.isDetached, !roster.isDamaged else { return nil }
    return roster.voters.isEmpty ? nil : roster.voters
  }

  private func readJSON() throws(MetadataLogError) -> JSONValue? {
    let text: String?
    do throws(DiskError) { text = try SmallFile.readText(self.path, on: self.disk) } catch { throw MetadataLogError("\(error)") }
    guard let text else { return nil }
    // A vote that is not remembered as it was given could be given twice.
    guard let text = BlankChecksum.checked(text) else { throw self.malformed("its checksum is wrong") }
    do throws(JSONParser.Failure) { return try JSONParser.parse(text) } catch { throw self.malformed("\(error)") }
  }

  private func malformed(_ reason: String) -> MetadataLogError { MetadataLogError("\(self.path) is invalid: \(reason)") }

  private func state(in json: JSONValue) throws(MetadataLogError) -> HardState {
    func integer(_ name: String) throws(MetadataLogError) -> Int64 {
      guard case .integer(let value)? = json[name] else { throw self.malformed("'\(name)' is missing or not an integer") }
      return value
    }
    let version = try integer("data_version")
    guard (0...1).contains(version) else { throw self.malformed("unknown version \(version)") }
    let (leader, epoch, voted) = (try integer("leaderId"), try integer("leaderEpoch"), try integer("votedId"))
    guard let term = Int32(exactly: epoch), term >= 0, let leader = Int32(exactly: leader), let voted = Int32(exactly: voted) else {
      throw self.malformed("a number is out of range")
    }
    var directory = KafkaUUID.zero
    if version >= 1 {
      guard case .string(let text)? = json["votedDirectoryId"], let id = KafkaUUID(text) else {
        throw self.malformed("'votedDirectoryId' is missing or not a UUID")
      }
      directory = id
    }
    var state = HardState(
      term: Term(term), votedFor: voted < 0 ? nil : ReplicaKey(NodeID(voted), directory), leader: leader < 0 ? nil : NodeID(leader),
      isNewcomer: json[Self.newcomer] == .bool(true))
    state.awaitsRecoveredLog = json[Self.awaitsRecoveredLog] == .bool(true)
    return state
  }

  /// Replaces the file. Durable when it returns: blocks.
  func write(_ state: HardState, version: KRaftVersion) throws(DiskError) {
    var members: [(String, JSONValue)] = []
    if version < .dynamicVoters { members.append(("clusterId", "")) }
    members += [
      ("leaderId", .integer(Int64(state.leader?.rawValue ?? -1))), ("leaderEpoch", .integer(Int64(state.term.rawValue))),
      ("votedId", .integer(Int64(state.votedFor?.node.rawValue ?? -1))),
    ]
    if version < .dynamicVoters {
      members += [("appliedOffset", 0), ("currentVoters", .array([])), ("data_version", 0)]
    } else {
      members += [("votedDirectoryId", .string((state.votedFor?.directory ?? .zero).description)), ("data_version", 1)]
    }
    // Also in version 1, since the entry that made the quorum dynamic can still be cut.
    let stored: [NodeID]? = state.isNewcomer ? self.votersBeforeJoining ?? self.staticVoters : self.staticVoters
    if let voters = stored { members.append(("staticVoters", .array(voters.map { .integer(Int64($0.rawValue)) }))) }
    if state.isNewcomer { members.append((Self.newcomer, .bool(true))) }
    if state.awaitsRecoveredLog { members.append((Self.awaitsRecoveredLog, .bool(true))) }
    let text = BlankChecksum.appended(to: JSONValue.object(members).text)
    try SmallFile.replace(self.path, with: Array(text.utf8), on: self.disk, synced: self.isSynced)
    if self.isSynced { try self.disk.syncDirectory(self.directory) }
  }
}
