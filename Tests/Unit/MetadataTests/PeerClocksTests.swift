import Base
import Model
import Testing

@testable import Metadata

@Suite("The clock that brokers are told")
struct PeerClocksTests {
  private func image(fenced: [Int32]) throws -> MetadataImage {
    var harness = MachineHarness()
    for node in Int32(1)...5 { try harness.addBroker(node) }
    for node in fenced { try harness.fence(node) }
    return harness.image
  }

  @Test func theLastReadingOfABrokerThatIsDownStillCounts() throws {
    let image = try self.image(fenced: [2, 3, 4, 5])
    var clocks = PeerClocks()
    clocks.note(Timestamp(1_000), of: NodeID(1), now: .origin)
    clocks.note(Timestamp(1_000), of: NodeID(2), now: .origin)
    clocks.note(Timestamp(9_000_000), of: NodeID(1), now: .origin + .seconds(60))
    #expect(clocks.reference(for: NodeID(1), in: image, now: .origin + .seconds(60)) == Timestamp(61_000))
    // An earlier release, which reports no clock.
    clocks.note(.none, of: NodeID(3), now: .origin + .seconds(60))
    #expect(clocks.reference(for: NodeID(1), in: image, now: .origin + .seconds(60)) == Timestamp(61_000))
  }

  @Test func aNewControllerWaitsTenSecondsForTheClockOfAFencedBroker() throws {
    let image = try self.image(fenced: [2, 3, 4, 5])
    var clocks = PeerClocks()
    for second in [0, 5, 9, 10, 71] {
      let now = Instant.origin + .seconds(second)
      clocks.note(Timestamp(9_000_000), of: NodeID(1), now: now)
      #expect(clocks.reference(for: NodeID(1), in: image, now: now) == (second == 10 ? .none : Timestamp(0)))
    }
  }

  @Test func noBrokerIsToldTheOneWrongClock() throws {
    let image = try self.image(fenced: [])
    var clocks = PeerClocks()
    clocks.note(Timestamp(9_000_000), of: NodeID(1), now: .origin)
    #expect(clocks.reference(for: NodeID(1), in: image, now: .origin) == Timestamp(0))
    for node in Int32(2)...5 { clocks.note(.none, of: NodeID(node), now: .origin) }
    #expect(clocks.reference(for: NodeID(1), in: image, now: .origin) == .none)
    clocks.note(Timestamp(1_000), of: NodeID(2), now: .origin)
    #expect(clocks.reference(for: NodeID(1), in: image, now: .origin) == Timestamp(1_000))
    clocks.note(Timestamp(2_000), of: NodeID(3), now: .origin)
    for node in nodes(1, 2, 3) { #expect(clocks.reference(for: node, in: image, now: .origin + .seconds(1)) == Timestamp(3_000)) }
  }
}
