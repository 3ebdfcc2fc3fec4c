import ArgumentParser
import Base
import CommandSupport
import Dispatch
import Election
import ElectionLab
import Foundation
import Model

/// `apus elections node`: one node of an election as a process of its own, for `compare --backend process`.
///
/// It says on its standard output whom it takes for the leader, and is told on its standard input what is wrong with its wires.
struct ElectionsNodeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "node", abstract: "Run one election node. Used by `compare --backend process`.", shouldDisplay: false)

  @Option(name: .long) var algorithm: String
  @Option(name: .long) var id: Int32
  @Option(name: .long, help: "Comma-separated member ids, from lowest to highest rank.") var members: String
  @Option(name: .long, help: "Comma-separated ports of all nodes, ordered by id.") var ports: String
  @Option(name: .long, help: "The file for the node's persistent state.") var state: String
  @Option(name: .long) var heartbeat: DurationArgument
  @Option(name: .long) var silence: DurationArgument
  @Option(name: .long) var answer: DurationArgument

  func run() async throws {
    guard let contender = try ElectionNames.contenders(self.algorithm).first else { return }
    let members = self.members.split(separator: ",").compactMap { Int32($0) }.map { NodeID($0) }
    let ports = self.ports.split(separator: ",").compactMap { Int($0) }
    guard ports.count >= members.count, members.count > 1, (1...Int32(ports.count)).contains(self.id) else {
      throw ValidationError("--members, --ports and --id are inconsistent")
    }
    let settings = ElectionSettings(
      node: NodeID(self.id), members: members, heartbeatInterval: self.heartbeat.duration, silenceTimeout: self.silence.duration,
      answerTimeout: self.answer.duration)
    var host: any ElectionHost = NodeHost(settings: settings, ports: ports, statePath: self.state)
    contender.run(in: &host)
    if let problem = (host as? NodeHost)?.problem { throw CommandFailure(problem) }
  }
}

/// Runs until its standard input ends.
private struct NodeHost: ElectionHost {
  let settings: ElectionSettings
  let ports: [Int]
  let statePath: String
  var problem: String?

  mutating func run<Algorithm: ElectionAlgorithm>(_ make: @escaping ElectionMaker<Algorithm>) {
    do {
      var saved: Algorithm.Saved?
      if let data = try? Data(contentsOf: URL(filePath: self.statePath)) {
        var bytes = MessageBytes(Array(data))
        saved = try Algorithm.Saved(from: &bytes)
      }
      let machine = make(self.settings, saved, UInt64.random(in: 0...UInt64.max), ElectionClock.now)
      let node = try ElectionProcess(machine, settings: self.settings, ports: self.ports, statePath: self.statePath)
      node.start()
      while let line = readLine() { node.obey(line) }
    } catch is MessageError {
      self.problem = "node \(self.settings.node) cannot run: state file \(self.statePath) is corrupt"
    } catch { self.problem = "node \(self.settings.node) cannot run: \(error)" }
  }
}

/// The clock that all processes of a machine share.
enum ElectionClock {
  static var now: Instant { Instant(nanoseconds: Int64(DispatchTime.now().uptimeNanoseconds)) }
}

/// What a node tells of itself: one line, written at once, so that lines of different nodes do not mix.
struct NodeReport: Equatable {
  var node: Int
  var time: Instant
  var claim: LeaderClaim?
  var promised: Int64
  var authority: WriteAuthority
  /// Sent since the process began.
  var messageCount: Int
  var byteCount: Int

  private static let authorities: [(WriteAuthority, String)] = [(.belief, "belief"), (.majority, "majority"), (.fencing, "fencing")]

  var line: String {
    let authority = Self.authorities.first { $0.0 == self.authority }?.1 ?? ""
    let claim = self.claim.map { "\($0.ballot) \($0.leader)" } ?? "- -"
    return "\(self.node) \(self.time.nanoseconds) \(claim) \(self.promised) \(authority) \(self.messageCount) \(self.byteCount)\n"
  }

  init(
    node: Int, time: Instant, claim: LeaderClaim?, promised: Int64, authority: WriteAuthority, messageCount: Int, byteCount: Int
  ) {
    (self.node, self.time, self.claim, self.promised, self.authority) = (node, time, claim, promised, authority)
    (self.messageCount, self.byteCount) = (messageCount, byteCount)
  }

  /// Nil if the line is none of a node's.
  init?(line: some StringProtocol) {
    let words = line.split(separator: " ")
    guard words.count == 8, let node = Int(words[0]), let time = Int64(words[1]), let promised = Int64(words[4]),
      let authority = Self.authorities.first(where: { $0.1 == words[5] })?.0, let messages = Int(words[6]), let bytes = Int(words[7])
    else { return nil }
    let claim = Int64(words[2]).flatMap { ballot in Int32(words[3]).map { LeaderClaim(ballot: ballot, leader: NodeID($0)) } }
    self.init(
      node: node, time: Instant(nanoseconds: time), claim: claim, promised: promised, authority: authority, messageCount: messages,
      byteCount: bytes)
  }
}
