import Base
import Model
import Replication
import Testing

@Suite struct KafkaPeerTests {
  @Test func aBrokerUsesTheTimeoutsOfItsController() {
    var settings = BrokerLifecycleSettings(
      session: .milliseconds(700), heartbeatInterval: .milliseconds(100), registrationTimeout: .seconds(60))
    (settings.kafkaSession, settings.kafkaHeartbeatInterval) = (.seconds(9), .seconds(2))
    var machine = BrokerLifecycleMachine(settings)
    var effects: [BrokerLifecycleEffect] = []
    let inputs: [BrokerLifecycleInput] = [
      .started, .registrationEnded(1, .registered(BrokerEpoch(7))), .metadataApplied(Offset(7), knownEpoch: BrokerEpoch(7)),
      .heartbeatEnded(2, .answered(.init(isFenced: true))), .partitionsLoaded, .heartbeatEnded(4, .answered(.init(isFenced: false))),
    ]
    for input in inputs { machine.handle(input, now: .origin, into: &effects) }
    #expect(machine.heartbeatTimeout == .milliseconds(4500))
    #expect(machine.lease.expiry == .origin + LeaseRule(session: .seconds(9)).lease)
    #expect(machine.nextDeadline == .origin + .seconds(2))

    let later: Instant = .origin + .seconds(1)
    machine.handle(.controllerChanged, now: later, into: &effects)
    machine.handle(.heartbeatEnded(5, .answered(.init(isFenced: false, session: .milliseconds(700)))), now: later, into: &effects)
    #expect(machine.nextDeadline == later + .milliseconds(100))
    #expect(machine.lease.expiry == later + LeaseRule(session: .milliseconds(700)).lease)
  }

  @Test(arguments: [true, false]) func aFlushIsNotStuckBehindADelayedFetch(_ isKafka: Bool) {
    var machine = ReplicaFetcherMachine<Int>(settings: .init(overtakes: true), now: .origin)
    machine.leaderIsKafka = isKafka
    func request(at milliseconds: Int, _ inputs: ReplicaFetcherMachine<Int>.Input...) -> FetchPlan<Int>? {
      var effects: [ReplicaFetcherMachine<Int>.Effect] = []
      for input in inputs + [.turnEnded] { machine.handle(input, now: .origin + .milliseconds(milliseconds), into: &effects) }
      for case .send(let plan) in effects { return plan }
      return nil
    }
    var position = FetchPosition(currentLeaderEpoch: LeaderEpoch(0), fetchOffset: .zero, lastFetchedEpoch: .unknown, logStartOffset: .zero)
    #expect(request(at: 0, .ready(0, position, notBefore: nil), .ready(1, position, notBefore: nil))?.waitMax == nil)
    #expect(request(at: 1, .answered(number: 1, sessionID: 5, error: .none, keys: [0])) == nil)
    let duringFlush = request(at: 20)
    #expect(duringFlush?.forgotten == [0] && duringFlush?.waitMax == (isKafka ? .milliseconds(10) : nil))
    position.fetchOffset = Offset(1)
    let overtaking = request(at: 21, .ready(0, position, notBefore: nil))
    #expect((overtaking == nil) == isKafka)
  }
}
