import Foundation
import Storage
import TestSupport
import Testing
import VirtualWorld

/// Random lives of a log against a model. `APUS_SEEDS=a..<b` runs other seeds than the usual ones, which are as many as a debug build has
/// time for.
@Suite struct SimulationTests {
  private func run(_ usual: Range<UInt64>, _ options: LogSimulation.Options) {
    var seeds = Campaign.seeds(usual)
    if let text = ProcessInfo.processInfo.environment["APUS_SEEDS"] {
      let bounds = text.split(separator: ".").compactMap { UInt64($0.drop { $0 == "<" }) }
      if bounds.count == 2 { seeds = bounds[0]..<bounds[1] }
    }
    var failures = 0
    for seed in seeds {
      var simulation = LogSimulation(seed: seed, options: options)
      do { try simulation.run() } catch {
        Issue.record("\(error)")
        failures += 1
        if failures == 10 { return }
      }
    }
  }

  @Test func withoutTroubleTheLogIsTheModel() {
    self.run(0..<150, .init(losesPower: false, killsProcess: true, operations: 60))
  }

  @Test func transactionsAreWhatTheLogSaysWhateverHappens() {
    self.run(0..<120, .init(losesPower: false, killsProcess: true, hasTransactions: true, operations: 60))
    self.run(0..<300, .init(hasTransactions: true))
  }

  @Test func lossOfPowerBetweenCallsLosesNothingThatWasFlushed() {
    self.run(0..<300, .init(failsInTheMiddle: false))
  }

  @Test func whatARestartFindsAfterAFailedCallIsNotLostAgain() {
    self.run(0..<200, .init(failsInTheMiddle: false, failsCalls: true, lives: 6))
  }

  @Test func lossOfPowerAtAnyMomentLosesNothingThatWasFlushed() {
    self.run(0..<600, .init())
  }

  /// Of a few lives every change of the disk, one after the other, with each kind of loss. What follows is random again, so that the power
  /// also fails while the log recovers.
  @Test(arguments: LossMode.allCases) func lossOfPowerAtEveryChangeLosesNothingThatWasFlushed(mode: LossMode) {
    for seed in [UInt64(0)] {
      var change = 0
      while true {
        var simulation = LogSimulation(
          seed: seed, options: .init(hasTransactions: true, lives: 2, failure: .init(change: change, mode: mode)))
        do { try simulation.run() } catch { return _ = Issue.record("at change \(change), \(mode): \(error)") }
        if simulation.failurePassed { break }
        change += 1
      }
      #expect(change > 50, "the life of seed \(seed) changes too little to tell anything")
    }
  }
}
