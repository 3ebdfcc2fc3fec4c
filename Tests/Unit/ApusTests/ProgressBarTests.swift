import Testing

@testable import CommandSupport

/// What people see of long work.
@Suite struct ProgressBarTests {
  @Test func theBarFillsAndTheTimeLeftIsWhatTheRestTakesAtThisPace() {
    let third = ProgressBar.text(1000, of: 4000, "seeds", elapsed: .seconds(10))
    #expect(third == "[######..................] 1,000 of 4,000 seeds, 30 s left")
    #expect(ProgressBar.text(1, of: 1000, "files", elapsed: .seconds(10)).hasSuffix("1 of 1,000 files, 3 h left"))
    #expect(ProgressBar.text(1, of: 100, "files", elapsed: .seconds(10)).hasSuffix("17 min left"))
  }

  @Test func nothingIsPromisedBeforeAnythingIsKnown() {
    #expect(ProgressBar.text(0, of: 4, "files", elapsed: .seconds(5)) == "[........................] 0 of 4 files")
    #expect(ProgressBar.text(1, of: 4, "files", elapsed: .milliseconds(5)) == "[######..................] 1 of 4 files")
    #expect(ProgressBar.text(0, of: 0, "files", elapsed: .seconds(5)) == "[........................] 0 of 0 files")
    // Files may come while they are counted.
    #expect(ProgressBar.text(5, of: 4, "files", elapsed: .seconds(5)) == "[########################] 5 of 4 files")
  }
}
