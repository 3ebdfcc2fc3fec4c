import Model
import Testing

@testable import LogCore

/// Stops Kafka's segment replacement after every step, and the recovery too, and checks the directory that a full recovery leaves.
@Suite struct SwapRecoveryTests {
  /// Each file with the offsets that it describes.
  private typealias Files = [String: Range<Int64>]
  /// A rename, or without a target a removal.
  private typealias Step = (from: String, to: String?)

  private func segments(_ bounds: [Int64], suffix: String = "") -> Files {
    var files = Files()
    for (base, end) in zip(bounds, bounds.dropFirst()) {
      for kind in [LogFileName.Kind.log, .offsetIndex] { files[LogFileName.name(Offset(base), kind) + suffix] = base..<end }
    }
    return files
  }

  /// The directory before the first step and after each.
  private func states(_ files: Files, _ steps: [Step]) -> [Files] {
    var current = files
    return [files]
      + steps.map { step in
        if let content = current.removeValue(forKey: step.from), let name = step.to { current[name] = content }
        return current
      }
  }

  private func recovery(_ files: Files, _ mutant: SwapRecovery.Mutant?) -> [Files] {
    let cleaned: [Step] = files.keys.sorted().filter { $0.hasSuffix(".cleaned") }.map { ($0, nil) }
    guard let plan = SwapRecovery(files.keys.sorted(), mutant: mutant) else { return self.states(files, cleaned) }
    let logs = plan.segments.map { LogFileName.name($0, .log) + ".swap" }
    let replaced = zip(plan.segments, logs).flatMap { plan.replaced(by: $0, end: Offset(files[$1]!.upperBound)) }
    let removals: [Step] = (plan.incomplete + replaced).map { ($0, nil) }
    let renames: [Step] = (logs + plan.indexes).map { ($0, String($0.dropLast(5))) }
    return self.states(files, removals + renames + cleaned)
  }

  /// How many crashes leave anything but the old segments before the last `*.swap` exists, or the new ones after it.
  private func violations(_ mutant: SwapRecovery.Mutant?) -> Int {
    var untouched = self.segments([0, 10]).merging(self.segments([40, 50])) { $1 }
    untouched[LogFileName.name(Offset(20), .producerSnapshot)] = 0..<20
    var count = 0
    // A compaction merges segments, and an offset overflow splits one.
    for (old, new) in [([10, 20, 30, 40], [10, 40]), ([10, 40], [10, 25, 40])] as [([Int64], [Int64])] {
      let (before, after) = (untouched.merging(self.segments(old)) { $1 }, untouched.merging(self.segments(new)) { $1 })
      let names = self.segments(new).keys.sorted(by: >)
      var steps: [Step] = names.map { ($0 + ".cleaned", $0 + ".swap") }
      steps += self.segments(old).keys.sorted().map { ($0, nil) }
      steps += names.map { ($0 + ".swap", $0) }
      for (done, crashed) in self.states(before.merging(self.segments(new, suffix: ".cleaned")) { $1 }, steps).enumerated() {
        count += self.recovery(crashed, mutant).count { self.recovery($0, mutant).last != (done < names.count ? before : after) }
      }
    }
    return count
  }

  @Test func aReplacementIsAtomic() { #expect(self.violations(nil) == 0) }

  #if APUS_MUTANTS
    @Test func theCheckerFindsEveryMutant() { #expect(SwapRecovery.Mutant.allCases.filter { self.violations($0) == 0 } == []) }
  #endif
}
