import Base
import Model
import Replication
import Testing

@Suite struct BrokerReachabilityTests {
  private let id: NodeID = NodeID(2)

  private func broker(epoch: Int64 = 1, isFenced: Bool = false) -> BrokerReachability.Broker {
    BrokerReachability.Broker(id: self.id, epoch: BrokerEpoch(epoch), isFenced: isFenced)
  }

  private func at(_ milliseconds: Int) -> Instant { .origin + .milliseconds(milliseconds) }

  /// Ends the probes that are due, and returns how many there were.
  @discardableResult
  private func probe(_ machine: inout BrokerReachability, at milliseconds: Int, responds: Bool, isCutOff: Bool = false) -> Int {
    if !isCutOff { machine.heartbeatSucceeded(now: self.at(milliseconds)) }
    let probes = machine.takeProbes(now: self.at(milliseconds))
    for probe in probes { _ = machine.probeEnded(probe, hasResponded: responds, now: self.at(milliseconds)) }
    return probes.count
  }

  private func verified() -> BrokerReachability {
    var machine = BrokerReachability()
    machine.update([self.broker()], now: .origin)
    self.probe(&machine, at: 0, responds: true)
    return machine
  }

  @Test func aReachedOrStoppedBrokerIsNotProbed() {
    var machine = self.verified()
    #expect(machine.nextDeadline == nil && machine.unverified.isEmpty)
    machine.update([self.broker(isFenced: true)], now: self.at(10))
    #expect(machine.nextDeadline == nil && machine.unreachable(at: self.at(100_000)).isEmpty)
    machine.update([self.broker()], now: self.at(100_000))
    #expect(machine.unverified == [self.id] && self.probe(&machine, at: 100_000, responds: true) == 1)
  }

  @Test func aRestartedBrokerIsReportedWhileItsProbeHangs() {
    var machine = self.verified()
    machine.update([self.broker(epoch: 2, isFenced: true)], now: self.at(1_000))
    let probes = machine.takeProbes(now: self.at(1_000))
    machine.update([self.broker(epoch: 2)], now: self.at(1_020))
    #expect(probes.count == 1 && machine.nextDeadline == nil && machine.unverified == [self.id])
    #expect(machine.unreachable(at: self.at(1_020)).isEmpty && machine.unreachable(at: self.at(1_200)) == [self.id])
    _ = machine.probeEnded(self.broker(), hasResponded: true, now: self.at(1_300))
    #expect(machine.unreachable(at: self.at(1_300)) == [self.id], "that was the previous process")
    _ = machine.probeEnded(probes[0], hasResponded: true, now: self.at(1_300))
    #expect(machine.unreachable(at: self.at(1_300)).isEmpty)
  }

  @Test func aBrokerThatWasCutOffReportsNobody() {
    var machine = self.verified()
    machine.replicationFailed(from: self.id, now: self.at(5_000))
    for time in [5_000, 6_000, 7_000, 8_000] { #expect(self.probe(&machine, at: time, responds: false, isCutOff: true) == 1) }
    // This probe began before the network healed.
    self.probe(&machine, at: 9_500, responds: false)
    #expect(machine.unreachable(at: self.at(9_500)).isEmpty)
  }

  @Test func aRunningBrokerIsReportedOnlyAfterLastingFailures() {
    var machine = self.verified()
    machine.replicationFailed(from: self.id, now: self.at(5_000))
    for time in [5_000, 5_250, 5_500, 5_750] { #expect(self.probe(&machine, at: time, responds: false) == 1) }
    #expect(machine.unreachable(at: self.at(5_999)).isEmpty)
    self.probe(&machine, at: 6_000, responds: false)
    #expect(machine.unreachable(at: self.at(6_000)) == [self.id])
    self.probe(&machine, at: 6_250, responds: true)
    #expect(machine.unreachable(at: self.at(6_250)).isEmpty && machine.nextDeadline == nil)
  }
}
