import Base
import ConfigCore
import ElectionLab
import Broker
import Controller
import Metadata
import Raft
import LogCore
import Model
import Replication
import Synchronization
import VirtualWorld

/// One machine of the cluster: its disk stays, its processes come and go.
///
/// A process is the production broker on a `WorldNode`, put together as `apus start` puts it together on sockets and files.
final class SimNode: Sendable {
  enum Phase: Sendable { case starting, serving, stopping }
  /// One process, from its start to its end.
  struct Life: Sendable {
    var number: Int
    var environment: WorldNode
    var phase = Phase.starting
    var awaitsRestart: Bool = false
    var broker: Broker?
    /// Whether the disk of this life has been made to fail, so that failures of the process need no other cause.
    var hadDiskTrouble = false
  }
  private struct State: Sendable {
    var life: Life?
    var lifeCount = 0
    var latency: WorkLatency
    /// Whether bits have changed on its disk.
    var hasRotted = false
    /// Another disk has taken the place of the one that it served with last.
    var isDiskNew = false
    var isUnattended = false
    var staticConfig: StaticConfig
    /// An operator's mistake is in effect, so the node may refuse to start or run without a log directory.
    var isMistaken: Bool = false
    var isRetired: Bool = false
    var mayLoseRegistration: Bool = false
    var hasChangedDisk: Bool = false
    var sharesPrefix: Bool = false
    /// Of a shutdown under way: what to do when the process has ended.
    var onStopped: (@Sendable () -> Void)?
    var nextConnection: UInt64 = 1
    /// What an elector of its own has saved.
    var electorState: [UInt8]?
  }

  let id: NodeID
  let machine: Int
  let disk: FaultyDisk
  let logs: DiskLogReader
  let settings: NodeSettings
  let world: World
  let board: Board
  let ledger: Ledger
  let quorumCheck: QuorumCheck
  let leaseCheck: LeaseCheck
  let remoteCheck: RemoteLogCheck?
  let recoveryCheck: RecoveryCheck
  let retentionCheck: RetentionCheck
  let deletionCheck: DeletionCheck = DeletionCheck()
  private let clock: ClockError
  private let usualLatency: WorkLatency
  private let state: Mutex<State>

  init(
    _ settings: NodeSettings, seed: UInt64, world: World, board: Board, ledger: Ledger, _ quorumCheck: QuorumCheck,
    _ leaseCheck: LeaseCheck, _ remoteCheck: RemoteLogCheck? = nil
  ) {
    self.id = settings.id
    self.settings = settings
    self.world = world
    self.board = board
    self.ledger = ledger
    self.quorumCheck = quorumCheck
    self.leaseCheck = leaseCheck
    self.remoteCheck = remoteCheck
    self.recoveryCheck = RecoveryCheck(of: settings.id, settings.plan, board: board)
    self.retentionCheck = RetentionCheck(settings.plan, ledger: ledger, board: board)
    self.machine = world.addMachine()
    self.disk = FaultyDisk(seed: seed &+ UInt64(settings.id.rawValue) &* 0x9E37_79B9_7F4A_7C15)
    self.disk.setMounts(settings.plan.directories.paths)
    self.logs = DiskLogReader(self.disk, logDirectories: settings.plan.directories.paths)
    self.clock = settings.plan.clocks[Int(settings.id.rawValue) - 1]
    self.usualLatency = settings.plan.diskLatency
    self.state = Mutex(State(latency: settings.plan.diskLatency, staticConfig: Self.config(settings)))
  }

  private static func config(_ settings: NodeSettings) -> StaticConfig {
    do { return try settings.parse() } catch { fatalError("the configuration of node \(settings.id): \(error)") }
  }

  var host: String { self.settings.host }
  var life: Life? { self.state.withLock { $0.life } }
  /// The broker that serves now.
  var servingBroker: Broker? { self.state.withLock { $0.life?.phase == .serving ? $0.life?.broker : nil } }
  var subject: Trace.Subject { .node(Int(self.id.rawValue)) }

  func isCurrent(_ number: Int) -> Bool { self.state.withLock { $0.life?.number == number } }

  /// Whether that process runs, or is stopped: not so in what is left of the moment in which it ended.
  func isAlive(_ number: Int) -> Bool {
    self.state.withLock { $0.life.flatMap { $0.number == number ? $0.environment : nil } }?.isAlive == true
  }

  /// Whether the disk may be at the bottom of what goes wrong in this life.
  func hadDiskTrouble(_ number: Int) -> Bool { self.state.withLock { $0.life?.number == number && $0.life?.hadDiskTrouble == true } }

  var electorState: [UInt8]? {
    get { self.state.withLock { $0.electorState } }
    set { self.state.withLock { $0.electorState = newValue } }
  }

  /// No operator restarts the process after a disk failure.
  var isUnattended: Bool {
    get { self.state.withLock { $0.isUnattended } }
    set { self.state.withLock { $0.isUnattended = newValue } }
  }

  /// A part of the process has failed, and its operator has not restarted it yet.
  var awaitsRestart: Bool {
    get { self.state.withLock { $0.life?.awaitsRestart == true } }
    set { self.state.withLock { $0.life?.awaitsRestart = newValue } }
  }

  var hasRotted: Bool { self.state.withLock { $0.hasRotted } }
  var isDiskNew: Bool { self.state.withLock { $0.isDiskNew } }

  /// Notes what the process holds as committed, unless it has died in this moment and its memory is ahead of its disk.
  func lookAtPartitions() {
    self.retentionCheck.look(at: self)
    guard let life = self.life, life.environment.isAlive, let broker = life.broker else { return }
    let replicas = broker.partitionMeasures
    self.recoveryCheck.look(at: replicas)
    self.remoteCheck?.look(at: self, replicas)
    self.deletionCheck.look(at: self, replicas)
  }

  // MARK: - Beginning

  /// Starts a process, unless there is one.
  func begin() {
    if self.state.withLock({ $0.life != nil || $0.isRetired }) { return }
    let latency = self.state.withLock { $0.latency }
    let environment = WorldNode(
      self.machine, host: self.host, disk: self.disk, clock: self.clock, latency: latency,
      syncDelay: self.settings.plan.delays.sync(of: self.id), bucket: self.remoteCheck?.bucket ?? self.settings.plan.site?.bucket,
      in: self.world)
    environment.setWallJump(self.settings.disturbances.jump(of: self.id))
    environment.setOpeningLatency(self.settings.plan.openingLatency)
    #if APUS_MUTANTS
      environment.mutant = self.settings.mutant
    #endif
    let number = self.state.withLock { state in
      state.lifeCount += 1
      state.life = Life(number: state.lifeCount, environment: environment, hadDiskTrouble: self.disk.isInTrouble)
      return state.lifeCount
    }
    if number > 1 { NewAddressCheck.noteRestart(of: self) }
    self.board.record(.lifeBegan(number), self.subject)
    self.board.count(.start)
    // A process needs a moment before it does anything.
    _ = environment.schedule(after: .milliseconds(self.world.draw(5...60))) { self.boot(number, environment) }
  }

  private func boot(_ number: Int, _ environment: WorldNode) {
    let broker: Broker
    let (staticConfig, changeCount) = (self.state.withLock { $0.staticConfig }, self.disk.changeCount)
    do throws(BrokerStartError) {
      broker = try Broker.open(
        environment: environment, staticConfig: staticConfig, clusterID: self.settings.clusterID, isFirst: self.settings.isFirst,
        leadership: self.settings.elector.map { .appointment(commitsAlone: $0.decidesAlone) } ?? .votes,
        events: NodeEvents(node: self, life: number),
        securityAdmin: SecurityAdminSetup(keyDeriver: SimulatedLogin(), tokenSigner: SimulatedLogin()),
        addressHost: self.settings.subnet.map { SimSubnet.Host(subnet: $0, node: self, environment: environment) })
    } catch {
      if case .identity = error {
        self.board.count(.refusedStart)
        if self.disk.changeCount != changeCount { self.board.violate(.process, "node \(self.id) changed its disk and refused to start") }
      }
      return self.startFailed(error, number)
    }
    // The power may have gone in the middle of it.
    guard self.isAlive(number) else { return }
    // A slow lane would charge these unsynced writes the two syncs of a vote.
    if !self.settings.plan.delays.isSlow { broker.controller.quorum.protectCommittedLog(logDirectory: broker.config.metadataLogDirectory) }
    self.state.withLock { $0.life?.broker = broker }
    broker.start { result in
      guard self.isAlive(number) else { return }
      switch result {
      case .failure(let error): self.startFailed(error, number)
      case .success:
        self.state.withLock { state in
          if state.life?.phase == .starting { state.life?.phase = .serving }
          state.isDiskNew = false
        }
      }
    }
    // Without answers to other nodes there would be no quorum to start with.
    self.listen(broker, environment)
    if let elector = self.settings.elector {
      var host: any ElectionHost = SimElectorHost(node: self, environment: environment, broker: broker)
      elector.run(in: &host)
    }
  }

  private func listen(_ broker: Broker, _ environment: WorldNode) {
    let all =
      broker.config.listeners.map { ($0, ListenerRole.broker) } + broker.config.cluster.controllerListeners.map { ($0, .controller) }
    for (listener, role) in all {
      environment.network.listen(listener.port) { link in
        let connection = self.accept(link, listener.name, role, broker, environment)
        return { connection.receive($0) }
      }
    }
  }

  private func accept(
    _ link: WorldLink, _ listener: String, _ role: ListenerRole, _ broker: Broker, _ environment: WorldNode
  ) -> ServedConnection {
    let number = self.state.withLock { state in
      defer { state.nextConnection += 1 }
      return state.nextConnection
    }
    let client = ClientContext(connectionID: number, listener: listener, host: "client", port: Int(number % 60_000), role: role)
    return ServedConnection(client, broker, link, environment, settings: self.settings)
  }

  private func startFailed(_ error: BrokerStartError, _ number: Int) {
    guard self.isAlive(number) else { return }
    self.board.count(.failedStart)
    self.board.record(.ended("cannot start: \(error)"), self.subject)
    var isExpected: Bool = self.hadDiskTrouble(number) || self.isMistaken || Self.isUnfounded(error)
    if case .membership(.registrationLost) = error, self.mayLoseRegistration { isExpected = true }
    if !isExpected {
      self.board.violate(.process, "node \(self.id) startup failed: \(error)")
    }
    self.end(losingPower: false)
    // As whoever watches over processes does.
    self.world.after(.milliseconds(500)) { self.begin() }
  }

  /// An operator has asked to unregister this broker.
  var mayLoseRegistration: Bool {
    get { self.state.withLock { $0.mayLoseRegistration } }
    set { self.state.withLock { $0.mayLoseRegistration = newValue } }
  }

  /// Whether a node that comes up before the others may fail to start with `error`, and is to be started again.
  private static func isUnfounded(_ error: BrokerStartError) -> Bool {
    if case .membership(.registrationTimedOut) = error { return true }
    return false
  }

  // MARK: - Ending

  /// After which whoever asked a process to end kills it.
  private static var stopPatience: Duration { .seconds(20) }

  /// `kill -9`.
  func kill() {
    guard self.life != nil else { return }
    self.board.record(.ended("killed"), self.subject)
    self.end(losingPower: false)
  }

  /// - Parameter flippingBits: what was not synced and is there nevertheless may have a bit that is wrong.
  func cutPower(flippingBits: Bool = false) {
    // Also where no process runs: the disk may hold what is not on it yet.
    self.board.record(.ended("loses power"), self.subject)
    self.end(losingPower: true, flippingBits: flippingBits)
  }

  /// The process ends, and the next one finds an empty disk.
  func replaceDisk() {
    self.board.record(.ended("loses its disk"), self.subject)
    self.state.withLock { $0.isDiskNew = true }
    self.end(losingPower: false)
    self.disk.replace()
    self.noteDiskChange()
  }

  /// The process ends, or all of the machine, during the `count`-th change of the disk from now. If none comes, nothing happens.
  func fail(afterChanges count: Int, losingPower: Bool, then: @escaping @Sendable () -> Void) {
    guard let life = self.life else { return }
    let number = life.number
    self.disk.failPower(afterChanges: count) {
      // The rest of what happens in this moment has no effect any more; the disk is not to be touched before it is over.
      if losingPower { self.world.cutPower(self.machine) } else { self.world.kill(self.machine) }
      self.world.after(.zero) {
        guard self.isCurrent(number) else { return }
        self.board.record(.ended(losingPower ? "loses power while it writes" : "ends while it writes"), self.subject)
        self.board.count(losingPower ? .powerAtWrite : .crashAtWrite)
        self.end(losingPower: losingPower)
        then()
      }
    }
  }

  /// It may be the only one that knows a change to be committed, and have acted on it: deleted a replica that was moved away.
  private func noteInSyncReplicas() {
    guard let image = self.life?.broker?.controller.image else { return }
    for name in self.settings.plan.topics.flatMap({ $0.partitions }) + [ChangeCheck.partition] {
      guard let topic = image.topic(name.topic), let partition = topic[name.partition] else { continue }
      self.ledger.isInSync(TopicIDPartition(topic.id, name.partition), in: partition.partitionEpoch, partition.inSyncReplicas)
    }
  }

  private func end(losingPower: Bool, flippingBits: Bool = false) {
    self.lookAtPartitions()
    self.noteInSyncReplicas()
    // Released at the end, as its end may run code.
    let (life, onStopped) = self.state.withLock { state -> (Life?, (@Sendable () -> Void)?) in
      defer { (state.life, state.onStopped) = (nil, nil) }
      return (state.life, state.onStopped)
    }
    if losingPower {
      self.world.cutPower(self.machine)
      self.disk.losePower(flippingBits: flippingBits)
    } else {
      self.world.kill(self.machine)
      self.disk.killProcess()
    }
    _ = life
    onStopped?()
  }

  /// SIGTERM. `then` runs when the process has ended, in whatever way.
  func stop(_ then: @escaping @Sendable () -> Void) {
    guard let life = self.life, life.phase != .stopping, let broker = life.broker else {
      // It has not come as far as to have anything to end.
      self.kill()
      return then()
    }
    self.board.record(.note("is told to stop"), self.subject)
    self.state.withLock { state in
      state.life?.phase = .stopping
      state.onStopped = then
    }
    self.world.after(Self.stopPatience) {
      guard self.isCurrent(life.number) else { return }
      self.board.record(.note("does not end and is killed"), self.subject)
      self.kill()
    }
    // Clients are served, and other nodes answered, until others lead.
    broker.shutDown {
      self.world.after(.milliseconds(1)) {
        guard self.isCurrent(life.number) else { return }
        life.environment.network.stopListening()
        self.board.record(.ended("stopped"), self.subject)
        self.board.count(.cleanStop)
        self.end(losingPower: false)
      }
    }
  }

  // MARK: - Operators' mistakes

  var isMistaken: Bool { self.state.withLock { $0.isMistaken } }

  /// At some time in this run, it has started with another disk than before.
  var hasChangedDisk: Bool { self.state.withLock { $0.hasChangedDisk } }

  /// Another cluster uses its prefix of the object store.
  var sharesPrefix: Bool {
    get { self.state.withLock { $0.sharesPrefix } }
    set { self.state.withLock { $0.sharesPrefix = newValue } }
  }

  /// Takes effect at the next start.
  func reconfigure(_ overrides: [String], isMistaken: Bool) {
    var settings = self.settings
    settings.overrides = overrides
    let config = Self.config(settings)
    self.state.withLock { ($0.staticConfig, $0.isMistaken, $0.isUnattended) = (config, isMistaken, isMistaken) }
  }

  /// The disk no longer holds what the node last served with.
  func noteDiskChange() {
    self.state.withLock { ($0.isDiskNew, $0.hasChangedDisk) = (true, true) }
    self.recoveryCheck.forgetAll()
    self.deletionCheck.forget()
  }

  /// Deletes a log from the disk of a stopped node. False, and no change, unless a checkpoint lets the next process notice that.
  func loseLog(of partition: TopicPartition) -> Bool {
    let home: String? = self.settings.plan.directories.paths.first { path in
      let text: String = String(decoding: self.disk.contents(of: "\(path)/\(LogDirectoryFile.highWatermarks)") ?? [], as: UTF8.self)
      return self.disk.edition(of: "\(path)/\(partition)") != nil && CheckpointText.offsets(of: text)?[partition] ?? .zero > .zero
    }
    guard self.life == nil, !self.disk.isInTrouble, let home else { return false }
    self.disk.keepPower()
    do {
      try self.disk.removeTree("\(home)/\(partition)")
      try self.disk.syncDirectory(home)
    } catch { self.board.violate(.process, "the operator's disk operation failed: \(error)") }
    self.board.record(.fault("loses its log of \(partition)"), self.subject)
    self.state.withLock { $0.hasChangedDisk = true }
    return true
  }

  /// Another machine with this node's ID and an empty disk.
  func makeTwin() -> SimNode {
    var settings = self.settings
    settings.otherHost = "twin-\(self.board.coverage[.start])"
    let twin = SimNode(
      settings, seed: 0, world: self.world, board: self.board, ledger: self.ledger, self.quorumCheck, self.leaseCheck, self.remoteCheck)
    twin.reconfigure([], isMistaken: true)
    twin.noteDiskChange()
    return twin
  }

  /// Undoes `retire`.
  func revive() {
    self.state.withLock { $0.isRetired = false }
    self.begin()
  }

  /// Ends the process, and no other one starts.
  func retire() {
    self.state.withLock { $0.isRetired = true }
    self.kill()
  }

  /// The log directory whose `meta.properties` has this ID.
  func path(ofDirectory id: KafkaUUID) -> String? {
    let line = Array("directory.id=\(id)".utf8)
    return self.settings.plan.directories.paths.first { path in
      let properties = self.disk.contents(of: "\(path)/meta.properties") ?? []
      return properties.split(separator: UInt8(ascii: "\n")).contains { $0.starts(with: line) }
    }
  }

  // MARK: - Trouble that passes

  func pause() { self.world.pause(self.machine) }
  func resume() { self.world.resume(self.machine) }

  func setDiskLatency(_ latency: WorkLatency?) {
    let environment = self.state.withLock { state in
      state.latency = latency ?? self.usualLatency
      return state.life?.environment
    }
    environment?.setLatency(latency ?? self.usualLatency)
  }

  /// Leaves room for so many bytes more; nil: for as many as anybody wants.
  func setDiskRoom(_ byteCount: Int?) {
    if byteCount != nil { self.state.withLock { $0.life?.hadDiskTrouble = true } }
    self.disk.setCapacity(byteCount.map { self.disk.usedByteCount + $0 } ?? .max)
  }

  /// Changes one bit of a sealed segment of what clients write, if there is one, and one of `brokers` has its records too: with
  /// `min.insync.replicas=1` they may be only here, and then nothing is promised.
  func rot(_ choice: UInt64, among brokers: [SimNode]) {
    let paths = self.settings.plan.directories.paths
    let data = paths[Int(choice >> 8 % UInt64(paths.count))]
    let files = self.disk.names(in: data).sorted().filter { !$0.hasPrefix("_") }.flatMap { directory in
      self.disk.names(in: data + "/" + directory).sorted().filter { $0.hasSuffix(".log.zst") }.map { data + "/" + directory + "/" + $0 }
    }
    guard !files.isEmpty else { return }
    let path = files[Int(choice % UInt64(files.count))]
    // Checks go on with what was there.
    let directory: String = String(path.split(separator: "/")[1])
    if directory.hasSuffix("-future"), let dot = directory.lastIndex(of: "."),
      let partition = LogFileName.partition(ofDirectory: String(directory[..<dot]))
    {
      for isDurable in [true, false] { _ = self.logs.read(partition, durable: isDurable) }
    } else if let partition = LogFileName.partition(ofDirectory: directory) {
      for isDurable in [true, false] { _ = self.logs.read(partition, durable: isDurable) }
      guard let last = self.logs.lastBatch(readAt: path),
        brokers.contains(where: { $0 !== self && $0.logs.read(partition, durable: true).batches.contains(last) })
      else { return }
    }
    guard let byteCount = self.disk.contents(of: path)?.count, byteCount > 0 else { return }
    self.state.withLock { $0.hasRotted = true }
    self.board.count(.rot)
    self.disk.corrupt(path, at: Int(choice >> 16 % UInt64(byteCount)), flipping: 1 << UInt8(choice >> 40 % 8))
  }

  func failLogDirectory(_ path: String) {
    self.board.record(.fault("log directory \(path) fails"), self.subject)
    self.state.withLock { $0.life?.hadDiskTrouble = true }
    self.disk.setFailedMount(path)
  }

  func inject(_ fault: DiskFault) {
    self.state.withLock { $0.life?.hadDiskTrouble = true }
    self.disk.inject(fault)
  }
}
