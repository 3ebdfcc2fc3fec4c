import ConfigCore
import Model
import Testing

@testable import Metadata

struct AddressPlacementTests {
  static let mutants: [ControllerMutant] = [.unfencesWithoutAddress, .keepsLostHeir, .returnsUnreleasedAddress]

  private struct Cluster {
    var harness = MachineHarness()

    /// Broker 2 is on another subnet, and broker 3 in the rack of broker 1.
    init(_ mutant: ControllerMutant? = nil) throws {
      self.harness.machine.mutant = mutant
      self.harness.activate()
      for id: Int32 in 1...4 {
        try self.register(id, "10.0.\(id == 2 ? 1 : 0).\(id)/24")
        for _ in 0..<2 { try self.beat(id) }
      }
    }

    var place: String {
      let owner = self.harness.image.brokers[0]
      return owner.floating.map { "\($0.holder) \($0.phase)" + (owner.isFenced ? "" : ", unfenced") } ?? ""
    }

    mutating func register(_ id: Int32, _ address: String, incarnation: UInt64 = 1) throws {
      var request = MachineHarness.registration(id, incarnation: incarnation, rack: "\(id % 2)")
      request.floatingAddress = FloatingAddress(address)
      try self.harness.run(request)
    }

    /// The broker claims to have carried out every order. Returns the place of broker 1's address.
    @discardableResult mutating func beat(_ id: Int32, isLoading: Bool = false, stops: Bool = false) throws -> String {
      let image = self.harness.image
      var beat = BrokerHeartbeat(nodeID: NodeID(id), epoch: image.brokers[Int(id) - 1].epoch, metadataOffset: image.offset)
      (beat.wantsFence, beat.wantsShutdown) = (isLoading, stops)
      beat.addressOrders = image.brokers.map { AddressOrder(owner: $0.nodeID, version: $0.floating?.version ?? 0) }
      self.harness.machine.heard(beat, now: self.harness.now, into: &self.harness.effects)
      try self.harness.run(beat)
      if PlaceAddresses(after: beat).mayChange(self.harness.image) { try self.harness.run(PlaceAddresses(after: beat)) }
      return self.place
    }
  }

  private static let expected = [
    "4 assigned", "4 held", "3 assigned", "3 assigned", "3 releasing", "3 releasing", "1 assigned", "1 held", "1 held, unfenced",
  ]

  private static func places(_ mutant: ControllerMutant?) throws -> [String] {
    var cluster = try Cluster(mutant)
    cluster.harness.outlive(2, 3, 4)
    try cluster.harness.fence(1)
    var places = [cluster.place, try cluster.beat(4)]
    cluster.harness.outlive(2, 3)
    try cluster.harness.fence(4)
    places.append(cluster.place)
    try cluster.register(1, "10.0.0.1/24", incarnation: 2)
    places.append(try cluster.beat(1, isLoading: true))
    for id: Int32 in [1, 1, 3, 1, 1] { places.append(try cluster.beat(id)) }
    return places
  }

  static func finds(_ mutant: ControllerMutant) throws -> Bool { try Self.places(mutant) != Self.expected }

  @Test func itOutlivesAnHeirAndReturnsBeforeItsOwnerIsUnfenced() throws { #expect(try Self.places(nil) == Self.expected) }

  @Test func anOwnerThatWasUnregisteredWaitsForItsHeirToo() throws {
    var cluster = try Cluster()
    cluster.harness.outlive(2, 3, 4)
    try cluster.harness.fence(1)
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(1)))
    try cluster.register(1, "10.0.0.1/24", incarnation: 2)
    #expect(try [1, 4, 1, 1].map { try cluster.beat($0) } == ["4 releasing", "1 assigned", "1 held", "1 held, unfenced"])
  }

  @Test func aStoppingBrokerKeepsItForASession() throws {
    var cluster = try Cluster()
    try cluster.beat(1, stops: true)
    #expect(try cluster.beat(3) == "1 held")
    cluster.harness.outlive(2, 3, 4)
    #expect(try cluster.beat(3) == "4 assigned")
    #expect(cluster.harness.machine.catchUpOffset(of: NodeID(1)) == cluster.harness.image.offset)
  }

  /// Broker 1 is starting and holds its address when the controller changes. It is not heard of again.
  static func placesAfterNewController(_ mutant: ControllerMutant?) throws -> [String] {
    var cluster = try Cluster(mutant)
    try cluster.beat(1, stops: true)
    cluster.harness.outlive(2, 3, 4)
    try cluster.register(1, "10.0.0.1/24", incarnation: 2)
    try cluster.beat(1, isLoading: true)
    cluster.harness.activate()
    let first = try cluster.beat(3)
    for _ in 0..<2 { cluster.harness.outlive(2, 3, 4) }
    return [first, try cluster.beat(3)]
  }

  @Test func aNewControllerWaitsForTheLeaseOfAStartingBroker() throws {
    #expect(try Self.placesAfterNewController(nil) == ["1 held", "4 assigned"])
  }

  @Test func twoBrokersCannotShareOne() throws {
    var cluster = try Cluster()
    #expect(throws: ApiError.self) { try cluster.register(5, "10.0.0.1/16") }
  }
}
