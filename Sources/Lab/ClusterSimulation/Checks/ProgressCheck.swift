import Base
import Broker
import Controller
import Model
import Raft
import VirtualWorld

/// A cluster with lasting delays keeps its controller, and replaces a killed one within `Delays.failoverLimit`.
struct ProgressCheck {
  let simulation: Simulation

  private var cluster: SimCluster { self.simulation.cluster }
  private var activeController: SimNode? { self.cluster.nodes.first { $0.servingBroker?.controller.isActive == true } }

  /// Delays alone must cause no election and no fencing.
  ///
  /// - Parameter before: the coverage when the cluster had formed.
  func checkStability(since before: Coverage) {
    let (plan, now) = (self.cluster.plan, self.cluster.board.coverage)
    guard plan.delays.isSlow, plan.faults.kinds.isEmpty, !plan.directories.hasFailures else { return }
    let (elections, fencings) = (now[.quorumLeader] - before[.quorumLeader], now[.fenced] - before[.fenced])
    if elections + fencings > 0 {
      self.cluster.board.violate(.progress, "\(elections) controller elections and \(fencings) broker fencings without any fault")
    }
  }

  /// Kills the active controller, writes to every partition of the probe, and restarts the node. Returns false after a violation.
  func checkFailover() -> Bool {
    let (plan, world, probe) = (self.cluster.plan, self.cluster.world, self.cluster.probe)
    guard plan.delays.isSlow else { return true }
    guard self.simulation.probeWrites("before the failover"), self.simulation.waitForRecovery(),
      self.simulation.wait(plan.healing, "no controller became active", until: { self.activeController != nil }),
      let victim = self.activeController, let voters = victim.servingBroker?.controller.quorum.machine.log.voters
    else { return false }
    guard voters.voters.count > voters.majority else { return true }

    let killed = world.now
    self.cluster.board.record(.fault("kill of node \(victim.id), the active controller"), .plan)
    victim.kill()
    probe.writeToEveryPartition()
    guard self.simulation.wait(plan.healing, "the killed controller was not replaced", until: { self.activeController != nil }) else {
      return false
    }
    // With separate controllers, the brokers' leases can cover the writes above.
    let elected = world.now
    guard self.simulation.wait(plan.healing, "writes did not resume after the failover", until: { probe.openCount == 0 }) else {
      return false
    }
    // A candidate and a voter each write their state, and the new leader commits a record.
    if plan.delays.slowNodes.count == self.cluster.nodes.count, elected - killed < plan.delays.sync * 3 {
      self.cluster.board.violate(.electionSafety, "an election took less than three syncs: a vote was not synced, or was not delayed")
    }
    let pause = max(elected, probe.lastAcknowledged) - killed
    let text = "the failover took \(pause.wholeMilliseconds) ms; the limit is \(plan.delays.failoverLimit.wholeMilliseconds) ms"
    self.cluster.board.count(.timedFailover)
    self.cluster.board.record(.note(text), .plan)
    if pause > plan.delays.failoverLimit {
      self.cluster.board.violate(.progress, text)
      return false
    }
    guard self.simulation.probeWrites("under the new controller") else { return false }
    victim.begin()
    return self.simulation.waitForRecovery()
  }
}
