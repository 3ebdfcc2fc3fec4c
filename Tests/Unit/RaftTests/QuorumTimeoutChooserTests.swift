import Base
import Testing

@testable import Raft

@Suite struct QuorumTimeoutChooserTests {
  private static var config: RaftConfig {
    var config = Replica.config(1)
    config.kafkaTimeouts = config.timeouts
    config.fetchTimeout = .milliseconds(350)
    return config
  }

  /// Whether Kafka's timeouts apply exactly when a response of the last 30 s came from Kafka.
  private func followsHistory(_ chooser: QuorumTimeoutChooser) -> Bool {
    var (chooser, generator, now, timeouts) = (chooser, SeededGenerator(seed: 1), Instant.origin, Self.config.timeouts)
    var kafkaResponses: [Instant] = []
    return (0..<1_000).allSatisfy { _ in
      now = now + .seconds(generator.next() % 10)
      let isFromKafka = generator.next() % 8 == 0
      if isFromKafka { kafkaResponses.append(now) }
      timeouts = chooser.receive(isFromKafka: isFromKafka, now: now) ?? timeouts
      return timeouts == (kafkaResponses.contains { now - $0 < .seconds(30) } ? Self.config.kafkaTimeouts : Self.config.timeouts)
    }
  }

  @Test func timeoutsFollowThePeers() { #expect(self.followsHistory(QuorumTimeoutChooser(Self.config))) }

  #if APUS_MUTANTS
    @Test(arguments: QuorumTimeoutChooser.Mutant.allCases) func mutantsAreFound(_ mutant: QuorumTimeoutChooser.Mutant) {
      var chooser = QuorumTimeoutChooser(Self.config)
      chooser.mutant = mutant
      #expect(!self.followsHistory(chooser))
    }
  #endif
}
