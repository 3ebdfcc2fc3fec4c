import Model
import Testing
import Tiering

@Suite struct BucketMemberTests {
  private static func member(_ node: Int32, _ incarnation: UInt64, _ places: String...) -> BucketMember {
    BucketMember(node: NodeID(node), incarnationID: KafkaUUID(high: incarnation, low: 0), places: places)
  }

  private let stored = [Self.member(1, 10, "a", "b"), Self.member(2, 20, "c")]

  @Test func oneKnownDirectoryAdmitsABroker() {
    #expect(Self.member(1, 11, "b", "new").standing(among: self.stored, hasObjects: true, claim: nil) == .admitted)
    #expect(Self.member(1, 11, "c").standing(among: self.stored, hasObjects: true, claim: nil) == .moved)
    #expect(Self.member(1, 11).standing(among: self.stored, hasObjects: true, claim: nil) == .moved)
  }

  @Test func aNewBrokerCannotSpeakForACopy() {
    let new = Self.member(3, 30, "d")
    #expect(new.standing(among: self.stored, hasObjects: true, claim: nil) == .new)
    #expect(new.standing(among: self.stored, hasObjects: true, claim: new.incarnationID) == .admitted)
    #expect(new.standing(among: self.stored, hasObjects: false, claim: nil) == .admitted)
    #expect(new.standing(among: [], hasObjects: true, claim: nil) == .admitted)
  }

  @Test func aBrokerThatStayedAdmitsOneThatMoved() {
    let moved = Self.member(2, 21, "d")
    let listed = self.stored[0].members(after: self.stored, registered: [Self.member(1, 10), Self.member(2, 21)])
    #expect(moved.standing(among: listed, hasObjects: true, claim: nil) == .admitted)
    let final = moved.members(after: listed, registered: nil)
    #expect(final == [self.stored[0], moved])
    #expect(self.stored[1].members(after: final, registered: nil) == final)
  }
}
