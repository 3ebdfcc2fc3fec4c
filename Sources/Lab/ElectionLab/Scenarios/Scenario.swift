import Base
import Election

/// A script of faults. Times are in units of the silence timeout, so that one script serves any patience.
public struct Scenario: Sendable {
  public let name: String
  /// What happens, for people.
  public let summary: String
  /// Whether the cluster is at work before it begins; otherwise it is the start that is measured.
  public let beginsAtWork: Bool
  /// How long it goes on after the last step, in silence timeouts.
  public let tail: Int
  let steps: @Sendable (_ memberCount: Int, _ unit: Duration, _ generator: inout SeededGenerator) -> [FaultStep]

  init(
    _ name: String, _ summary: String, beginsAtWork: Bool = true, tail: Int = 10,
    steps: @escaping @Sendable (_ memberCount: Int, _ unit: Duration, _ generator: inout SeededGenerator) -> [FaultStep]
  ) {
    (self.name, self.summary, self.beginsAtWork, self.tail, self.steps) = (name, summary, beginsAtWork, tail, steps)
  }

  public static func named(_ name: String) -> Scenario? { Self.all.first { $0.name == name } }

  public static let all: [Scenario] = [
    Scenario("cold-start", "all nodes start within 10 ms", beginsAtWork: false) { _, _, _ in [] },
    Scenario("leader-crash", "the leader's process is killed") { _, _, _ in
      [FaultStep(.after(.zero), [.kill(.leader)], isMeasured: true)]
    },
    Scenario("leader-power-loss", "the leader's machine loses power; only a timeout detects it") { _, _, _ in
      [FaultStep(.after(.zero), [.powerOff(.leader)], isMeasured: true)]
    },
    Scenario("two-leaders-crash", "the leader is killed, then its successor once elected; both restart later") { _, unit, _ in
      [
        FaultStep(.after(.zero), [.kill(.leader)]),
        FaultStep(.onceElected, [.kill(.leader)], isMeasured: true),
        FaultStep(.after(unit * 6), [.restartAll]),
      ]
    },
    Scenario("repeated-crashes", "the leader is killed and restarted five times") { _, unit, _ in
      (0..<5).flatMap { _ in
        [FaultStep(.after(unit * 4), [.kill(.leader)], isMeasured: true), FaultStep(.after(unit * 4), [.restartAll])]
      }
    },
    Scenario("leader-isolated", "the leader is isolated from all nodes, then reconnects") { _, unit, _ in
      [FaultStep(.after(.zero), [.isolate(.leader)], isMeasured: true), FaultStep(.after(unit * 8), [.mend])]
    },
    Scenario("halves", "the network is partitioned in two, with the leader on either side") { _, unit, generator in
      [
        FaultStep(.after(.zero), [.split(leaderIsInSmaller: Bool.random(using: &generator))], isMeasured: true),
        FaultStep(.after(unit * 8), [.mend]),
      ]
    },
    Scenario("one-way-cut", "the leader's inbound or outbound traffic is dropped") { _, unit, generator in
      [
        FaultStep(.after(.zero), [Bool.random(using: &generator) ? .deafen(.leader) : .silence(.leader)], isMeasured: true),
        FaultStep(.after(unit * 8), [.mend]),
      ]
    },
    Scenario("new-address", "a follower restarts and accepts no connections; then the leader is killed") { _, unit, _ in
      [
        FaultStep(.after(.zero), [.dropConnections(.follower), .kill(.unreachable)]),
        FaultStep(.after(unit * 2), [.restartAll]),
        FaultStep(.after(unit * 6), [.kill(.leader)], isMeasured: true),
        FaultStep(.after(unit * 20), [.mend, .restartAll]),
      ]
    },
    Scenario("flapping-link", "a random node is isolated and reconnected ten times") { memberCount, unit, generator in
      let node = Int.random(in: 0..<memberCount, using: &generator)
      return (0..<10).flatMap { _ in
        [FaultStep(.after(unit / 2), [.isolate(.member(node))]), FaultStep(.after(unit * 5 / 4), [.mend])]
      }
    },
    Self.loss("loss-1", percent: 1), Self.loss("loss-5", percent: 5), Self.loss("loss-20", percent: 20),
    Scenario("long-tail", "one message in 20 is delayed by up to two failure detection timeouts", tail: 0) { _, unit, _ in
      [FaultStep(.after(.zero), [.delay(perMille: 50, upTo: unit * 2)]), FaultStep(.after(unit * 40), [])]
    },
    Scenario("leader-paused", "the leader's process pauses for three failure detection timeouts, then resumes") { _, unit, _ in
      [FaultStep(.after(.zero), [.pause(.leader)], isMeasured: true), FaultStep(.after(unit * 3), [.resumeAll])]
    },
    Scenario("slow-clock", "the leader is isolated while its clock runs at half speed") { _, unit, _ in
      [
        FaultStep(.after(.zero), [.drift(.leader, partsPerMillion: -500_000)]),
        FaultStep(.after(unit * 2), [.isolate(.leader)], isMeasured: true),
        FaultStep(.after(unit * 8), [.mend]),
      ]
    },
    Scenario("rolling-restart", "each node in turn is stopped for two failure detection timeouts") { memberCount, unit, _ in
      (0..<memberCount).flatMap { node in
        [FaultStep(.after(unit * 3), [.kill(.member(node))]), FaultStep(.after(unit * 2), [.restartAll])]
      }
    },
    Scenario("majority-lost", "a majority is killed, including the leader and any lease store; all restart ten timeouts later") {
      memberCount, unit, _ in
      [
        FaultStep(.after(.zero), [.kill(.leaderAndOthers(memberCount / 2 + 1)), .kill(.helpers)], isMeasured: true),
        FaultStep(.after(unit * 10), [.restartAll]),
      ]
    },
    Self.slowDisk("slow-disk", percent: 20), Self.slowDisk("very-slow-disk", percent: 80),
    Scenario("zone-lost", "the leader's zone, a third of the nodes, loses power") { memberCount, _, _ in
      [FaultStep(.after(.zero), [.powerOff(.leaderAndOthers(max(1, (memberCount + 1) / 3)))], isMeasured: true)]
    },
  ]

  /// The disks stay slow until the end.
  private static func slowDisk(_ name: String, percent: Int) -> Scenario {
    Scenario(name, "every sync takes \(percent) % of the failure detection timeout, and the leader is killed", tail: 40) { _, unit, _ in
      [FaultStep(.after(.zero), [.slowDisks(by: unit * percent / 100), .kill(.leader)], isMeasured: true)]
    }
  }

  private static func loss(_ name: String, percent: Int) -> Scenario {
    Scenario(name, "\(percent) % of all messages are lost", tail: 0) { _, unit, _ in
      [FaultStep(.after(.zero), [.lose(perMille: percent * 10)]), FaultStep(.after(unit * 40), [])]
    }
  }
}
