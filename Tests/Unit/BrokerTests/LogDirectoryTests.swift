@testable import Broker
import Controller
import Environment
import LogCore
import Metadata
import Model
import Storage
import Synchronization
import Testing
import VirtualWorld
import Wire

/// Brokers with several `log.dirs` (KIP-112, KIP-858).
@Suite("Several log directories")
struct LogDirectoryTests {
  private static let settings = ["log.dirs": "/one,/two,/three"]

  private func places(_ node: TestNode) throws -> [String: [Int32]] {
    let response = try node.ask(DescribeLogDirsRequest(topics: nil))
    return Dictionary(
      uniqueKeysWithValues: response.results.map { directory in
        (directory.logDir, directory.errorCode == .none ? directory.topics.flatMap { $0.partitions.map(\.partitionIndex) }.sorted() : [-1])
      })
  }

  private func produceAll(_ node: TestNode, _ value: String) throws -> [ErrorCode] {
    try (0..<6).map { try node.produce("t", partition: $0, [value]).errorCode }
  }

  @Test("New partitions go where the fewest are, and are found there again")
  func spread() throws {
    let node = try TestNode(settings: Self.settings)
    try node.createTopic("t", partitions: 6)
    #expect(try self.produceAll(node, "a") == Array(repeating: .none, count: 6))
    let places = try self.places(node)
    #expect(places.values.map(\.count) == [2, 2, 2] && Set(places.values.flatMap { $0 }) == Set(0..<6))
    let next = try node.restarted(settings: Self.settings)
    #expect(try self.places(next) == places)
    #expect(try (0..<6).map { try next.consume("t", partition: $0) } == Array(repeating: ["a"], count: 6))
    next.environment.advance(by: .seconds(1))
    // The controller knows which is where.
    let image = next.broker.controller.image
    let known = image.topic("t")!.partitions.map { $0.directory(of: NodeID(1)) }
    #expect(Set(known).count == 3 && !known.contains(.zero))
  }

  @Test("A directory that fails takes its partitions with it, and no others")
  func failure() throws {
    let node = try TestNode(settings: Self.settings)
    try node.createTopic("t", partitions: 6)
    #expect(try self.produceAll(node, "a") == Array(repeating: .none, count: 6))
    let lost = try #require(try self.places(node)["/two"])
    node.disk.inject(DiskFault(.sync, .io, pathSuffix: "/two/t-\(lost[0])/00000000000000000000.log"))
    _ = try node.produce("t", partition: lost[0], ["b"])
    node.environment.advance(by: .seconds(1))
    let after = try self.produceAll(node, "c")
    for partition in 0..<6 {
      #expect((after[partition] == .none) == !lost.contains(Int32(partition)), "partition \(partition): \(after[partition])")
    }
    #expect(try self.places(node)["/two"] == [-1])
    // What was acknowledged before is there after a restart.
    let next = try node.killedAndRestarted(settings: Self.settings)
    for partition in lost { #expect(try next.consume("t", partition: partition).first == "a") }
  }

  @Test("A directory that cannot be opened is done without, and what lies in it is not begun anew elsewhere")
  func missing() throws {
    let node = try TestNode(settings: Self.settings)
    try node.createTopic("t", partitions: 6)
    #expect(try self.produceAll(node, "a") == Array(repeating: .none, count: 6))
    node.environment.advance(by: .seconds(1))
    let lost = try #require(try self.places(node)["/three"])
    try node.stop()
    node.disk.inject(DiskFault(.open, .io, pathSuffix: "/three/.lock"))
    let next = try TestNode(disk: node.disk, seed: 2, settings: Self.settings, at: node.environment.wallClock())
    let after = try self.produceAll(next, "b")
    for partition in 0..<6 { #expect((after[partition] == .none) == !lost.contains(Int32(partition))) }
    #expect(try self.places(next)["/three"] == [-1])
    let last = try next.restarted(settings: Self.settings)
    #expect(try self.produceAll(last, "c") == Array(repeating: .none, count: 6))
    for partition in 0..<6 {
      #expect(try last.consume("t", partition: Int32(partition)) == (lost.contains(Int32(partition)) ? ["a", "c"] : ["a", "b", "c"]))
    }
  }

  @Test("The metadata log can have a directory of its own, which takes no partitions")
  func metadataApart() throws {
    let settings = ["log.dirs": "/one,/two", "metadata.log.dir": "/metadata"]
    let node = try TestNode(settings: settings)
    try node.createTopic("t", partitions: 6)
    #expect(try self.produceAll(node, "a") == Array(repeating: .none, count: 6))
    let places = try self.places(node)
    #expect(places.mapValues(\.count) == ["/one": 3, "/two": 3])
    let restarted = try node.killedAndRestarted(settings: settings)
    #expect(try self.places(restarted) == places)
    // Without a directory for partitions there is nothing to serve.
    try restarted.stop()
    for path in ["/one", "/two"] { node.disk.inject(DiskFault(.open, .io, pathSuffix: "\(path)/.lock")) }
    #expect(throws: BrokerStartError.self) { try TestNode(disk: node.disk, seed: 2, settings: settings) }
  }

  /// Seed 9279745: after a crash the broker was not trusted to have what it had counted, and the only other replica had lost its disk.
  @Test("The note that a broker syncs all it counts is written as soon as it can be, and its failure told once")
  func syncedNote() throws {
    let node = try TestNode(settings: Self.settings)
    try node.stop()
    for _ in 0..<3 { node.disk.inject(DiskFault(.rename, .io, pathSuffix: "/two/.apus_synced.tmp")) }
    let next = try TestNode(disk: node.disk, seed: 2, settings: Self.settings, at: node.environment.wallClock())
    next.environment.advance(by: .seconds(1))
    #expect(next.events.all.count { if case .checkpointFailed = $0 { true } else { false } } == 1)
    let last = try next.killedAndRestarted(losingPower: true, settings: Self.settings)
    #expect(last.broker.directories.syncedEpoch == next.broker.brokerEpoch && next.broker.brokerEpoch != node.broker.brokerEpoch)
  }

  @Test("Many logs are synced together where that is quicker, and few never")
  func pace() {
    var pace = SyncPace()
    #expect(!pace.isQuickerTogether(SyncPace.togetherMin - 1) && pace.isQuickerTogether(SyncPace.togetherMin))
    pace.note(.milliseconds(100), count: 50, wasTogether: true)
    #expect(!pace.isQuickerTogether(50), "to know how long the other way takes")
    pace.note(.milliseconds(50), count: 50, wasTogether: false)
    #expect(!pace.isQuickerTogether(50) && pace.isQuickerTogether(200))
    // What is slow for a while is tried again.
    var rounds = 0
    while !pace.isQuickerTogether(50), rounds < 100 {
      pace.note(.milliseconds(50), count: 50, wasTogether: false)
      rounds += 1
    }
    #expect(rounds > 5 && rounds < 100)
    pace.note(.milliseconds(1_000), count: 50, wasTogether: true)
    #expect(!pace.isQuickerTogether(50))
  }

  @Test("Logs are synced concurrently while the disk is slow, and with syncfs if there are too many for one round")
  func concurrentPace() {
    var pace = SyncPace()
    pace.note(.milliseconds(12), count: 20, wasTogether: true)
    func sync(_ took: Duration, times: Int = 1) -> Int {
      for _ in 0..<times {
        pace.noteSync(took)
        pace.note(took, count: 1, wasTogether: false)
      }
      return pace.width
    }
    #expect(sync(.milliseconds(5)) == 32)
    #expect(!pace.isQuickerTogether(32) && pace.isQuickerTogether(33))
    #expect(sync(.microseconds(200)) == 1)
    #expect(sync(.milliseconds(50), times: 10) == 1, "a short stall changes nothing")
    #expect(sync(.milliseconds(5), times: 50) == 32)
  }

  /// Found by reading: the directory was said to have failed, and a broker without another ended.
  @Test("A flush that a deletion overtakes says nothing of the disk")
  func overtakenFlush() throws {
    let node = try TestNode()
    try node.createTopic("t")
    let partition = try node.broker.catalog.partition(.name("t"), PartitionID(0)).get()
    // What is written is flushed at once, but for a new name in the log's directory.
    node.disk.inject(DiskFault(.syncDirectory, .tooManyOpenFiles, pathSuffix: "/t-0"))
    let produced = node.send(produceRequest("t", try batch(["a"])), version: 12)
    let ticket = try #require(PartitionFlusher(partition).beginFlush(sealedOnly: false))
    #expect(try node.ask(DeleteTopicsRequest(topics: [.init(name: "t")])).responses[0].errorCode == .none)
    PartitionFlusher(partition).endFlush(ticket, sealedOnly: false, synced: nil)
    #expect(produced.isAnswered && !partition.surroundings.directory.health.hasFailed)
    try node.createTopic("u")
    #expect(try node.produce("u", ["b"]).errorCode == .none)
  }

  /// A node with a record in a partition that is about to move from `/one` to `/two`.
  private func moving(_ prepare: (TestNode, _ directory: String) -> Void) throws -> (node: TestNode, partition: Int32) {
    let node = try TestNode(settings: Self.settings)
    try node.createTopic("t", partitions: 3)
    let partition = try #require(try self.places(node)["/one"]?.first)
    #expect(try node.produce("t", partition: partition, ["a"]).errorCode == .none)
    prepare(node, "/one/t-\(partition)")
    let request = AlterReplicaLogDirsRequest(dirs: [.init(path: "/two", topics: [.init(name: "t", partitions: [partition])])])
    #expect(try node.ask(request).results[0].partitions.map(\.errorCode) == [.none])
    node.environment.advance(by: .seconds(4))
    return (node, partition)
  }

  @Test("A replica whose log cannot be closed for its move, or taken away, stays where it is and goes on", arguments: [true, false])
  func failedMove(closes: Bool) throws {
    let (node, partition) = try self.moving { node, directory in
      node.disk.inject(
        closes
          ? DiskFault(.rename, .noSpace, pathSuffix: directory)
          : DiskFault(.open, .noSpace, pathSuffix: directory + "/leader-epoch-checkpoint.tmp"))
    }
    #expect(node.events.all.contains { if case .backgroundWorkFailed = $0 { true } else { false } })
    #expect(try self.places(node)["/one"]?.contains(partition) == true)
    #expect(!node.disk.names(in: "/two").contains { $0.hasPrefix("t-\(partition)") })
    #expect(try node.produce("t", partition: partition, ["c"]).errorCode == .none)
    #expect(try node.consume("t", partition: partition) == ["a", "c"])
  }

  @Test("A moved replica takes no record while a loss of power could bring its old log back", arguments: [LossMode.all, .none])
  func unsyncedMove(loss: LossMode) throws {
    let (node, partition) = try self.moving { node, _ in
      // The removal of the log's checkpoints syncs the directory too.
      for _ in 0..<2 { node.disk.inject(DiskFault(.syncDirectory, .io, pathSuffix: "/one")) }
    }
    try #require(node.disk.names(in: "/two").contains("t-\(partition)"))
    #expect(try node.produce("t", partition: partition, ["b"]).errorCode != .none)
    node.disk.losePower(modes: [loss])
    let next = try TestNode(disk: node.disk, seed: 2, settings: Self.settings, at: node.environment.wallClock())
    next.environment.advance(by: .seconds(4))
    #expect(try next.consume("t", partition: partition) == ["a"])
  }

  /// Of two, a start may take the old one until the controller has heard where the new one is.
  @Test("A partition is made where an earlier one of its name could not be deleted, not beside it")
  func leftover() throws {
    let node = try TestNode(settings: Self.settings)
    func homes() -> [String] { ["/one", "/two", "/three"].filter { node.disk.names(in: $0).contains("t-0") } }
    try node.createTopic("t")
    let before = homes()
    node.disk.inject(DiskFault(.rename, .tooManyOpenFiles, pathSuffix: "/t-0"))
    _ = try node.ask(DeleteTopicsRequest(topics: [.init(name: "t")]))
    try #require(homes() == before)
    // So that another directory has the fewest.
    try node.createTopic("other")
    try node.createTopic("t")
    #expect(homes() == before)
    #expect(try node.produce("t", ["a"]).errorCode == .none)
  }

  private func assign(_ replicas: [Int32], in cluster: TestCluster) throws {
    var change = PartitionChange()
    change.assignedReplicas = replicas.map { NodeID($0) }
    change.directories = replicas.map { _ in .zero }
    change.inSyncReplicas = [NodeID(1)]
    change.leader = NodeID(1)
    try cluster.commit([.partitionChange(TopicIDPartition(TestCluster.topicID(), PartitionID(0)), change)])
  }

  @Test("A replica that comes back goes on with the log that could not be deleted")
  func awayAndBack() throws {
    let cluster = try TestCluster([[:], Self.settings])
    try cluster.createTopic(replicas: [1, 2])
    #expect(try cluster.produce(["a"])?.errorCode == ErrorCode.none)
    for _ in 0..<10 { cluster.disk(2).inject(DiskFault(.rename, .io, pathSuffix: "/t-0")) }
    try self.assign([1], in: cluster)
    // So that another directory has the fewest.
    try cluster.createTopic("other", number: 2, replicas: [1, 2])
    try self.assign([1, 2], in: cluster)
    cluster.run(.seconds(3))
    #expect(["/one", "/two", "/three"].filter { cluster.disk(2).names(in: $0).contains("t-0") } == ["/one"])
    #expect(cluster.inSync == [1, 2])
  }

  @Test("A log is not made beside one of its own topic that cannot be renamed, but beside another topic's", arguments: [true, false])
  func madeBeside(isOwn: Bool) throws {
    let cluster = try TestCluster([[:], Self.settings])
    let disk = cluster.disk(2)
    try disk.createDirectory("/three/t-0")
    let owner = "version: 0\ntopic_id: \(TestCluster.topicID(isOwn ? 1 : 9))"
    try SmallFile.replace("/three/t-0/partition.metadata", with: owner, on: disk)
    disk.inject(DiskFault(.rename, .tooManyOpenFiles, pathSuffix: "/three/t-0"))
    try cluster.createTopic(replicas: [1, 2])
    #expect(disk.names(in: "/one").contains("t-0") == !isOwn)
    cluster.run(.seconds(2))
    #expect(disk.names(in: "/one").contains("t-0") && disk.names(in: "/three").contains("t-0") == !isOwn)
  }

  /// A stopped node with a record in a partition in `/two`, as the controller knows, and an empty log of that partition in `twin`.
  private func withTwin(in twin: String) throws -> (node: TestNode, partition: Int32) {
    let node = try TestNode(settings: Self.settings)
    try node.createTopic("t", partitions: 3)
    let partition = try #require(try self.places(node)["/two"]?.first)
    #expect(try node.produce("t", partition: partition, ["a"]).errorCode == .none)
    node.environment.advance(by: .seconds(1))
    try node.stop()
    let owner = try #require(node.disk.contents(of: "/two/t-\(partition)/partition.metadata"))
    try node.disk.createDirectory("\(twin)/t-\(partition)")
    try SmallFile.replace("\(twin)/t-\(partition)/partition.metadata", with: String(decoding: owner, as: UTF8.self), on: node.disk)
    return (node, partition)
  }

  @Test("Of two logs a start takes the one the controller knows of, though it cannot read it", arguments: ["/one", "/three"], 1...3)
  func unreadableLog(twin: String, failureCount: Int) throws {
    let (node, partition) = try self.withTwin(in: twin)
    let fault = DiskFault(.open, .tooManyOpenFiles, pathSuffix: "/two/t-\(partition)/partition.metadata")
    for _ in 0..<failureCount { node.disk.inject(fault) }
    let next = try TestNode(disk: node.disk, seed: 2, settings: Self.settings, at: node.environment.wallClock())
    next.environment.advance(by: .seconds(8))
    #expect(try next.consume("t", partition: partition) == ["a"])
    #expect(!next.disk.names(in: twin).contains("t-\(partition)"))
  }

  @Test("A twin that cannot be read or renamed is no hindrance", arguments: ["/one", "/three"], [DiskFault.Operation.open, .rename])
  func brokenTwin(twin: String, operation: DiskFault.Operation) throws {
    let (node, partition) = try self.withTwin(in: twin)
    let path = "\(twin)/t-\(partition)" + (operation == .open ? "/partition.metadata" : "")
    for _ in 0..<10 { node.disk.inject(DiskFault(operation, .io, pathSuffix: path)) }
    let next = try TestNode(disk: node.disk, seed: 2, settings: Self.settings, at: node.environment.wallClock())
    #expect(try next.consume("t", partition: partition) == ["a"])
  }

  @Test("A twin does not take the place of a log whose directory is missing")
  func twinOfMissing() throws {
    let (node, partition) = try self.withTwin(in: "/one")
    node.disk.inject(DiskFault(.open, .io, pathSuffix: "/two/.lock"))
    let next = try TestNode(disk: node.disk, seed: 2, settings: Self.settings, at: node.environment.wallClock())
    #expect(try next.produce("t", partition: partition, ["b"]).errorCode != .none)
    next.environment.advance(by: .seconds(2))
    #expect(try next.restarted(settings: Self.settings).consume("t", partition: partition) == ["a"])
  }

  @Test("A replica moves only once a twin has gone that the start could not set aside", arguments: [true, false])
  func twinAndMove(goes: Bool) throws {
    let (node, partition) = try self.withTwin(in: "/one")
    // A start tries twice.
    for _ in 0..<(goes ? 2 : 10) { node.disk.inject(DiskFault(.rename, .io, pathSuffix: "/one/t-\(partition)")) }
    let next = try TestNode(disk: node.disk, seed: 2, settings: Self.settings, at: node.environment.wallClock())
    func homes() -> [String] { ["/one", "/two", "/three"].filter { next.disk.names(in: $0).contains("t-\(partition)") } }
    try #require(homes() == ["/one", "/two"])
    _ = try next.ask(AlterReplicaLogDirsRequest(dirs: [.init(path: "/three", topics: [.init(name: "t", partitions: [partition])])]))
    next.environment.advance(by: .seconds(4))
    #expect(homes() == (goes ? ["/three"] : ["/one", "/two"]))
    #expect(try next.consume("t", partition: partition) == ["a"])
  }

  @Test("A deletion is on its disk before the partition is made in another directory, unless that disk is broken", arguments: [true, false])
  func deletionIsDurable(isBroken: Bool) throws {
    let cluster = try TestCluster([[:], Self.settings])
    let disk = cluster.disk(2)
    try cluster.createTopic(replicas: [1, 2])
    #expect(try cluster.produce(["a"])?.errorCode == ErrorCode.none)
    try self.assign([1], in: cluster)
    try cluster.createTopic("other", number: 2, replicas: [1, 2])
    try #require(disk.durableContents(of: "/one/t-0/partition.metadata") != nil)
    if isBroken { disk.inject(DiskFault(.syncDirectory, .io, pathSuffix: "/one")) }
    try self.assign([1, 2], in: cluster)
    #expect(disk.names(in: "/two").contains("t-0"))
    #expect(isBroken || disk.durableContents(of: "/one/t-0/partition.metadata") == nil)
  }

  @Test("What lies in the place of a replica that moves is set aside")
  func moveOntoLeftover() throws {
    let (node, partition) = try self.moving { node, directory in
      let place = "/two" + directory.dropFirst("/one".count)
      #expect(throws: Never.self) {
        try node.disk.createDirectory(place)
        _ = try node.disk.open(place + "/00000000000000000000.log", .create)
      }
    }
    #expect(try self.places(node)["/two"]?.contains(partition) == true)
    #expect(node.disk.names(in: "/two").count { $0.hasSuffix("-stray") } == 1)
    #expect(try node.consume("t", partition: partition) == ["a"])
  }

  /// Until the controller has heard of the move, a start would take the old log for the true one.
  @Test("No loss of power brings back the old log of a replica that has moved")
  func oldLogIsGone() throws {
    let survivors = Mutex<[Bool]>([])
    _ = try self.moving { node, directory in
      let (disk, path) = (node.disk, directory + "/partition.metadata")
      #expect(disk.durableContents(of: path) != nil)
      node.events.onRecord { event in
        if case .replicaMoved = event { survivors.withLock { $0.append(disk.durableContents(of: path) != nil) } }
      }
    }
    #expect(survivors.withLock { $0 } == [false])
  }

  @Test("A replica moves to another directory while it is written to, and is nowhere else afterwards")
  func move() throws {
    let node = try TestNode(settings: Self.settings)
    try node.createTopic("t", partitions: 6, configs: ["segment.bytes": "500"])
    for round in 0..<20 { #expect(try self.produceAll(node, "\(round) " + String(repeating: "x", count: 100)).allSatisfy { $0 == .none }) }
    let before = try self.places(node)
    let partition = try #require(before["/one"]?.first)
    let expected = try node.consume("t", partition: partition)

    func alter(_ path: String, _ partitions: [Int32]) throws -> [ErrorCode] {
      let request = AlterReplicaLogDirsRequest(dirs: [.init(path: path, topics: [.init(name: "t", partitions: partitions)])])
      return try node.ask(request).results[0].partitions.map(\.errorCode)
    }
    #expect(try alter("/four", [partition]) == [.logDirNotFound])
    #expect(try alter("/two", [partition, 77]) == [.none, .unknownTopicOrPartition])
    var sent: [String] = []
    for round in 0..<50 {
      if try node.produce("t", partition: partition, ["late \(round)"]).errorCode == .none { sent.append("late \(round)") }
      node.environment.advance(by: .milliseconds(50))
    }
    node.environment.advance(by: .seconds(3))
    #expect(try node.produce("t", partition: partition, ["last"]).errorCode == .none)
    #expect(sent.count > 20)
    #expect(try node.consume("t", partition: partition) == expected + sent + ["last"])
    let after = try self.places(node)
    #expect(after["/two"] == (before["/two"]! + [partition]).sorted() && after["/one"] == before["/one"]!.filter { $0 != partition })
    let next = try node.killedAndRestarted(losingPower: true, settings: Self.settings)
    #expect(try self.places(next) == after)
    #expect(try next.consume("t", partition: partition) == expected + sent + ["last"])
  }
}
