import Base
import ConfigCore
import Environment
import Metadata
import Model
import Raft
import Synchronization

// Runs the active controller's `LeaderPolicy`.
extension ControllerDriver {
  /// Nil if the broker has no recent report, or this node is not the active controller.
  public func latestReport(of node: NodeID) -> (report: LoadReport, age: Duration)? {
    self.state.withLock { $0.active?.policy.latestReport(of: node, now: self.environment.now()) }
  }

  /// Why a repair that is due does not start. Only the active controller knows.
  public var repairObstacle: String? { self.state.withLock { $0.active?.policy.repairObstacle } }
  public var runsRepairs: Bool { self.state.withLock { $0.active?.policy.settings.repair.delay != nil } }

  func configurePolicy(_ active: inout Active) {
    active.policy.configure(self.policySettings(active.machine), on: active.machine, now: self.environment.now())
    active.upkeep.settings.balance.keepsLoadPlacement = active.policy.settings.balancesLoad
  }

  private func policySettings(_ machine: ControllerMachine) -> LeaderPolicy.Settings {
    let settings = LeaderPolicy.Settings(machine.layers, balanceInterval: self.setup.upkeep.balanceInterval)
    #if APUS_MUTANTS
      var mutated = settings
      mutated.mutant = self.environment.mutant.flatMap { LeaderPolicyMutant(rawValue: $0) }
      return mutated
    #else
      return settings
    #endif
  }

  func stepPolicy(_ state: inout State, _ aftermath: inout Aftermath) {
    let now = self.environment.now()
    guard let due = state.active?.policy.nextDeadline, due <= now, var active = state.active.take() else { return }
    // Bounds the uncommitted records that a fencing would have to wait for. The step's records are valid only if they are next.
    if active.pending.count(where: { $0.published != nil }) >= 8 || !active.decisions.isIdle {
      active.policy.postpone(now: now)
      state.active = active
      return
    }
    let records = active.policy.step(on: active.machine, now: now)
    let sample = SlowControllerDetector.Sample(delay: now - due, highWatermark: state.position, flushedOffset: self.quorum.flushedOffset)
    if let reason = state.slowController.observe(sample, active.policy, on: active.machine, now: now), records.isEmpty,
      active.pending.isEmpty, self.quorum.machine.canHandOver
    {
      state.slowController.handedOver(now: now)
      aftermath.append {
        self.listener.controllerEvent(.handingOver(reason: reason))
        self.quorum.step(.handOver)
      }
    }
    let offset = active.machine.image.offset
    state.active = consume active
    if !records.isEmpty { self.decide(ApplyLeaderPolicy(records, plannedAt: offset), &state, &aftermath) { _ in } }
  }
}

extension ControllerEvent {
  static func changes(from old: LeaderRestriction, to new: LeaderRestriction) -> [ControllerEvent] {
    var events: [ControllerEvent] = []
    if old.isInMaintenance != new.isInMaintenance { events.append(.maintenanceChanged(new.nodeID, isEnabled: new.isInMaintenance)) }
    if old.isDecommissioning != new.isDecommissioning { events.append(.decommissionChanged(new.nodeID, isEnabled: new.isDecommissioning)) }
    if old.cordonedDirectories != new.cordonedDirectories {
      events.append(.cordonChanged(new.nodeID, count: new.cordonedDirectories.count))
    }
    if old.unreachableFrom != new.unreachableFrom { events.append(.reachabilityChanged(new.nodeID, from: new.unreachableFrom)) }
    if old.demotion != new.demotion {
      events.append(new.demotion.map { .brokerDemoted($0, directories: new.slowDirectories) } ?? .demotionEnded(new.nodeID))
    }
    return events
  }
}
