import Base
import NIOCore
import Testing

@testable import NIOServer

@Suite struct ConnectionLimitTests {
  private let start: Instant = Instant(nanoseconds: 1_000)

  @Test func aMutedConnectionServesNothingUntilTheLatestDeadlineAndIsNotIdle() {
    var machine = Machine(limits: ServerLimits(), now: self.start)
    machine.receive(ByteBuffer(bytes: framed([1])), now: self.start)
    machine.mute(until: self.start + .seconds(900))
    machine.mute(until: self.start + .seconds(1))
    machine.unmute(now: self.start + .seconds(899))
    #expect(!machine.canServe && !machine.wantsRead)
    #expect(machine.overdue(now: self.start + .seconds(899)) == nil)
    machine.unmute(now: self.start + .seconds(900))
    #expect(machine.canServe)
    #expect(machine.overdue(now: self.start + .seconds(901)) == nil)
  }

  @Test(arguments: [Int32(100), 101]) func theSizeLimitBeforeLoginNeedsOnlyTheLength(length: Int32) {
    var machine = Machine(limits: ServerLimits(), now: self.start)
    machine.loginByteCountMax = 100
    machine.receive(ByteBuffer(bytes: framed(length, [])), now: self.start)
    _ = machine.next(now: self.start)
    #expect((machine.shouldClose != nil) == (length > 100))
  }

  @Test func otherAddressesHaveABoundedReserveOfUnauthenticatedConnections() {
    let connections = UnauthenticatedConnections(limit: 20)
    let admitted = ["a", "b", "c", "d", "e"].map { address in (0..<50).count { _ in connections.admit(address) } }
    #expect(admitted == [20, 8, 8, 4, 0])
    connections.release("a")
    #expect(!connections.admit("a"))
    #expect(connections.admit("e"))
  }
}
