import Testing

@testable import ClusterSimulation

@Suite("A share group in a cluster")
struct ShareConditionTests {
  @Test func theQueueIsFinishedThroughFailovers() {
    var options = SimulationOptions(duration: .seconds(28), faults: [.kill, .power, .restart], load: .varied)
    options.conditions = Conditions([.shareGroups])
    let coverage = SimulationTests.run([1], options)
    for mark in [Coverage.Mark.shareDelivered, .shareRedelivered, .shareConfirmed, .deadLetter] { #expect(coverage[mark] > 0, "\(mark)") }
  }
}
