import Foundation
import Testing

/// Only a debug build has deliberate bugs, and only with one does a seed fail.
@Suite(.enabled(if: ApusProcess.isBuilt, "the executable is not beside the test bundle"))
struct SimCommandTests {
  @Test("A broken promise comes with its story, and with a command that breaks it again")
  func failure() throws {
    let arguments = "sim run --seed 1 --seeds 4 --jobs 2 --seconds 20 --faults none --mutant answersBeforeCommit"
    let end = try ApusProcess(arguments.components(separatedBy: " ")).finish(within: 300)
    let lines = end.output.components(separatedBy: "\n")
    #expect(end.code == 1 && end.output.contains(" seeds/s, ") && end.output.contains("\nfailed seeds: "), "\(end.errors)")
    let problem = try #require(lines.firstIndex { $0.hasPrefix("seed ") })
    #expect(problem > 10, "the story comes first")
    let command = try #require(lines.first { $0.hasPrefix("again: apus ") }).components(separatedBy: " ").dropFirst(2)
    let again = try ApusProcess(Array(command)).finish(within: 300)
    #expect(again.code == 1 && again.output.hasPrefix(lines[...problem].joined(separator: "\n")))
  }

  @Test func aDetectedMutantIsReportedWithItsSeed() throws {
    let end = try ApusProcess(["sim", "mutants", "answersBeforeCommit"]).finish(within: 300)
    #expect(end.code == 0 && end.output.hasPrefix("answersBeforeCommit: seed "), "\(end)")
  }

  @Test func aCrashNamesTheMutantAndTheSeedAndTheNextMutantRuns() throws {
    let (first, next) = ("actsOnMetadataBackwards", "fencedStaysInSync")
    let end = try ApusProcess(["sim", "mutants", first, next, "--crash-in", first]).finish(within: 300)
    let report = "\(first): CRASHED with signal 9 in seed (\\d+) of .*\\nagain: .* --seed \\1 .*--mutant \(first)\\n\(next): seed "
    #expect(try end.code == 1 && end.output.contains(Regex(report)), "\(end)")
  }
}
