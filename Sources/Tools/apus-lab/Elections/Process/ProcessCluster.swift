import Base
import CommandSupport
import ElectionLab
import Foundation
import Model

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Nodes that are processes of this machine and talk TCP, killed and stopped by real signals. Wires are cut, and messages lost and delayed,
/// by the nodes themselves.
struct ProcessCluster: ElectionCluster {
  private struct Node {
    var process: Foundation.Process?
    var input: FileHandle?
    var condition = NodeCondition.off
    /// Of this life of the process, as it last told.
    var messageCount = 0
    var byteCount = 0
    /// Its machine is dark: the others are to hear nothing of the end of its connections.
    var isSilenced = false
  }

  let memberCount: Int
  var observer: LabObserver
  var network: LabNetwork
  private(set) var now = ElectionClock.now
  private var nodes: [Node]
  private let output = Pipe()
  private var rest: [UInt8] = []
  private let arguments: [String]
  private let directory: URL
  private let ports: [Int]
  private var problem: String?
  private var syncDelay = Duration.zero

  /// Plays one scenario on new processes.
  static func run(_ contender: Contender, _ scenario: Scenario, _ settings: LabSettings, seed: UInt64) throws -> LabResult {
    var generator = SeededGenerator(seed: seed)
    let members = settings.drawRanks(using: &generator)
    var cluster = try ProcessCluster(contender, settings, members: members, seed: generator.next())
    defer { cluster.end() }
    let result = cluster.play(scenario, unit: settings.silenceTimeout, using: &generator)
    if let problem = cluster.problem { throw CommandFailure(problem) }
    return result
  }

  private init(_ contender: Contender, _ settings: LabSettings, members: [NodeID], seed: UInt64) throws {
    let count = settings.memberCount + contender.helperCount
    self.memberCount = settings.memberCount
    self.observer = LabObserver(memberCount: settings.memberCount, keepsStory: false)
    self.network = LabNetwork(nodeCount: count, seed: seed)
    self.nodes = Array(repeating: Node(), count: count)
    self.directory = FileManager.default.temporaryDirectory.appending(path: "apus-elections-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: self.directory, withIntermediateDirectories: true)
    self.ports = try FreePorts.find(count)
    func argument(_ duration: Duration) -> String { "\(duration.wholeNanoseconds / 1000)us" }
    self.arguments = [
      "elections", "node", "--algorithm", contender.name, "--members", members.map { "\($0)" }.joined(separator: ","),
      "--ports", self.ports.map { "\($0)" }.joined(separator: ","), "--heartbeat", argument(settings.heartbeatInterval),
      "--silence", argument(settings.silenceTimeout), "--answer", argument(settings.answerTimeout),
    ]
    self.observer.advance(to: self.now)
  }

  private mutating func end() {
    for node in self.nodes.indices { self.kill(node, isSilent: false) }
    try? FileManager.default.removeItem(at: self.directory)
  }

  var nodeCount: Int { self.nodes.count }
  func condition(of node: Int) -> NodeCondition { self.nodes[node].condition }

  // MARK: - Faults

  mutating func start(_ node: Int) {
    guard self.nodes[node].condition == .dead || self.nodes[node].condition == .off else { return }
    let (process, input) = (Foundation.Process(), Pipe())
    process.executableURL = URL(filePath: SimSweep.executable)
    process.arguments = self.arguments + ["--id", "\(node + 1)", "--state", self.directory.appending(path: "\(node + 1)").path]
    process.standardInput = input
    // The handle, not the pipe: that would be closed here once the first process has it.
    process.standardOutput = self.output.fileHandleForWriting
    do { try process.run() } catch {
      self.problem = "node \(node + 1) failed to start: \(error.localizedDescription)"
      return
    }
    self.nodes[node] = Node(process: process, input: input.fileHandleForWriting, condition: .running)
    self.setSyncDelay(self.syncDelay)
    self.tellWires()
  }

  mutating func kill(_ node: Int, isSilent: Bool) {
    guard let process = self.nodes[node].process else { return }
    if isSilent {
      self.nodes[node].isSilenced = true
      self.tellWires()
      // The others have to know it before the connections end.
      self.run(until: ElectionClock.now + .milliseconds(2))
    }
    self.now = ElectionClock.now
    _ = Self.signal(process, SIGKILL)
    process.waitUntilExit()
    self.nodes[node].process = nil
    self.nodes[node].input = nil
    self.nodes[node].condition = isSilent ? .off : .dead
    self.see(node, LabObserver.Member(), at: self.now)
  }

  mutating func pause(_ node: Int) {
    guard let process = self.nodes[node].process, self.nodes[node].condition == .running else { return }
    _ = Self.signal(process, SIGSTOP)
    self.nodes[node].condition = .paused
    self.see(node, LabObserver.Member(), at: ElectionClock.now)
  }

  mutating func resume(_ node: Int) {
    guard let process = self.nodes[node].process, self.nodes[node].condition == .paused else { return }
    self.nodes[node].condition = .running
    _ = Self.signal(process, SIGCONT)
    self.tell(node, "count")
  }

  private static func signal(_ process: Foundation.Process, _ number: CInt) -> CInt {
    #if canImport(Glibc)
      Glibc.kill(process.processIdentifier, number)
    #elseif canImport(Musl)
      Musl.kill(process.processIdentifier, number)
    #else
      Darwin.kill(process.processIdentifier, number)
    #endif
  }

  mutating func setDrift(_ node: Int, partsPerMillion: Int64) { self.tell(node, "drift \(partsPerMillion)") }

  mutating func setSyncDelay(_ delay: Duration) {
    self.syncDelay = delay
    for node in self.nodes.indices { self.tell(node, "disk \(delay.wholeNanoseconds)") }
  }

  mutating func wiresChanged() {
    self.tellWires()
    self.observer.advance(to: ElectionClock.now)
    self.observer.judge(self.network)
  }

  private func tell(_ node: Int, _ line: String) {
    // A process that has just died reads no more.
    try? self.nodes[node].input?.write(contentsOf: Data((line + "\n").utf8))
  }

  private func tellWires() {
    func list(_ nodes: [Int]) -> String { nodes.isEmpty ? "-" : nodes.map { "\($0 + 1)" }.joined(separator: ",") }
    for node in self.nodes.indices {
      let others = self.nodes.indices.filter { $0 != node }
      let hearsNot = others.filter { !self.network.reaches($0, node) || self.nodes[$0].isSilenced }
      self.tell(node, "cut \(list(hearsNot)) \(list(others.filter { !self.network.reaches(node, $0) }))")
      let quality = self.network.quality
      self.tell(node, "unreachable \(list(self.network.unreachable))")
      self.tell(node, "wires \(quality.lossPerMille) \(quality.tailPerMille) \(quality.tail.wholeNanoseconds)")
    }
  }

  // MARK: - Time

  mutating func run(until end: Instant) {
    _ = self.listen(until: end) { _ in false }
    self.count()
  }

  mutating func runUntilAgreed(by end: Instant) -> Bool {
    let isAgreed = self.listen(until: end) { $0.agreed != nil }
    self.count()
    return isAgreed
  }

  /// Asks how much was sent, and hears the answers.
  private mutating func count() {
    for node in self.nodes.indices where self.nodes[node].condition == .running { self.tell(node, "count") }
    _ = self.listen(until: ElectionClock.now + .milliseconds(2)) { _ in false }
  }

  private mutating func listen(until end: Instant, _ isEnough: (LabObserver) -> Bool) -> Bool {
    let descriptor = self.output.fileHandleForReading.fileDescriptor
    while true {
      if isEnough(self.observer) { return true }
      let left = end - ElectionClock.now
      self.now = min(end, ElectionClock.now)
      if left <= .zero { break }
      var wanted = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
      guard poll(&wanted, 1, CInt(min(1000, max(1, left.wholeMilliseconds)))) > 0 else { continue }
      var chunk = [UInt8](repeating: 0, count: 65536)
      let count = read(descriptor, &chunk, chunk.count)
      guard count > 0 else { continue }
      self.rest += chunk[..<count]
      while let newline = self.rest.firstIndex(of: UInt8(ascii: "\n")) {
        if let report = NodeReport(line: String(decoding: self.rest[..<newline], as: UTF8.self)) { self.take(report) }
        self.rest.removeSubrange(...newline)
      }
    }
    self.observer.advance(to: self.now)
    return false
  }

  private mutating func take(_ report: NodeReport) {
    let node = report.node
    guard self.nodes.indices.contains(node) else { return }
    self.observer.count(
      messages: report.messageCount - self.nodes[node].messageCount, bytes: report.byteCount - self.nodes[node].byteCount)
    (self.nodes[node].messageCount, self.nodes[node].byteCount) = (report.messageCount, report.byteCount)
    // Its last words may come after its death.
    guard node < self.memberCount, self.nodes[node].condition == .running else { return }
    self.see(node, LabObserver.Member(claim: report.claim, authority: report.authority, promised: report.promised), at: report.time)
  }

  private mutating func see(_ node: Int, _ member: LabObserver.Member, at time: Instant) {
    self.observer.advance(to: time)
    if node < self.memberCount { self.observer.see(node, member) }
    self.observer.judge(self.network)
  }
}

/// Ports of this machine that nobody listens at.
enum FreePorts {
  static func find(_ count: Int) throws -> [Int] {
    var sockets: [CInt] = []
    defer { for socket in sockets { close(socket) } }
    return try (0..<count).map { _ in
      #if canImport(Darwin)
        let descriptor = socket(AF_INET, SOCK_STREAM, 0)
      #else
        let descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
      #endif
      guard descriptor >= 0 else { throw CommandFailure("cannot open a socket") }
      sockets.append(descriptor)
      var address = sockaddr_in()
      address.sin_family = sa_family_t(AF_INET)
      address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
      var length = socklen_t(MemoryLayout<sockaddr_in>.size)
      let isBound = withUnsafeMutablePointer(to: &address) { pointer in
        pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
          bind(descriptor, pointer, length) == 0 && getsockname(descriptor, pointer, &length) == 0
        }
      }
      guard isBound else { throw CommandFailure("cannot bind a free port on 127.0.0.1") }
      return Int(UInt16(bigEndian: address.sin_port))
    }
  }
}
