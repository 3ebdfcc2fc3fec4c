import NIOCore
import Testing

@testable import KafkaClient

@Suite struct SendGateTests {
  private func at(_ milliseconds: Int64) -> NIODeadline { .uptimeNanoseconds(0) + .milliseconds(milliseconds) }

  @Test func throttleTimesOverlap() {
    var gate = SendGate()
    #expect(gate.throttle(milliseconds: 500, now: self.at(0)) == .milliseconds(500))
    #expect(gate.throttle(milliseconds: 100, now: self.at(100)) == .zero)
    #expect(gate.throttle(milliseconds: 500, now: self.at(200)) == .milliseconds(200))
    #expect(gate.decide(now: self.at(699)) == .wait(until: self.at(700)))
    #expect(gate.decide(now: self.at(700)) == .send)
    #expect(gate.isUnrestricted)
  }

  @Test func sessionsAreRenewedEarlyButAtMostOnceASecond() {
    var gate = SendGate()
    gate.loggedIn(lifetime: .seconds(10), now: self.at(0))
    #expect(gate.decide(now: self.at(8_499)) == .send)
    #expect(gate.decide(now: self.at(8_500)) == .reauthenticate)
    gate.loggedIn(lifetime: .milliseconds(100), now: self.at(9_000))
    #expect(gate.decide(now: self.at(9_090)) == .wait(until: self.at(10_000)))
    #expect(gate.decide(now: self.at(10_000)) == .reauthenticate)
  }

  @Test func aThrottledSessionStopsPipelining() {
    var gate = SendGate()
    gate.loggedIn(lifetime: .seconds(100), now: self.at(0))
    _ = gate.throttle(milliseconds: 500, now: self.at(0))
    #expect(gate.decide(now: self.at(500)) == .sendAlone)
    #expect(gate.decide(now: self.at(60_500)) == .send)
  }

  @Test func extremeValuesAreBounded() {
    var gate = SendGate()
    gate.loggedIn(lifetime: .milliseconds(Int64.max), now: self.at(0))
    #expect(gate.decide(now: self.at(1)) == .send)
    #expect(gate.throttle(milliseconds: .max, now: self.at(1)) == .hours(1))
  }
}
