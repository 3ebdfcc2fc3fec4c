import Base
import ConfigCore

/// One thing that `ChangeOperator` does. A number names a broker by its role when the scene began: 0 led the operator's topic, its other
/// replicas come next, and then the remaining brokers. Times are milliseconds.
enum ChangeStep: Sendable {
  case kill(Int)
  case cutPower(Int)
  case stop(Int)
  case start(Int)
  case pause(Int, Int64)
  case slowDisk(Int, Int64)
  case delayMetadata(Int, Int64)
  case jumpClock(Int, Int64)
  case setClockBack(Int, Int64)
  /// Other files take 90% of the broker's volume, or are deleted again.
  case setDiskFilled(Int, Bool)
  /// Deletes the log from a stopped broker that has left the ISR.
  case loseLog(Int)
  case giveUp(Int)
  /// Cuts the link between this broker and broker 0, or restores it.
  case setCut(Int, Bool)
  /// A config of the operator's topic. Nil deletes it.
  case set(String, String?)
  /// How the following `set` steps are sent.
  case setRoute(ConfigRoute)
  case setDefault(String, String?)
  case setOnBroker(Int, String, String?)
  /// `min.insync.replicas` of a topic that the other clients use.
  case setOthersMinimum(Int)
  /// Sets or deletes a key that has `.values` in `ChangeTable`.
  case vary
  case setEligible(Bool)
  case setMaintenance(Int, Bool)
  case setDecommission(Int, Bool)
  /// Reassigns all partitions away from the broker.
  case drain(Int)
  case reassign([Int])
  case cancelReassignment
  case electPreferred
  case unregister(Int)
  /// Up to the high watermark. The broker, if any, loses power as soon as that is acknowledged.
  case deleteRecords(thenCutPower: Int?)
  case recreateTopic
  case wait(Int64)
  /// Waits, for a few seconds at most, until the ISR has this size.
  case awaitInSync(Int)
}

/// How a config reaches the operator's topic.
enum ConfigRoute: Sendable {
  case incrementalAlterConfigs
  case alterConfigs
  /// As a cluster default, with the topic's override deleted.
  case inheritance
}

/// Sequences that change something at a moment that matters, such as a short ISR or an offline partition. A run plays them with steps
/// dropped and added at random, and amid the other faults.
enum ChangeScene {
  private static let minimum: String = Keys.topic.minInSyncReplicas.name
  private static let flush: String = Keys.topic.flushPolicy.name
  private static let cleanup: String = Keys.topic.cleanupPolicy.name
  private static let retention: String = Keys.topic.retentionMs.name
  private static let unclean: String = Keys.topic.uncleanLeaderElectionEnable.name
  private static let timestampType: String = Keys.topic.messageTimestampType.name
  private static let fromArrival: String = Keys.topic.retentionFromArrival.name

  /// Leaves broker 0 in the ISR, and broker 1 in the ELR.
  private static let shrink: [ChangeStep] = [.set(minimum, "2"), .kill(2), .awaitInSync(2), .wait(300), .kill(1), .awaitInSync(1)]
  private static let unsynced: [ChangeStep] = [.set(flush, "os"), .wait(800)]

  static let all: [[ChangeStep]] =
    Self.ofReplication + Self.ofElections + Self.ofDeletion + Self.ofAssignment + [Self.deletionAndPowerLoss] + Self.ofAge + Self.ofRemoval
    + [Self.openMove]

  private static let ofReplication: [[ChangeStep]] = [
    [
      .set(minimum, "2"), .setCut(2, true), .awaitInSync(2), .kill(1), .awaitInSync(1), .wait(200), .delayMetadata(0, 2_500),
      .set(minimum, "3"), .wait(100), .setCut(2, false), .wait(2_000), .kill(0), .kill(2), .start(1), .wait(1_000),
    ],
    shrink + [.delayMetadata(0, 500), .setMaintenance(0, true), .start(1), .set(minimum, "1"), .wait(1_500)],
    unsynced + [.delayMetadata(1, 3_000), .set(flush, "fsync"), .wait(1_500), .kill(0), .cutPower(1), .start(1), .wait(1_000)],
    [.set(flush, nil), .setOnBroker(1, flush, "os"), .wait(1_500), .cutPower(1), .cutPower(0), .start(1), .wait(1_000)],
    [.delayMetadata(1, 9_000), .vary, .wait(3_000), .vary, .wait(3_000), .kill(0), .wait(1_000)],
  ]

  private static let ofElections: [[ChangeStep]] = [
    unsynced + [
      .set(minimum, "2"), .kill(2), .awaitInSync(2), .wait(600), .cutPower(1), .awaitInSync(1), .set(flush, "fsync"), .wait(300), .stop(0),
      .wait(500), .start(1), .start(2), .wait(2_000),
    ],
    unsynced + [.kill(1), .kill(2), .cutPower(0), .wait(1_200), .start(1), .start(2), .wait(300), .start(0), .wait(2_000)],
    [.setEligible(false), .set(minimum, "1")] + unsynced + [
      .stop(1), .stop(2), .awaitInSync(1), .cutPower(0), .wait(1_000), .start(1), .start(2), .wait(500), .start(0), .wait(2_000),
    ],
    shrink + [.kill(0), .awaitInSync(0), .setEligible(false), .wait(300), .start(1), .wait(300), .setEligible(true), .wait(1_500)],
    [.set(minimum, "1"), .stop(2), .stop(1), .awaitInSync(1), .cutPower(0), .awaitInSync(0), .unregister(0), .wait(300), .start(0)],
  ]

  private static let ofDeletion: [[ChangeStep]] = [
    [
      .wait(1_500), .slowDisk(0, 3_000), .slowDisk(1, 3_000), .slowDisk(2, 3_000), .set(cleanup, "compact"), .wait(1_500),
      .set(cleanup, "delete"), .wait(2_000),
    ],
    [.set(retention, "3000"), .wait(300), .delayMetadata(1, 5_000), .set(retention, "-1"), .wait(4_500), .stop(0), .wait(1_000)],
    [.set(retention, "2000"), .wait(300), .delayMetadata(0, 5_000), .set(retention, "-1"), .wait(4_500)],
    [.set(retention, "1800000"), .wait(300), .jumpClock(0, 1_500), .wait(1_500), .stop(0), .wait(1_000)],
    [
      .set(cleanup, "compact"), .set(Keys.topic.deleteRetentionMs.name, "0"), .wait(500), .kill(2), .reassign([0, 1, 3]), .wait(6_000),
      .reassign([2, 0, 1]), .start(2), .wait(2_000),
    ],
    shrink + [.deleteRecords(thenCutPower: nil), .wait(700), .kill(0), .start(1), .start(2), .wait(2_000)],
    [.kill(2), .awaitInSync(2), .slowDisk(1, 1_500), .deleteRecords(thenCutPower: 1), .wait(1_000), .kill(0), .start(1), .wait(1_000)],
  ]

  private static let ofAssignment: [[ChangeStep]] = [
    [.set(minimum, "2"), .reassign([0, 1]), .wait(500), .kill(1), .kill(2), .wait(300), .reassign([0, 3, 2]), .wait(3_000)],
    [
      .set(unclean, "true"), .reassign([0, 1]), .wait(500), .kill(1), .setCut(3, true), .wait(300), .reassign([0, 3]), .wait(500), .kill(0),
      .wait(2_000),
    ],
    [.delayMetadata(0, 1_500), .recreateTopic, .wait(2_500)],
  ]

  /// A replica that missed a deletion has the longest log.
  private static let deletionAndPowerLoss: [ChangeStep] =
    unsynced + [
      .set(minimum, "2"), .wait(600), .stop(2), .awaitInSync(2), .deleteRecords(thenCutPower: nil), .wait(200), .cutPower(1), .cutPower(0),
      .wait(1_000), .start(2), .start(1), .start(0), .wait(2_000),
    ]

  /// A young segment shields those behind it from retention, so each deletes the records from before its change.
  private static let ofAge: [[ChangeStep]] = [
    [
      .set(timestampType, "LogAppendTime"), .set(retention, "1800000"), .wait(300), .setClockBack(0, 2_500), .wait(1_500),
      .deleteRecords(thenCutPower: nil), .wait(1_800), .stop(0), .wait(1_000),
    ],
    [
      .set(fromArrival, "true"), .set(retention, "1800000"), .wait(1_500), .deleteRecords(thenCutPower: nil), .wait(800), .kill(0),
      .wait(1_500), .start(0), .wait(1_000),
    ],
  ]

  private static let ofRemoval: [[ChangeStep]] = [
    [
      .setDecommission(1, true), .wait(100), .drain(1), .kill(0), .wait(1_500), .start(0), .drain(1), .wait(1_500), .stop(1), .wait(500),
      .unregister(1), .wait(500),
    ],
    [
      .setDefault(Keys.repair.delayMs.name, "300"), .setCut(3, true), .setDiskFilled(1, true), .wait(2_200), .kill(2), .setCut(3, false),
      .wait(1_000), .cutPower(0), .wait(1_000),
    ],
    [.wait(2_000)] + shrink + [
      .loseLog(1), .kill(0), .wait(300), .start(1), .wait(1_200), .giveUp(1), .wait(1_000), .start(0), .wait(1_000),
    ],
  ]

  /// The move cannot complete, because a replica that stays is down. Its source and its target then crash.
  private static let openMove: [ChangeStep] =
    unsynced + [
      .set(minimum, "2"), .reassign([0, 1]), .wait(500), .kill(1), .awaitInSync(1), .reassign([3, 1]), .wait(1_000), .kill(0), .wait(300),
      .start(0), .wait(700), .cutPower(3), .wait(300), .start(3), .start(1), .wait(1_500),
    ]

  /// How many numbers `draw` is called with.
  static var drawCount: Int { Self.all.count + 3 }

  /// The scene with this number, varied. Numbers beyond `all` give a sequence of random steps.
  static func draw(_ number: Int, using generator: inout SeededGenerator) -> [ChangeStep] {
    guard number < Self.all.count else { return (0..<12).flatMap { _ in [Self.randomStep(&generator), Self.randomWait(&generator)] } }
    let percent: Int = [0, 5, 20][Int.random(in: 0..<3, using: &generator)]
    var steps: [ChangeStep] = [.vary]
    for step in Self.all[number] {
      if Int.random(in: 0..<100, using: &generator) < percent { steps.append(Self.randomStep(&generator)) }
      if Int.random(in: 0..<200, using: &generator) >= percent { steps.append(step) }
    }
    return steps
  }

  private static func randomWait(_ generator: inout SeededGenerator) -> ChangeStep {
    .wait(10 << Int64.random(in: 0...7, using: &generator))
  }

  private static func randomStep(_ generator: inout SeededGenerator) -> ChangeStep {
    func any<Value>(_ values: [Value]) -> Value { values[Int.random(in: values.indices, using: &generator)] }
    let (broker, length, flag): (Int, Int64, Bool) = (any([0, 0, 1, 1, 2, 3]), any([200, 800, 3_000]), any([false, true]))
    let faults: [ChangeStep] = [
      .kill(broker), .cutPower(broker), .stop(broker), .start(broker), .start(broker), .start(broker), .pause(broker, length),
      .delayMetadata(broker, length), .delayMetadata(broker, length), .jumpClock(broker, length), .setCut(broker, flag),
      .setClockBack(broker, length),
    ]
    let topicConfigs: [(String, [String?])] = [
      (minimum, ["1", "2", "3", nil]), (flush, ["os", "fsync", nil]), (cleanup, ["delete", "compact", "compact,delete"]),
      (retention, ["-1", "2000", "1800000"]), (Keys.topic.retentionBytes.name, ["-1", "4000"]), (unclean, ["true", "false"]),
      (Keys.topic.minInSyncRacks.name, ["1", "2", "3", nil]), (Keys.topic.deleteRetentionMs.name, ["0", "1000", nil]),
      (Keys.topic.minCompactionLagMs.name, ["0", "5000"]), (timestampType, ["LogAppendTime", "CreateTime", nil]),
      (fromArrival, ["true", "false"]),
    ]
    let configs: [ChangeStep] = (topicConfigs + topicConfigs.prefix(2)).map { ChangeStep.set($0.0, any($0.1)) }
    let operations: [ChangeStep] = [
      .setDefault(minimum, any(["1", "2", "3"])), .setDefault(flush, any(["os", nil])), .setOnBroker(broker, flush, any(["os", nil])),
      .setOthersMinimum(any([1, 2, 3])), .vary, .vary, .vary, .setEligible(flag), .setMaintenance(broker, flag),
      .reassign(any([[0, 1], [1, 3], [3, 2, 1], [0, 1, 2, 3], [2, 3, 0]])), .cancelReassignment, .electPreferred, .unregister(broker),
      .deleteRecords(thenCutPower: nil), .recreateTopic, .setDecommission(broker, flag), .drain(broker), .giveUp(broker),
    ]
    return any(faults + configs + operations)
  }
}
