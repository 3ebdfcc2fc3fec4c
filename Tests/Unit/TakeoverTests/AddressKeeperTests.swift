import Base
import ConfigCore
import Metadata
import Model
import Takeover
import Testing

struct AddressKeeperTests {
  private func keeper() throws -> AddressKeeper {
    let text = """
      node.id=1
      floating.address=192.0.2.1/24
      listeners=PLAINTEXT://127.0.0.1:9092,FLOATING://192.0.2.1:9094
      listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FLOATING:PLAINTEXT
      """
    let config = try BrokerConfig(BrokerConfigLayers(staticConfig: StaticConfig(file: ("test", text))))
    let incarnation = KafkaUUID(high: 1, low: 1)
    var keeper = AddressKeeper(node: NodeID(1), incarnationID: incarnation, config: try #require(config.floating))
    keeper.apply([BrokerRegistration(nodeID: NodeID(1), incarnationID: incarnation, epoch: BrokerEpoch(1), endpoints: [])], at: Offset(5))
    return keeper
  }

  private func at(_ milliseconds: Int) -> Instant { .origin + .milliseconds(milliseconds) }

  @Test func askingToBeFencedEndsTheLease() throws {
    var keeper = try self.keeper()
    keeper.noteHeartbeat(wantsFence: false, now: self.at(0))
    keeper.grantLease(from: self.at(0), until: self.at(900))
    keeper.noteHeartbeat(wantsFence: true, now: self.at(200))
    for start in [100, 200] { keeper.grantLease(from: self.at(start), until: self.at(start + 900)) }
    #expect(keeper.step(now: self.at(250)).isEmpty)
    keeper.grantLease(from: self.at(300), until: self.at(1200))
    #expect(keeper.step(now: self.at(350)).map(\.action) == [.take])
  }

  @Test(arguments: [(4, false), (6, true)]) func onlyNewerMetadataCounts(offset: Int, isRemoved: Bool) throws {
    var keeper = try self.keeper()
    keeper.grantLease(from: self.at(0), until: self.at(900))
    _ = keeper.step(now: self.at(50))
    keeper.apply([], at: Offset(Int64(offset)))
    #expect(keeper.step(now: self.at(60)).map(\.action) == (isRemoved ? [.remove] : []))
  }

  @Test func aStartingBrokerTakesItsAddress() throws {
    var keeper = try self.keeper()
    keeper.noteHeartbeat(wantsFence: true, now: self.at(0))
    keeper.grantLease(from: self.at(0), until: self.at(900))
    #expect(keeper.step(now: self.at(50)).map(\.action) == [.take])
  }
}
